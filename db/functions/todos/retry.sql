-- Requeuing todos, by request or because their time has come (SPEC-0003, "Lease-Expiry Requeue" and "Bounded Retries").

create or replace function switchboard.retry(p_endpoint text, p_id uuid, p_actor text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'retry');
    v_state    text      := (read_todo(v_endpoint.id, v_endpoint.queues, p_id)).state;
begin
    perform check_active(v_endpoint);
    if v_state = 'failed' then  -- otherwise the lock could wait for a worker's open transaction
        v_state := (as_todo(lock_todo(v_endpoint.id, null, p_id))).state;
    end if;
    if v_state <> 'failed' then
        perform raise_error('conflict', 'only a failed todo can be retried', jsonb_build_object('state', v_state));
    end if;
    perform restart_todos(v_endpoint, array[p_id]), add_audit_entry(v_endpoint, p_actor, 'retry', p_id::text);
    return hide_unless_readable(v_endpoint, read_todo(v_endpoint.id, null, p_id));
end $$;

comment on function switchboard.retry is
'Makes a failed todo pending now, with all of its attempts available again, and returns it. Its history is kept.
Its start time no longer applies. If it waits for other todos, it stays blocked until they are done.
A dead letter or a canceled todo asks for its concurrency key again, behind the todos that already wait for it.
Errors: not_found, conflict (not failed, its idempotency key is in use, or the endpoint is not active). SPEC-0003.';


create or replace function switchboard.retry_failed(p_endpoint text, p_queue text, p_actor text default null)
returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'retry');
    v_keys     text[];
    v_ids      uuid[];
begin
    perform check_active(v_endpoint), check_queue(v_endpoint, p_queue);
    v_keys := lock_keys(v_endpoint.id, array(
        select t.concurrency_key from newest_todos(v_endpoint.id, p_queue, 'dead_letter') t));
    v_ids := array(
        with ended as (
            select t.id, t.idempotency_key as key, t.status from todos t
            where t.endpoint_id = v_endpoint.id and t.status in ('dead_letter', 'canceled') and t.queue = p_queue
              and not exists (select from live_todo(t.endpoint_id, t.idempotency_key))
              and (t.status = 'canceled' or t.concurrency_key is null or t.concurrency_key in (select unnest(v_keys)))
            for no key update skip locked)
        select e.id from (select *, row_number() over (partition by key order by id desc) as rank from ended) e
        where (e.key is null or e.rank = 1) and e.status = 'dead_letter');
    perform restart_todos(v_endpoint, v_ids);
    perform add_audit_entry(v_endpoint, p_actor, 'retry_failed', p_queue, null,
                            jsonb_build_object('retried', cardinality(v_ids))) where v_ids <> '{}';
    return cardinality(v_ids);
exception when lock_not_available then
    perform raise_error('unavailable', 'a dead letter is locked; try again');
    return null;
end $$;

comment on function switchboard.retry_failed is
'Retries the dead letters of a queue and returns how many. It skips those whose idempotency key is used by a live todo,
or by a newer todo of the queue that is canceled or a dead letter.
Errors: invalid_argument, forbidden (queue), not_found, conflict, unavailable.';


create or replace function switchboard_private.restart_todos(p_endpoint endpoints, p_ids uuid[]) returns void
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
begin
    -- Look first, because the unique index would wait for any open transaction that has changed the live todo.
    if exists (select from todos t where t.id = any (p_ids) and t.status <> 'retrying'
               and (select bool_or(l.id <> t.id) from live_todo(t.endpoint_id, t.idempotency_key) l)) then
        raise unique_violation;
    end if;
    perform make_ready(p_endpoint, p_ids, 'requeued', p_restart => true);
exception when unique_violation or lock_not_available then
    perform raise_error('conflict', 'a live todo has the same idempotency key; retry after it has ended');
end $$;


-- Locks up to p_limit todos whose time has come. With p_assignee ('' for anybody), only those that it could then claim.
-- p_max_read: how many due todos of each queue, status and priority to look at. Null means all.
create or replace function switchboard_private.lock_due_todos(
    p_endpoint_id uuid, p_queues text[], p_statuses todo_status[], p_limit integer,
    p_priorities todo_priority[] default null, p_from timestamptz default '-infinity', p_assignee text default null,
    p_max_read integer default null)
returns uuid[]
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    p_priorities := coalesce(p_priorities, used_priorities(newest_hints(p_endpoint_id)));
    return array(
        select due.id from unnest(p_queues) q, unnest(p_statuses) s, unnest(p_priorities) p, lateral (
            select t.ctid from todos t
            where t.endpoint_id = p_endpoint_id and t.queue = q and t.status = s and t.priority = p
              and t.due_at between p_from and v_now
            order by t.due_at limit p_max_read) candidate,
        lateral (
            select t.id from todos t
            where t.ctid = candidate.ctid and (t.status = s and t.due_at <= v_now) is true
              and case when p_assignee is null or (
                  t.assignee in ('', p_assignee) and t.attempt < t.max_attempts and not t.cancel_requested
                  and (select coalesce(k.todo_id, next_for_key(k.endpoint_id, k.key)) = t.id from concurrency_keys k
                       where k.endpoint_id = p_endpoint_id and k.key = t.concurrency_key) is not false)
                  then try_lock_for_requeue(t) end
            for no key update skip locked) due
        limit p_limit);
end $$;


-- Requeuing a due todo may take its key or pass it on, so this locks the key. A retry has its key and keeps it.
create or replace function switchboard_private.try_lock_for_requeue(p_todo todos) returns boolean
language sql
as $$
    select p_todo.status = 'retrying' or try_lock_key(p_todo.endpoint_id, p_todo.concurrency_key) is not false
$$;


-- Puts locked, due todos back, and returns how many there were. An expired lease ends its attempt first.
create or replace function switchboard_private.requeue_todos(p_endpoint endpoints, p_ids uuid[]) returns integer
language plpgsql
as $$
begin
    if p_ids <> '{}' then
        perform end_attempt(p_endpoint, t.id, t.owner, null, 'expired', null)
        from todos t where t.id = any (p_ids) and t.status = 'claimed';
        perform make_ready(p_endpoint, array_agg(t.id), 'requeued')
        from todos t where t.id = any (p_ids) and t.finished_at is null;
    end if;
    return cardinality(p_ids);
end $$;


-- Requeues as many due todos as a claim wants, so that nothing waits for maintenance. If the worker can claim none of
-- them, it also requeues some that the worker can claim. Only the last try of a claim looks at all due todos.
create or replace function switchboard_private.requeue_for_claim(
    p_endpoint endpoints, p_queue text, p_priority todo_priority, p_assignee text, p_limit integer, p_from timestamptz,
    p_last_try boolean)
returns void
language plpgsql
as $$
declare
    v_max_read integer := case when not p_last_try then p_limit + 200 end;
    v_ids      uuid[]  := lock_due_todos(
        p_endpoint.id, array[p_queue], due_statuses(), p_limit, array[p_priority], p_from, null, v_max_read);
begin
    if requeue_todos(p_endpoint, v_ids) = p_limit then
        perform requeue_todos(p_endpoint, lock_due_todos(p_endpoint.id, array[p_queue], due_statuses(), p_limit,
            array[p_priority], p_from, coalesce(p_assignee, ''), v_max_read))
        where not exists (select from todos t
                          where t.id = any (v_ids) and t.queued_at is not null and t.assignee in ('', p_assignee));
    end if;
end $$;


-- The statuses that end at due_at.
create or replace function switchboard_private.due_statuses() returns todo_status[]
language sql immutable
as $$ select '{claimed,retrying,scheduled}'::todo_status[] $$;


-- For each status that ends at due_at, the first todo of a queue and priority that is due between two times.
create or replace function switchboard_private.first_due_todos(
    p_endpoint_id uuid, p_queue text, p_priority todo_priority, p_from timestamptz, p_until timestamptz)
returns table (due_at timestamptz, order_at timestamptz)
language sql stable
as $$
    select first.* from unnest(due_statuses()) s, lateral (
        select t.due_at, t.order_at from todos t
        where t.endpoint_id = p_endpoint_id and t.queue = p_queue and t.status = s and t.priority = p_priority
          and t.due_at between p_from and p_until
        order by t.due_at limit 1) first
$$;
