-- The audit log records who changed what, and with which credential. It leaves out the loop of a worker: claim_next,
-- and the calls that pass a lease token. db/tests/access/audit.sql checks this for every operation.

create or replace function switchboard_private.op_list_audit(p_request request) returns jsonb
language plpgsql
set plan_cache_mode = force_custom_plan  -- the index depends on the filters
as $$
declare
    v_human      uuid := (p_request.caller).human_id;  -- null for an administrator
    v_endpoint   uuid := (p_request.endpoint).id;
    v_subject    text := p_request.arguments->>'subject';
    v_credential text := lower(p_request.arguments->>'credential');
begin
    return page_response(p_request, 'audit', array(
        select to_jsonb(a) || jsonb_build_object('endpoint', endpoint_slug(a.endpoint_id)) from audit_log a
        where a.id < page_start(p_request) and (v_human is null or a.human_id = v_human)
          and (v_endpoint is null or a.endpoint_id = v_endpoint) and (v_subject is null or a.subject = v_subject)
          and matches_filter(p_request, 'operation', a.operation)
          and (v_credential is null or exists (select from unnest(a.credential_ids) c
                                               where v_credential in (c::text, left(c::text, 8))))
        order by a.id desc limit page_size(p_request) + 1));
end $$;


-- p_actor: the first line is a name, and further lines are credential ids. Null stands for the login. Only the
-- server and administrators may name somebody else.
create or replace function switchboard_private.add_audit_entry(
    p_endpoint endpoints, p_actor text, p_operation text, p_subject text default null,
    p_before jsonb default null, p_after jsonb default null, p_human_id uuid default null)
returns void
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_is_admin boolean     := pg_has_role(session_user, 'switchboard_admin', 'member');
    v_lines    text[]      := case when v_is_admin or pg_has_role(session_user, 'switchboard_server', 'member')
                                   then string_to_array(p_actor, E'\n') end;
begin
    insert into audit_log (id, human_id, endpoint_id, created_at, actor, credential_ids, operation, subject,
                           before, after)
    values (new_id(v_now), coalesce(p_human_id, p_endpoint.human_id), p_endpoint.id, v_now,
            coalesce(one_line(v_lines[1], 250), case when v_is_admin then 'administrator:' else 'login:' end
                                                || session_user),
            array_remove(array(select parse_uuid(unnest(v_lines[2:]))), null), p_operation, p_subject,
            nullif(p_before, '{}'), nullif(p_after, '{}'));
end $$;


-- Pass p_human_id if the request has no endpoint.
create or replace function switchboard_private.write_audit(
    p_request request, p_subject text, p_before jsonb default null, p_after jsonb default null,
    p_human_id uuid default null)
returns void
language sql
as $$
    select add_audit_entry(
        p_request.endpoint, actor_of(p_request), p_request.operation, p_subject, p_before, p_after, p_human_id)
$$;


create or replace function switchboard_private.actor_of(p_request request) returns text
language sql stable
as $$
    select concat_ws(E'\n', (p_request.caller).role || ':' || caller_name(p_request.caller),
                     nullif(array_to_string((p_request.caller).credential_ids, E'\n'), ''))
$$;


-- The name that tells colleagues apart, such as "me (token Laptop, 3f2a9c1b)".
create or replace function switchboard_private.caller_name(p_caller caller) returns text
language sql immutable
as $$ select p_caller.name || coalesce(' (' || p_caller.via || ')', '') $$;


-- For the job prune. The entries of an endpoint are deleted with its other data (maintenance/retention.sql).
create or replace function switchboard_private.prune_audit_log() returns integer
language sql
as $$
    with deleted as (
        delete from audit_log where id in (
            select a.id from audit_log a
            where a.endpoint_id is null and a.id < (select new_id(switchboard_private.now() - interval '365 days'))
            limit 10000 for update skip locked)
        returning 1)
    select count(*)::integer from deleted
$$;
