-- A concurrency key lets one todo of an endpoint go at a time.
--
-- A todo asks for its key when it would otherwise become pending, and is blocked on the key until pass_key gives it
-- the key. It keeps the key until it ends or asks a person.
--
-- A call that adds or ends a todo with a key locks the key's row first, and the todos second. Claims and maintenance
-- use try_lock_key, and come back later if that fails. See also "Deadlocks" in todos/dependencies.sql.

-- Returns true, or null without a key, so that a query can call it in WHERE, before it locks the todo.
-- Each transaction writes the row once. One at REPEATABLE READ then gets a serialization failure instead of missing
-- a new todo.
create or replace function switchboard_private.lock_key(p_endpoint_id uuid, p_key text) returns boolean
language plpgsql strict
as $$
begin
    insert into concurrency_keys as k (endpoint_id, key, locked_by) values (p_endpoint_id, p_key, pg_current_xact_id())
    on conflict (endpoint_id, key) do update set locked_by = excluded.locked_by where k.locked_by <> excluded.locked_by;
    return true;
end $$;


-- In sorted order, so that two batches cannot deadlock. Returns the keys without duplicates and nulls.
create or replace function switchboard_private.lock_keys(p_endpoint_id uuid, p_keys text[]) returns text[]
language plpgsql
as $$
begin
    return array(select key from (select distinct unnest(p_keys) collate "C" order by 1) sorted (key)
                 where case when key <> '' then lock_key(p_endpoint_id, key) end);
end $$;


create or replace function switchboard_private.lock_key_of(p_endpoint_id uuid, p_id uuid) returns void
language sql
set enable_seqscan = off
as $$
    select lock_key(t.endpoint_id, t.concurrency_key) from todos t where t.endpoint_id = p_endpoint_id and t.id = p_id
$$;


-- Like lock_key, but returns false instead of waiting. It also locks the next todo, so that pass_key will not wait.
create or replace function switchboard_private.try_lock_key(p_endpoint_id uuid, p_key text) returns boolean
language plpgsql strict
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_next uuid;
begin
    perform from concurrency_keys k where k.endpoint_id = p_endpoint_id and k.key = p_key for no key update skip locked;
    v_next := case when found then next_for_key(p_endpoint_id, p_key) end;
    if v_next is not null then
        perform from todos t where t.id = v_next for no key update skip locked;
    end if;
    if not found then  -- the key, or else the next todo
        return false;
    end if;
    return lock_key(p_endpoint_id, p_key);
exception when lock_not_available then
    return false;
end $$;


-- If the key is free, or its todo has ended or asked a person, gives it to the next todo, which becomes pending.
-- The key must be locked. With the reason "unblocked", the todo has had to wait, and joins the back of its queue.
create or replace function switchboard_private.pass_key(p_endpoint endpoints, p_key text, p_reason text) returns void
language plpgsql
as $$
declare
    v_next    uuid;
    v_queue   text;
    v_now     timestamptz;
    v_back_at timestamptz;
    v_hints   scan_hints;
begin
    update concurrency_keys k set todo_id = next_for_key(k.endpoint_id, k.key)
    where k.endpoint_id = p_endpoint.id and k.key = p_key
      and (select t.finished_at is null and t.blocked_on is null from todos t where t.id = k.todo_id) is not true
    returning k.todo_id into v_next;
    if v_next is null then
        return;
    end if;

    v_now     := switchboard_private.now();
    v_back_at := case p_reason when 'unblocked' then v_now end;
    v_hints   := newest_hints(p_endpoint.id);
    update todos t
    set status = 'pending', blocked_on = null, due_at = null, pending_since = v_now,
        order_at = greatest(t.order_at, v_back_at),
        queued_at = queue_position(v_hints, t.queue, t.priority, greatest(t.order_at, v_back_at), 0)
    where t.id = v_next returning t.queue into v_queue;
    perform notify_ready(p_endpoint, v_queue, array[v_next], p_reason);
end $$;


-- The todo that asked first. A scheduled todo has asked at its start time, even if nothing has requeued it yet.
create or replace function switchboard_private.next_for_key(p_endpoint_id uuid, p_key text) returns uuid
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    return (
        select id from (
            (select t.id, t.order_at from todos_with_key(p_endpoint_id, p_key) t
             where t.blocked_on = 'key' order by t.order_at, t.id limit 1)
            union all
            (select t.id, t.order_at from todos_with_key(p_endpoint_id, p_key) t
             where t.blocked_on is null and t.order_at <= v_now
               and (t.status = 'scheduled' and t.queue <> 'quarantine') is true
             order by t.blocked_on, t.order_at, t.id limit 1)) asking
        order by order_at, id limit 1);
end $$;


-- The order_at of a todo that asks for a locked key at p_time: behind all others, even if the clock was put back.
create or replace function switchboard_private.key_position(p_endpoint_id uuid, p_key text, p_time timestamptz)
returns timestamptz
language plpgsql volatile  -- make_ready locks the key in the same statement, whose snapshot may lack a todo
as $$
begin
    return greatest(p_time, (select t.order_at + interval '1 microsecond' from todos_with_key(p_endpoint_id, p_key) t
                             where t.blocked_on = 'key' order by t.order_at desc limit 1));
end $$;


create or replace function switchboard_private.todos_with_key(p_endpoint_id uuid, p_key text) returns setof todos
language sql stable
as $$
    select * from todos t where t.endpoint_id = p_endpoint_id and t.concurrency_key = p_key and t.finished_at is null
$$;


create or replace function switchboard_private.key_holder(p_endpoint_id uuid, p_key text) returns uuid
language plpgsql stable
as $$
begin
    return (select k.todo_id from concurrency_keys k where k.endpoint_id = p_endpoint_id and k.key = p_key);
end $$;


-- For the job prune: deletes up to p_limit keys that no live todo has, and returns how many.
create or replace function switchboard_private.prune_keys(p_endpoint_id uuid, p_limit integer) returns integer
language sql
as $$
    -- A key that somebody has locked since this statement began has another ctid, and so is kept.
    with deleted as (
        delete from concurrency_keys where ctid = any (array(
            select k.ctid from concurrency_keys k
            where k.endpoint_id = p_endpoint_id and k.todo_id is null
              and (select true from todos_with_key(k.endpoint_id, k.key) limit 1) is null
            limit p_limit for update skip locked))
        returning 1)
    select count(*)::integer from deleted
$$;
