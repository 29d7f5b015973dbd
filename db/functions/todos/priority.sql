-- Priority. Claims go through the queues once for each priority, from high to low (claim.sql).

create or replace function switchboard.set_priority(
    p_endpoint text, p_id uuid, p_priority text, p_actor text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints     := find_endpoint(p_endpoint);
    v_priority todo_priority := checked_priority(coalesce(p_priority, ''));
    v_old      todos         := lock_todo(v_endpoint.id, null, p_id);
begin
    if v_old.status in ('claimed', 'done') then
        perform raise_error('conflict', 'the priority of a claimed or done todo cannot be changed');
    end if;
    perform change_priority(v_endpoint, p_id, v_priority), add_audit_entry(v_endpoint, p_actor, 'set_priority',
        p_id::text, jsonb_build_object('priority', v_old.priority), jsonb_build_object('priority', v_priority));
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.set_priority is
'Changes the priority of a pending or failed todo, and returns the todo. p_priority: high, normal or low.
Its place among the todos with its concurrency key stays the same.
Errors: invalid_argument, not_found, conflict (claimed or done).';


create or replace function switchboard_private.op_set_priority(p_request request) returns jsonb
language sql
as $$
    select todo_response(switchboard.set_priority(
        (p_request.endpoint).slug, p_request.id, p_request.arguments->>'priority', actor_of(p_request)))
$$;


-- The todo must be locked. Calls of notify hooks that have not been sent yet get the new priority too.
create or replace function switchboard_private.change_priority(
    p_endpoint endpoints, p_id uuid, p_priority todo_priority)
returns void
language plpgsql
as $$
declare
    v_hints scan_hints := newest_hints(p_endpoint.id);
    v_queue text;
begin
    perform enable_priorities(p_endpoint.id) where p_priority <> 'normal';
    update todos t
    set priority = p_priority, queued_at = case when t.status = 'pending'
                                                then queue_position(v_hints, t.queue, p_priority, t.order_at, 0) end
    where t.id = p_id returning t.queue into v_queue;
    update outbox set priority = p_priority where ctid = any (array(
        select o.ctid from notify_hooks h join outbox o on o.endpoint_id = h.endpoint_id and o.hook_id = h.id
        where h.endpoint_id = p_endpoint.id and o.queue = v_queue and o.due_at is not null and o.todo_id = p_id
        for update of o skip locked));
end $$;


create or replace function switchboard_private.checked_priority(p_priority text) returns todo_priority
language sql stable
as $$ select checked_choice('priority', coalesce(p_priority, 'normal'), '{high,normal,low}')::todo_priority $$;
