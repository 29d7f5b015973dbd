-- The audit log records who changed endpoints, tokens, budgets, webhooks and hooks, and who overrode a worker.

create or replace function switchboard_private.op_list_audit(p_request request) returns jsonb
language sql
as $$
    select page_response(p_request, 'audit', array(
        select to_jsonb(a) || jsonb_build_object('endpoint', endpoint_slug(a.endpoint_id)) from audit_log a
        where a.id < page_start(p_request) and matches_filter(p_request, 'subject', a.subject)
          and (a.endpoint_id = any (p_request.endpoint_ids)
               or (a.endpoint_id is null and not p_request.arguments ? 'endpoint'
                   and ((p_request.caller).role = 'administrator' or a.human_id = (p_request.caller).human_id)))
        order by a.id desc limit page_size(p_request) + 1))
$$;


-- A null p_actor stands for the login, because only administrators can call the functions that pass it on.
create or replace function switchboard_private.add_audit_entry(
    p_endpoint endpoints, p_actor text, p_operation text, p_subject text default null,
    p_before jsonb default null, p_after jsonb default null, p_human_id uuid default null)
returns void
language sql
as $$
    insert into audit_log (id, human_id, endpoint_id, created_at, actor, operation, subject, before, after)
    select new_id(at), coalesce(p_human_id, p_endpoint.human_id), p_endpoint.id, at,
           coalesce(one_line(nullif(p_actor, ''), 200), 'administrator:' || session_user), p_operation, p_subject,
           nullif(p_before, '{}'), nullif(p_after, '{}')
    from switchboard_private.now() at
$$;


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
language sql immutable
as $$ select (p_request.caller).role || ':' || (p_request.caller).name $$;
