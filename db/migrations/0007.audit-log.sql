-- depends: 0006.comments
--
-- Credentials record where they came from, and the audit log records which credential made a change.

set local search_path = switchboard_private;

alter table identities add name text;
comment on column identities.name is 'Shown in the audit log instead of the subject.';

alter table credentials add created_by text, add origin_ids uuid[] not null default '{}';
update credentials set origin_ids = array[coalesce(parent_id, identity_id)]
where coalesce(parent_id, identity_id) is not null;
create index credentials_parent on credentials (parent_id) where parent_id is not null;
comment on column credentials.created_by is 'Who created this token or link, as in audit_log.actor.';
comment on column credentials.origin_ids is
'The identity, tokens and sessions that led to it, oldest first. Some of them may have ended.';

-- Like todos, the log has no foreign keys: checking one would lock the endpoint's row for each todo that is logged.
alter table audit_log drop constraint audit_log_human_id_fkey, drop constraint audit_log_endpoint_id_fkey,
    alter subject type text collate "C", add credential_ids uuid[] not null default '{}';
create index audit_log_human on audit_log (human_id, id);
create index audit_log_subject on audit_log (subject, id);
comment on column audit_log.credential_ids is 'The origin_ids of the token or session that was used, and its own id.';

alter type caller
    add attribute identity_id uuid,                       -- the identity that its session or token goes back to
    add attribute via text,                               -- for an operator: the token, link, identity or login
    add attribute credential_ids uuid[];

-- These get the parameter p_actor.
drop function if exists switchboard.retry, switchboard.retry_failed;
