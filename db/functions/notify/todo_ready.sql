-- Telling workers that todos are ready: NOTIFY todo_ready, and a row in the outbox for each notify hook.
--
-- A queue that is paused or over its budget notifies nobody. It gets a row in deferred_queues instead, and one
-- notification when it has room again (SPEC-0030).

-- Call this after todos have become pending. It does nothing if p_ids is null.
create or replace function switchboard_private.notify_ready(
    p_endpoint endpoints, p_queue text, p_ids uuid[], p_reason text)
returns void
language plpgsql strict
as $$
begin
    if p_queue <> all (p_endpoint.queues) then  -- in quarantine, or no longer granted
        return;
    elsif p_queue = any (p_endpoint.limited_queues) then
        if not has_room(p_endpoint, p_queue) then
            insert into deferred_queues (endpoint_id, queue) values (p_endpoint.id, p_queue);
            return;
        elsif notify_if_reopened(p_endpoint, p_queue) then
            return;  -- its notification covers these todos, too
        end if;
    end if;

    perform pg_notify('todo_ready', concat(p_endpoint.id, ':', p_queue));
    if p_endpoint.has_notify_hooks then
        perform add_hook_calls(p_endpoint.id, p_queue, p_ids, p_reason);
    end if;
end $$;


-- Call this after attempts have ended, because that lowers the number in flight.
create or replace function switchboard_private.notify_reopened_queues(p_endpoint endpoints) returns void
language plpgsql
as $$
begin
    if cardinality(p_endpoint.limited_queues) > 0 then
        perform notify_if_reopened(p_endpoint, q) from unnest(p_endpoint.limited_queues) q;
    end if;
end $$;


-- Sends one notification if the queue was deferred, has room now and has pending todos. Returns whether it did.
create or replace function switchboard_private.notify_if_reopened(p_endpoint endpoints, p_queue text) returns boolean
language plpgsql
as $$
begin
    perform from deferred_queues d where d.endpoint_id = p_endpoint.id and d.queue = p_queue limit 1;
    if not found or not has_room(p_endpoint, p_queue) then
        return false;
    end if;

    delete from deferred_queues where ctid = any (array(
        select d.ctid from deferred_queues d where d.endpoint_id = p_endpoint.id and d.queue = p_queue
        for update skip locked));
    if not found or count_pending(p_endpoint, p_queue, 1) = 0 then
        return false;
    end if;

    perform pg_notify('todo_ready', concat(p_endpoint.id, ':', p_queue));
    if p_endpoint.has_notify_hooks then
        perform add_hook_calls(p_endpoint.id, p_queue, array[t.id], 'reopened')
        from oldest_trusted_todo(p_endpoint, p_queue) t;
    end if;
    return true;
end $$;


-- For maintenance: reopens the queues whose window or pause has ended, and returns how many.
create or replace function switchboard_private.reopen_deferred_queues(p_endpoint endpoints) returns integer
language plpgsql
as $$
declare
    v_queue    text;
    v_reopened integer := 0;
begin
    for v_queue in
        select distinct d.queue from deferred_queues d
        where d.endpoint_id = p_endpoint.id and d.queue = any (p_endpoint.queues)
    loop
        if notify_if_reopened(p_endpoint, v_queue) then
            v_reopened := v_reopened + 1;
        else
            -- Keep two rows: an unlocked one, so that others can reopen the queue meanwhile, and a locked one, in case
            -- the first is just being deleted.
            delete from deferred_queues where ctid = any (array(
                select d.ctid from deferred_queues d
                where d.endpoint_id = p_endpoint.id and d.queue = v_queue
                  and d.ctid <> (select k.ctid from deferred_queues k
                                 where k.endpoint_id = p_endpoint.id and k.queue = v_queue limit 1)
                offset 1 limit 100000 for update skip locked));
        end if;
    end loop;
    perform delete_ended_pauses(p_endpoint.id);
    return v_reopened;
end $$;


-- Todos from open webhooks are not trusted: anybody can send them, so they cause no hook call or doorbell.
create or replace function switchboard_private.oldest_trusted_todo(p_endpoint endpoints, p_queue text)
returns table (id uuid, waiting_since timestamptz)
language sql stable
as $$
    select first.id, first.waiting_since
    from unnest(array[''] || p_endpoint.assignees) a,
    lateral (select * from pending_todos(p_endpoint.id, p_queue, a) t where t.trust_mode <> 'open' limit 1) first
    order by first.waiting_since limit 1
$$;
