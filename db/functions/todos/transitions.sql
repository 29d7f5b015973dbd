-- The changes of status other than a claim (SPEC-0003; docs/states.md has the whole table).
--
--   end_attempt          a claim ends, with any outcome; complete_attempts does this for a batch of completions
--   end_waiting_todos    todos that are not claimed are canceled or become dead letters
--   handle_ended_todos   what follows when todos end, in either of these ways
--   make_ready           todos become pending, unless they still have to wait; pass_key ends the wait for a key

-- Returns the todo, or null if p_owner has not claimed it. A released or expired todo is scheduled for
-- p_available_at or for now. The caller passes it to make_ready, which also reopens its queue.
-- p_outcome: completed, failed, released, asked, expired or revoked. p_retry => false makes it the last attempt.
-- If the todo has cancel_requested, every outcome but completed becomes canceled.
create or replace function switchboard_private.end_attempt(
    p_endpoint endpoints, p_id uuid, p_owner text, p_lease_token text, p_outcome text, p_result jsonb,
    p_retry boolean default true, p_available_at timestamptz default null)
returns todos
language plpgsql
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_old  todos;
    v_todo todos;
begin
    if p_outcome = 'completed' then
        update todos t set status = 'done', due_at = null, finished_at = v_now, result = p_result
        where t.endpoint_id = p_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
          and lock_key(t.endpoint_id, t.concurrency_key) is not false
        returning * into v_todo;
        if not found then
            return null;
        end if;
        v_old := v_todo;
    else
        select * into v_old from todos t
        where t.endpoint_id = p_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
          and lock_key(t.endpoint_id, t.concurrency_key) is not false
        for no key update;
        if not found then
            return null;
        elsif v_old.cancel_requested then
            p_outcome := 'canceled';
        end if;
        v_todo := todo_after_attempt(v_old, p_outcome, p_result, p_retry, p_available_at, v_now);
        update todos t
        set status = v_todo.status, blocked_on = v_todo.blocked_on, attempt = v_todo.attempt,
            releases = v_todo.releases, due_at = v_todo.due_at, asked_at = v_todo.asked_at,
            finished_at = v_todo.finished_at, claimed_at = v_todo.claimed_at, owner = v_todo.owner,
            lease_token = v_todo.lease_token, progress = v_todo.progress, result = v_todo.result
        where t.id = p_id;
        insert into attempts (endpoint_id, todo_id, number, attempt, owner, lease_token, claimed_at, ended_at,
                              next_retry_at, outcome, progress, result)
        values (p_endpoint.id, p_id, v_old.claims, v_old.attempt, p_owner, v_old.lease_token, v_old.claimed_at, v_now,
                case when v_todo.status = 'retrying' then v_todo.due_at end, p_outcome, v_old.progress, p_result);
    end if;

    insert into activity (endpoint_id, happened_at, amount, queue, counter, attempt, claimed_at, waited_from)
    values (p_endpoint.id, v_now, 1, v_old.queue, p_outcome, v_old.attempt, v_old.claimed_at, uncounted_wait(v_old));
    if v_todo.finished_at is not null then
        if v_todo.has_dependents or v_todo.concurrency_key is not null or p_endpoint.has_budgets then  -- for speed
            perform handle_ended_todos(p_endpoint, v_todo.status, array[p_id], array[v_todo.queue],
                                       array[v_todo.concurrency_key], v_todo.has_dependents);
        end if;
        return v_todo;
    elsif p_outcome = 'asked' and v_todo.concurrency_key is not null then
        perform pass_key(p_endpoint, v_todo.concurrency_key, 'unblocked');
    end if;
    if v_todo.status <> 'scheduled' and p_endpoint.has_budgets then
        perform reopen_queue(p_endpoint, v_todo.queue);
    end if;
    return v_todo;
end $$;


-- The rules for an attempt that did not complete its todo. It stores nothing.
create or replace function switchboard_private.todo_after_attempt(
    p_todo todos, p_outcome text, p_result jsonb, p_retry boolean, p_available_at timestamptz, p_now timestamptz)
returns todos
language plpgsql stable
as $$
begin
    if p_outcome = 'asked' or (p_outcome = 'released' and p_todo.releases < 20) then
        p_todo.attempt := p_todo.attempt - 1;
    end if;
    p_todo.releases := p_todo.releases + (p_outcome = 'released')::integer;
    p_todo.result   := p_result;
    p_todo.due_at   := null;

    if p_outcome = 'canceled' then
        p_todo.status      := 'canceled';
        p_todo.finished_at := p_now;
    elsif p_todo.attempt >= p_todo.max_attempts or not p_retry then
        p_todo.status      := 'dead_letter';
        p_todo.finished_at := p_now;
        p_todo.result      := case p_outcome when 'expired' then '{"error": "the lease of the last attempt expired"}'
                                             when 'released' then '{"error": "released too many times"}'
                                             else p_result end;
    elsif p_outcome = 'failed' then
        p_todo.status := 'retrying';
        p_todo.due_at := p_now + least(30 * 2 ^ (p_todo.attempt - 1), 900) * interval '1 second';
    elsif p_outcome = 'asked' then
        p_todo.status     := 'blocked';
        p_todo.blocked_on := 'answer';
        p_todo.asked_at   := p_now;
    else
        p_todo.status := 'scheduled';
        p_todo.due_at := coalesce(p_available_at, p_now);
    end if;
    if p_todo.status in ('blocked', 'scheduled') then
        select null, null, null, null into p_todo.owner, p_todo.lease_token, p_todo.claimed_at, p_todo.progress;
    end if;
    return p_todo;
end $$;


-- Returns the ids that it completed. The arrays have one element for each id, or are null.
create or replace function switchboard_private.complete_attempts(
    p_endpoint endpoints, p_ids uuid[], p_owner text, p_lease_tokens text[], p_results jsonb[])
returns uuid[]
language plpgsql
set enable_bitmapscan = off  -- an index scan locks in id order, so that two batches cannot deadlock
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_done record;
begin
    if exists (select from concurrency_keys k where k.endpoint_id = p_endpoint.id) then  -- saves reading the todos
        perform lock_keys(p_endpoint.id, array_agg(t.concurrency_key)) from todos t
        where t.endpoint_id = p_endpoint.id and t.id = any (p_ids) and t.concurrency_key is not null;
    end if;
    with done as (
        update todos t
        set status = 'done', due_at = null, finished_at = v_now,
            result = checked_json('result', p_results[array_position(p_ids, t.id)])
        where t.endpoint_id = p_endpoint.id and t.id = any (p_ids)
          and is_claimed_by(t, p_owner, p_lease_tokens[array_position(p_ids, t.id)])
        returning t.id, t.queue, t.attempt, t.claimed_at, t.has_dependents, t.concurrency_key,
                  uncounted_wait(t) as waited_from
    ), counted as (
        insert into activity (endpoint_id, happened_at, amount, queue, counter, attempt, claimed_at, waited_from)
        select p_endpoint.id, v_now, count(*), d.queue, 'completed', d.attempt, d.claimed_at,
               d.claimed_at - avg(d.claimed_at - d.waited_from)
        from done d group by d.queue, d.attempt, d.claimed_at, d.waited_from is null
        returning queue)
    select array_agg(d.id) as ids, array(table counted) as queues, bool_or(d.has_dependents) as has_dependents,
           coalesce(array_agg(d.concurrency_key) filter (where d.concurrency_key is not null), '{}') as keys
    into v_done from done d;
    perform handle_ended_todos(p_endpoint, 'done', v_done.ids, v_done.queues, v_done.keys, v_done.has_dependents);
    return v_done.ids;
end $$;


-- The todos and their keys must be locked. Without p_result, a failed todo keeps its error.
create or replace function switchboard_private.end_waiting_todos(
    p_endpoint endpoints, p_ids uuid[], p_status todo_status, p_result jsonb default null)
returns void
language plpgsql
as $$
declare
    v_keys text[];
begin
    with ended as (
        update todos t
        set status = p_status, finished_at = switchboard_private.now(), blocked_on = null, queued_at = null,
            due_at = null, asked_at = null,
            result = coalesce(p_result, case when t.status <> 'blocked' then t.result end)
        where t.id = any (p_ids) returning t.concurrency_key)
    select array(select distinct concurrency_key from ended) into v_keys;
    perform handle_ended_todos(p_endpoint, p_status, p_ids, '{}', v_keys, true);
end $$;


-- Turns up to p_limit todos of a revoked or expired endpoint into dead letters, and returns how many.
create or replace function switchboard_private.end_live_todos(p_endpoint endpoints, p_limit integer) returns integer
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_error jsonb := jsonb_build_object('error',
        case when p_endpoint.revoked_at is null then 'the endpoint expired' else 'the endpoint was revoked' end);
    v_count integer;
    v_ids   uuid[];
begin
    perform end_attempt(p_endpoint, c.id, c.owner, null, 'revoked', v_error, p_retry => false)
    from (select t.id, t.owner from todos t
          where t.endpoint_id = p_endpoint.id and t.status = 'claimed' and t.due_at is not null
            and try_lock_key(t.endpoint_id, t.concurrency_key) is not false
          limit p_limit for no key update skip locked) c;
    get diagnostics v_count = row_count;
    v_ids := array(
        select t.id from todos t
        where t.endpoint_id = p_endpoint.id and t.status in ('pending', 'scheduled', 'blocked', 'retrying')
          and try_lock_key(t.endpoint_id, t.concurrency_key) is not false
        limit p_limit - v_count for no key update skip locked);
    perform end_waiting_todos(p_endpoint, v_ids, 'dead_letter', v_error);
    return v_count + cardinality(v_ids);
exception when lock_not_available then
    return 0;  -- left for the next run of retire_endpoints
end $$;


-- What happens when todos become done, canceled or dead letters:
--
--   * Their idempotency keys are free, because todos_live_key covers only live todos.
--   * If they are done, their dependents no longer wait for them. Otherwise those stay blocked, and list_problems
--     reports that.
--   * Their concurrency keys, p_keys, are passed on.
--   * If they were claimed, p_queues have fewer claims in flight. A queue that was full notifies its workers and hooks.
create or replace function switchboard_private.handle_ended_todos(
    p_endpoint endpoints, p_status todo_status, p_ids uuid[], p_queues text[], p_keys text[],
    p_may_have_dependents boolean)
returns void
language plpgsql
as $$
declare
    v_queue text;
    v_key   text;
begin
    if p_may_have_dependents and p_status = 'done' then
        perform unblock_dependents(p_ids);
    end if;
    foreach v_key in array p_keys loop
        continue when v_key is null;
        perform pass_key(p_endpoint, v_key, 'unblocked');
    end loop;
    if p_endpoint.has_budgets then
        foreach v_queue in array p_queues loop
            perform reopen_queue(p_endpoint, v_queue);
        end loop;
    end if;
end $$;


-- Makes locked todos pending and notifies workers, unless they have to wait: for other todos, for their start time or
-- for their key. If another transaction has locked that key, the todo is scheduled for now, and asks when it is
-- requeued. p_restart drops the start time, gives all attempts back, and forgets that the todo was canceled.
create or replace function switchboard_private.make_ready(
    p_endpoint endpoints, p_ids uuid[], p_reason text, p_restart boolean default false)
returns void
language plpgsql
set enable_seqscan = off set plan_cache_mode = force_generic_plan
as $$
declare
    v_now   timestamptz := switchboard_private.now();
    v_hints scan_hints  := newest_hints(p_endpoint.id);
    v_queue record;
    v_key   text;
begin
    for v_queue in
        with waits as materialized (
            select t.ctid as row_id, row_number() over (order by t.id) as number, t.status, t.blocked_on, t.order_at,
                   t.created_at, t.concurrency_key, start_at,
                   case when (select true from dependencies d where d.todo_id = t.id and not d.is_met limit 1)
                        then 'todos'
                        when start_at is not null then 'time'
                        when t.concurrency_key is null or t.queue = 'quarantine'
                             or key_holder(t.endpoint_id, t.concurrency_key) = t.id then 'nothing'
                        when try_lock_key(t.endpoint_id, t.concurrency_key) then 'key'
                        else 'time' end as waits_for
            from todos t, lateral (select case when t.due_at > v_now and not p_restart then t.due_at end) s (start_at)
            where t.id = any (p_ids)
        ), chosen as (
            select w.row_id, w.number, w.waits_for, w.start_at,
                   case when w.concurrency_key is null then w.created_at
                        when w.start_at is not null then w.start_at  -- it will ask for its key then
                        when w.waits_for = 'nothing' or w.blocked_on = 'key' then w.order_at  -- it keeps its place
                        when w.status = 'scheduled' then least(w.order_at, v_now)  -- it asked at its start time
                        else key_position(p_endpoint.id, w.concurrency_key, v_now) + (w.number - 1) * interval '1 us'
                   end as order_at
            from waits w
        ), changed as (
            update todos t
            set status = case c.waits_for when 'nothing' then 'pending' when 'time' then 'scheduled'
                                          else 'blocked' end::todo_status,
                blocked_on = case when c.waits_for in ('todos', 'key') then c.waits_for end,
                due_at = coalesce(c.start_at, case c.waits_for when 'time' then v_now end),
                order_at = c.order_at,
                queued_at = case c.waits_for when 'nothing'
                                 then queue_position(v_hints, t.queue, t.priority, c.order_at, c.number) end,
                pending_since = case c.waits_for when 'nothing' then v_now else t.pending_since end,
                attempt = case when p_restart then 0 else t.attempt end,
                releases = case when p_restart then 0 else t.releases end,
                cancel_requested = false, cancel_reason = null, asked_at = null, finished_at = null, claimed_at = null,
                owner = null, lease_token = null, progress = null, result = null
            from chosen c where t.ctid = c.row_id
            returning t.queue, t.id, t.status, t.blocked_on, t.concurrency_key)
        select queue as name, array_agg(id) filter (where status = 'pending') as ids,
               coalesce(array_agg(distinct concurrency_key) filter (where blocked_on = 'key'), '{}') as keys
        from changed group by queue
    loop
        perform notify_ready(p_endpoint, v_queue.name, v_queue.ids, p_reason);
        foreach v_key in array v_queue.keys loop
            perform pass_key(p_endpoint, v_key, p_reason);
        end loop;
    end loop;
end $$;


-- Moves a locked todo to another queue. It keeps its status.
create or replace function switchboard_private.move_todo(
    p_endpoint endpoints, p_todo todos, p_queue text, p_reason text)
returns void
language plpgsql
as $$
begin
    perform check_active(p_endpoint), check_queue(p_endpoint, p_queue);
    if p_todo.status in ('claimed', 'done') then
        perform raise_error('conflict', 'a claimed or done todo cannot be moved');
    end if;
    update todos t set queue = p_queue where t.id = p_todo.id;
    if p_todo.status = 'pending' then
        perform make_ready(p_endpoint, array[p_todo.id], p_reason);
    end if;
end $$;
