-- Telling workers that todos are ready: NOTIFY todo_ready, and a row in the outbox for each notify hook.
--
-- A queue without room notifies nobody. It is marked as deferred instead, and sends one notification when it has room
-- again (SPEC-0030).

-- How many todos of a queue may be claimed now. Null means no limit.
create or replace function switchboard_private.claims_allowed(p_endpoint endpoints, p_queue text) returns integer
language sql
as $$
    select case when p_queue <> all (p_endpoint.queues) or p_endpoint.active_until <= switchboard_private.now() then 0
                when p_endpoint.has_budgets then (read_budget(p_endpoint.id, p_queue, true)).claims_allowed end
$$;


create or replace function switchboard_private.has_room(p_endpoint endpoints, p_queue text) returns boolean
language sql
as $$ select claims_allowed(p_endpoint, p_queue) is distinct from 0 $$;


-- A queue's ready todos in the order of claims. Rings, nudges, missed calls and reopening all ask this function.
-- It leaves out todos from open webhooks, because anybody can send those. p_assignees: null for all.
create or replace function switchboard_private.ready_todos(
    p_endpoint endpoints, p_queue text, p_limit integer, p_assignees text[] default null)
returns table (id uuid, claims integer, pending_since timestamptz, priority todo_priority, order_at timestamptz)
language plpgsql rows 1
set plan_cache_mode = force_generic_plan
as $$
begin
    p_limit := least(p_limit, claims_allowed(p_endpoint, p_queue));
    return query
    select first.id, first.claims, first.pending_since, first.priority, first.order_at
    from unnest(array[''] || coalesce(p_assignees, p_endpoint.assignees)) a,
    lateral (select * from trusted_todos(p_endpoint.id, p_queue, a) limit p_limit) first
    order by first.priority, first.order_at limit p_limit;
end $$;


-- p_ids: the todos that have become pending. If it is null, this only checks whether the queue has reopened.
create or replace function switchboard_private.notify_ready(
    p_endpoint endpoints, p_queue text, p_ids uuid[], p_reason text)
returns void
language plpgsql
as $$
begin
    if not has_room(p_endpoint, p_queue) then
        if p_ids is null or p_queue = 'quarantine' or defer_queue(p_endpoint.id, p_queue) then
            return;
        end if;
    elsif (p_endpoint.has_budgets and reopen_queue(p_endpoint, p_queue)) or p_ids is null then
        return;  -- the notification of a reopened queue covers these todos
    end if;

    perform send_todo_ready(p_endpoint, p_queue);
    if p_endpoint.has_notify_hooks then
        perform add_hook_calls(p_endpoint.id, p_queue, p_ids, p_reason);
    end if;
end $$;


create or replace function switchboard_private.send_todo_ready(p_endpoint endpoints, p_queue text) returns void
language sql
as $$ select case when p_endpoint.notify then pg_notify('todo_ready', concat(p_endpoint.id, ':', p_queue)) end $$;


-- Marks a queue as deferred. The lock keeps the mark until this transaction's todos are visible to others.
-- Returns false if another transaction is changing the mark.
create or replace function switchboard_private.defer_queue(p_endpoint_id uuid, p_queue text) returns boolean
language plpgsql
as $$
begin
    perform from queue_notifications n where n.endpoint_id = p_endpoint_id and n.queue = p_queue and n.deferred
    for share skip locked;
    if not found and try_lock_notifications(p_endpoint_id, p_queue) then
        update queue_notifications n set deferred = true where n.endpoint_id = p_endpoint_id and n.queue = p_queue;
    end if;
    return found;
end $$;


create or replace function switchboard_private.try_lock_notifications(p_endpoint_id uuid, p_queue text) returns boolean
language plpgsql
as $$
begin
    perform from queue_notifications n where n.endpoint_id = p_endpoint_id and n.queue = p_queue for update skip locked;
    return found;
end $$;


-- If a deferred queue has room again, removes the mark and notifies once. Returns whether it had todos to notify for.
create or replace function switchboard_private.reopen_queue(p_endpoint endpoints, p_queue text) returns boolean
language plpgsql
as $$
begin
    perform from queue_notifications n where n.endpoint_id = p_endpoint.id and n.queue = p_queue and n.deferred;
    if not found or not has_room(p_endpoint, p_queue) then
        return false;
    elsif not try_lock_notifications(p_endpoint.id, p_queue) then
        perform send_todo_ready(p_endpoint, p_queue);  -- the mark stays, so maintenance will call the hooks
        return false;
    end if;

    update queue_notifications n set deferred = false, reopened_at = switchboard_private.now()
    where n.endpoint_id = p_endpoint.id and n.queue = p_queue and n.deferred;
    if not found or count_todos(p_endpoint.id, p_queue, 'pending', 1) = 0 then
        return false;
    end if;
    perform send_todo_ready(p_endpoint, p_queue);
    perform add_hook_calls(p_endpoint.id, p_queue, array[t.id], 'reopened')
    from ready_todos(p_endpoint, p_queue, 1) t where p_endpoint.has_notify_hooks;
    return true;
end $$;


-- For maintenance and changes of settings: brings the marks up to date. Returns how many queues it notified for.
create or replace function switchboard_private.reopen_queues(p_endpoint endpoints) returns integer
language plpgsql
as $$
begin
    perform case when not has_room(p_endpoint, n.queue) then defer_queue(p_endpoint.id, n.queue) end
    from queue_notifications n where n.endpoint_id = p_endpoint.id and not n.deferred;
    return (select count(*) filter (where reopen_queue(p_endpoint, n.queue))
            from queue_notifications n where n.endpoint_id = p_endpoint.id and n.deferred);
end $$;
