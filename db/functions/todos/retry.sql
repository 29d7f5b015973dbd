-- How a todo becomes pending again, by request or because its time has come, and how it becomes a dead letter
-- (SPEC-0003, "Lease-Expiry Requeue" and "Bounded Retries").

create or replace function switchboard.retry(p_endpoint text, p_id uuid) returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints        := find_endpoint(p_endpoint, 'retry');
    v_todo     switchboard.todo := read_todo(v_endpoint.id, v_endpoint.queues, p_id);
    v_row      tid;
begin
    perform check_active(v_endpoint);
    select t.ctid into v_row from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and t.status in ('retrying', 'dead_letter')
    for no key update;
    if not found then
        perform raise_error('conflict', 'only a failed todo can be retried', jsonb_build_object('state', v_todo.state));
    end if;
    perform retry_rows(v_endpoint, array[v_row]);
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.retry is
'Makes a failed todo pending now, with all of its attempts available again, and returns it. Its history is kept.
Its start time no longer applies. If it waits for other todos, it stays blocked until they are done.
Errors: not_found, conflict (not failed, its idempotency key is in use, or the endpoint is not active). SPEC-0003.';


create or replace function switchboard.retry_failed(p_endpoint text, p_queue text) returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'retry');
    v_rows     tid[];
begin
    perform check_active(v_endpoint), check_queue(v_endpoint, p_queue);
    v_rows := array(
        with dead_letters as (
            select t.ctid as row_id, t.id, t.idempotency_key as key, is_discarded(t.result) as discarded from todos t
            where t.endpoint_id = v_endpoint.id and t.status = 'dead_letter' and t.finished_at is not null
              and t.queue = p_queue and not exists (select from live_todo(t.endpoint_id, t.idempotency_key))
            for no key update skip locked)
        select d.row_id
        from (select *, row_number() over (partition by key order by id desc) as rank from dead_letters) d
        where (d.key is null or d.rank = 1) and not d.discarded
        order by d.id);
    perform retry_rows(v_endpoint, v_rows);
    return cardinality(v_rows);
exception when lock_not_available then
    perform raise_error('unavailable', 'a dead letter is locked; try again');
    return null;
end $$;

comment on function switchboard.retry_failed is
'Retries the dead letters of a queue and returns how many. It skips those that were discarded, and those whose
idempotency key is used by a live todo or by a newer dead letter.
Errors: invalid_argument, forbidden (queue), not_found, conflict, unavailable.';


create or replace function switchboard_private.retry_rows(p_endpoint endpoints, p_rows tid[]) returns void
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
begin
    -- Look first, because the unique index would wait for any open transaction that has changed the live todo.
    if exists (select from todos t where t.ctid = any (p_rows)
               and (select l.id from live_todo(t.endpoint_id, t.idempotency_key) l) <> t.id) then
        raise unique_violation;
    end if;
    update todos t set status = 'blocked', due_at = switchboard_private.now(), finished_at = null, result = null
    where t.ctid = any (p_rows) and t.blocked_by is not null;
    -- The update has moved the blocked rows, so p_rows now finds only the others.
    perform make_pending(p_endpoint, p_rows, p_reset_attempts => true);
exception when unique_violation or lock_not_available then
    perform raise_error('conflict', 'a live todo has the same idempotency key; retry after it has ended');
end $$;


-- Puts back up to p_limit todos of each status whose time has come, and returns how many. Maintenance calls it for all
-- todos. A claim calls it for a few in the queue that it takes from, so that nothing waits for maintenance.
create or replace function switchboard_private.release_due(
    p_endpoint endpoints, p_statuses todo_status[], p_limit integer, p_queue text default null,
    p_from timestamptz default '-infinity')
returns integer
language plpgsql
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_rows tid[]       := array(
        select due.ctid from unnest(p_statuses) s, lateral (
            select t.ctid from todos t
            where t.endpoint_id = p_endpoint.id and t.status = s and t.due_at between p_from and v_now
              and (p_queue is null or t.queue = p_queue)
            order by t.due_at limit p_limit
            for no key update skip locked) due);
begin
    if cardinality(v_rows) > 0 then
        perform move_due_rows(p_endpoint, v_rows);
    end if;
    return cardinality(v_rows);
end $$;


-- Makes locked todos pending and sends their notifications. A todo gets its old position back. If that is below the
-- scan hint, it goes to the hint, which is the head of the queue.
create or replace function switchboard_private.make_pending(
    p_endpoint endpoints, p_rows tid[], p_reset_attempts boolean default false, p_reason text default 'requeued')
returns void
language plpgsql
as $$
declare
    v_now   timestamptz := switchboard_private.now();
    v_hints scan_hints  := newest_hints(p_endpoint.id);
    v_queue record;
begin
    for v_queue in
        with moved as (
            update todos t
            set status = 'pending', pending_since = v_now,
                -- Only 100 todos share a position, so that the hint can advance through a large number of them.
                queued_at = greatest(t.queued_at,
                                     pending_from(v_hints, t.queue) + r.position / 100 * interval '1 microsecond'),
                attempt = case when p_reset_attempts then 0 else t.attempt end,
                releases = case when p_reset_attempts then 0 else t.releases end,
                claimed_at = null, due_at = null, finished_at = null, owner = null, lease_token = null,
                progress = null, result = null
            from unnest(p_rows) with ordinality r (row_id, position)
            where t.ctid = r.row_id
            returning t.queue, t.id)
        select queue as name, array_agg(id) as ids from moved group by queue
    loop
        perform notify_ready(p_endpoint, v_queue.name, v_queue.ids, p_reason);
    end loop;
end $$;


create or replace function switchboard_private.make_dead_letters(p_rows tid[], p_error text) returns void
language plpgsql
as $$
begin
    update todos t
    set status = 'dead_letter', due_at = null, finished_at = switchboard_private.now(),
        result = jsonb_build_object('error', p_error)
    where t.ctid = any (p_rows);
end $$;


-- Whether a dead letter has the result that op_discard gives it.
create or replace function switchboard_private.is_discarded(p_result jsonb) returns boolean
language sql immutable
as $$ select p_result is not distinct from '{"error": "discarded"}' $$;


-- Turns up to p_limit todos of a revoked or expired endpoint into dead letters, and returns how many.
create or replace function switchboard_private.end_live_todos(p_endpoint endpoints, p_limit integer) returns integer
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_rows tid[];
begin
    v_rows := array(
        select t.ctid from todos t where t.endpoint_id = p_endpoint.id and t.due_at is not null
        order by t.status, t.due_at limit p_limit for no key update skip locked);
    v_rows := v_rows || array(
        select t.ctid from todos t where t.endpoint_id = p_endpoint.id and t.status = 'pending'
        order by t.assignee, t.queue, t.queued_at limit p_limit - cardinality(v_rows) for no key update skip locked);
    perform record_attempts(v_rows, 'revoked', switchboard_private.now());
    perform make_dead_letters(v_rows, case when p_endpoint.revoked_at is null then 'the endpoint expired'
                                           else 'the endpoint was revoked' end);
    return cardinality(v_rows);
exception when lock_not_available then
    return 0;  -- left for the next run of retire_endpoints
end $$;
