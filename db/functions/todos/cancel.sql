-- Canceling. A todo that is not claimed ends at once. A claimed one is marked, and ends with its attempt
-- (todo_after_attempt), unless its worker completes it.

create or replace function switchboard.cancel(
    p_endpoint text, p_id uuid, p_reason text default null, p_actor text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'cancel');
    v_queues   text[]    := case when not pg_has_role(session_user, 'switchboard_app', 'member')
                                 then v_endpoint.queues end;
begin
    if (lock_todo(v_endpoint.id, v_queues, p_id)).status = 'done' then
        perform raise_error('conflict', 'the todo is done and cannot be canceled', '{"state": "done"}');
    elsif cancel_todos(v_endpoint, array[p_id], p_reason) > 0 then
        perform add_audit_entry(v_endpoint, p_actor, 'cancel', p_id::text, null,
                                jsonb_strip_nulls(jsonb_build_object('reason', short_reason(p_reason))));
    end if;
    return hide_unless_readable(v_endpoint, read_todo(v_endpoint.id, null, p_id));
end $$;

comment on function switchboard.cancel is
'Cancels a todo and returns it. Repeating the call changes nothing, and retry brings the todo back.
A claimed todo only gets cancel_requested, which its worker sees in the response of heartbeat. It is canceled when the
attempt ends, unless the worker completes it. p_reason: cut to 500 characters. Errors: not_found, conflict (done).';


create or replace function switchboard.cancel_by_key(
    p_endpoint text, p_concurrency_key text, p_reason text default null, p_actor text default null)
returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'cancel_by_key');
    v_count    integer;
begin
    if v_endpoint.id is null then
        perform raise_not_found('endpoint');
    elsif checked_key(p_concurrency_key) is null then
        perform raise_invalid('concurrency_key', 'is required');
    end if;
    perform lock_key(v_endpoint.id, p_concurrency_key);
    v_count := cancel_todos(v_endpoint, array(
        select t.id from todos t
        where t.id = any (array(select id from todos_with_key(v_endpoint.id, p_concurrency_key)))
        order by t.id for no key update), p_reason);
    perform add_audit_entry(v_endpoint, p_actor, 'cancel_by_key', p_concurrency_key, null,
        jsonb_strip_nulls(jsonb_build_object('canceled', v_count, 'reason', short_reason(p_reason))))
    where v_count > 0;
    return v_count;
end $$;

comment on function switchboard.cancel_by_key is
'Cancels all live todos with this concurrency key, as cancel does, including those in quarantine. Returns how many,
without those that had cancel_requested already. Errors: invalid_argument, not_found (endpoint).';


-- With "force", a claim ends at once, and its worker gets a conflict.
create or replace function switchboard_private.op_cancel(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_slug text             := (p_request.endpoint).slug;
    v_todo switchboard.todo := read_todo((p_request.endpoint).id, visible_queues(p_request), p_request.id);
begin
    v_todo := switchboard.cancel(v_slug, v_todo.id, p_request.arguments->>'reason', actor_of(p_request));
    if v_todo.status = 'claimed' and p_request.arguments->'force' = 'true' then
        return finish_call(p_request, switchboard.release(v_slug, v_todo.id, lock_owner_if_forced(p_request)));
    end if;
    return todo_response(hide_unless_readable(p_request.endpoint, v_todo, (p_request.caller).role = 'agent'));
end $$;


-- The todos and their keys must be locked, and none may be done. Returns how many were canceled or marked.
create or replace function switchboard_private.cancel_todos(p_endpoint endpoints, p_ids uuid[], p_reason text)
returns integer
language plpgsql
as $$
declare
    v_count   integer;
    v_waiting uuid[];
begin
    with changed as (
        update todos t set cancel_requested = t.status = 'claimed', cancel_reason = short_reason(p_reason)
        where t.id = any (p_ids) and (t.status <> 'canceled' and not t.cancel_requested) is true
        returning t.id, t.status)
    select count(*), array_agg(id) filter (where status <> 'claimed') into v_count, v_waiting from changed;
    perform end_waiting_todos(p_endpoint, v_waiting, 'canceled');
    return v_count;
end $$;


create or replace function switchboard_private.short_reason(p_reason text) returns text
language sql immutable
as $$ select nullif(one_line(p_reason, 500), '') $$;
