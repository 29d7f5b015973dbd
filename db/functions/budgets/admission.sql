-- How a budget limits claims (SPEC-0030).
--
-- A claim locks the queue's row in budget_locks, reads what is left, takes at most that many todos and charges for
-- them. The lock is held until the claim commits, so the next claim sees the charge. Nothing is ever refunded.
--
-- The count is in admission_windows and not in the locked row, because an update of that row wakes all waiting claims.

create or replace function switchboard.admission_status(p_endpoint text, p_queue text default null)
returns setof switchboard.admission
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'admission_status');
begin
    if p_queue <> '' and v_endpoint.id is not null then
        perform check_queue(v_endpoint, p_queue);
    end if;
    return query
    select b.* from unnest(v_endpoint.queues) q, read_budget(v_endpoint.id, q) b
    where case when p_queue <> '' then q = p_queue else q in (select * from limited_queues(v_endpoint)) end;
end $$;

comment on function switchboard.admission_status is
'Returns the budget of one queue and what is left of it. Without p_queue: all queues that have a budget or are paused.
status: open, paused, window_exhausted, in_flight_full, or admission_unavailable (its time zone no longer exists).
claims_allowed: how many todos may be claimed now; null means no limit. next_eligible_at: when claims are possible
again; if exact is false, it is an estimate. Errors: invalid_argument, forbidden (queue). SPEC-0030.';


create or replace function switchboard.admit_claim(p_endpoint text, p_queue text) returns switchboard.admission
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'claim');
begin
    perform check_active(v_endpoint), check_queue(v_endpoint, p_queue), check_read_committed();
    perform admit_one(v_endpoint, p_queue);
    perform record_activity(v_endpoint.id, p_queue, 'charged') from queues q
    where q.endpoint_id = v_endpoint.id and q.name = p_queue and policy_json(q) is not null;
    return read_budget(v_endpoint.id, p_queue);
end $$;

comment on function switchboard.admit_claim is
'Charges a queue''s budget for one claim without claiming a todo, and returns what is left. Use it for outside work that
shares the budget; claim and claim_next charge by themselves.
Errors: invalid_argument, forbidden, not_found, conflict, deferred, unavailable (the budget is locked). SPEC-0030.';


-- Counting in_flight reads all claimed todos of the queue. p_limits_only skips it unless it has a limit.
create or replace function switchboard_private.read_budget(
    p_endpoint_id uuid, p_queue text, p_limits_only boolean default false)
returns switchboard.admission
language plpgsql
as $$
begin
    return (select compute_budget(q, l, p_limits_only)
            from queues q join budget_locks l on l.endpoint_id = q.endpoint_id and l.queue = q.name
            where q.endpoint_id = p_endpoint_id and q.name = p_queue);
end $$;


create or replace function switchboard_private.compute_budget(
    p_queue queues, p_lock budget_locks, p_limits_only boolean)
returns switchboard.admission
language plpgsql
as $$
declare
    v_now          timestamptz := switchboard_private.now();
    v_budget       switchboard.admission;
    v_first_expiry timestamptz;
begin
    v_budget.queue                 := p_queue.name;
    v_budget.policy                := policy_json(p_queue);
    v_budget.max_in_flight         := p_queue.max_in_flight;
    v_budget.max_claims_per_window := p_queue.max_claims_per_window;

    if p_queue.max_in_flight > 0 or not p_limits_only then
        select count(*), min(c.due_at) into v_budget.in_flight, v_first_expiry
        from claimed_todos(p_queue.endpoint_id, p_queue.name) c;
    end if;

    if p_queue.budget_window is not null then
        if (p_lock.budget_window = p_queue.budget_window
            and p_lock.window_start <= v_now and v_now < p_lock.window_end) is not true then
            select * into p_lock.window_start, p_lock.window_end from window_bounds(p_queue.budget_window, v_now);
        end if;
        select w.used into v_budget.used from admission_windows w
        where w.endpoint_id = p_queue.endpoint_id and w.queue = p_queue.name and w.window_start = p_lock.window_start;
        v_budget.used              := coalesce(v_budget.used, 0);
        v_budget.remaining         := greatest(p_queue.max_claims_per_window - v_budget.used, 0);
        v_budget.window_started_at := p_lock.window_start;
        v_budget.window_resets_at  := p_lock.window_end;
    end if;

    v_budget.claims_allowed := 0;
    if p_queue.paused_until > v_now or 0 in (p_queue.max_in_flight, p_queue.max_claims_per_window) then
        v_budget.status := 'paused';
        if p_queue.paused_until > v_now then
            v_budget.pause_reason     := p_queue.pause_reason;
            v_budget.next_eligible_at := nullif(p_queue.paused_until, 'infinity');
        end if;
        v_budget.exact := v_budget.next_eligible_at is not null
                          and (least(v_budget.remaining, v_budget.max_in_flight) > 0) is not false;
    elsif p_queue.budget_window is not null and p_lock.window_end is null then
        v_budget.exact     := false;
        v_budget.status    := 'admission_unavailable';
        v_budget.remaining := 0;
    elsif v_budget.remaining = 0 then
        v_budget.exact            := true;
        v_budget.status           := 'window_exhausted';
        v_budget.next_eligible_at := v_budget.window_resets_at;
    elsif v_budget.in_flight >= p_queue.max_in_flight then
        v_budget.exact            := false;
        v_budget.status           := 'in_flight_full';
        v_budget.next_eligible_at := v_first_expiry;
    else
        v_budget.status         := 'open';
        v_budget.claims_allowed := least(v_budget.remaining, p_queue.max_in_flight - v_budget.in_flight);
    end if;
    return v_budget;
end $$;


create or replace function switchboard_private.policy_json(p_queue queues) returns jsonb
language sql stable
as $$
    select nullif(jsonb_strip_nulls(jsonb_build_object('max_in_flight', p_queue.max_in_flight,
        'max_claims_per_window', p_queue.max_claims_per_window, 'window', p_queue.budget_window)), '{}')
$$;


-- The granted queues that have a budget or a pause.
create or replace function switchboard_private.limited_queues(p_endpoint endpoints) returns setof text
language sql stable
as $$
    select q.name from queues q
    where q.endpoint_id = p_endpoint.id and q.name = any (p_endpoint.queues)
      and (policy_json(q) is not null or q.paused_until > switchboard_private.now())
$$;


-- Returns no row if the window's time zone has been removed from the system.
create or replace function switchboard_private.window_bounds(p_window jsonb, p_now timestamptz)
returns table (window_start timestamptz, window_end timestamptz)
language plpgsql
as $$
begin
    return query select * from switchboard.admission_window(
        p_window->>'period', p_window->>'tz', p_window->>'start', p_window->>'weekday', p_now);
exception when sqlstate 'SB400' then
    return;
end $$;


-- Locks a budget that has room and returns what is left. If another transaction still holds the lock at p_deadline
-- (null: do not wait), the status is "busy".
create or replace function switchboard_private.lock_budget(p_endpoint endpoints, p_queue text, p_deadline timestamptz)
returns switchboard.admission
language plpgsql
set lock_timeout = '100ms'  -- it applies to each wait separately, so the loop enforces the total
as $$
declare
    v_queue  queues;
    v_lock   budget_locks;
    v_budget switchboard.admission;
begin
    select * into v_queue from queues q where q.endpoint_id = p_endpoint.id and q.name = p_queue;
    select * into v_lock from budget_locks l where l.endpoint_id = p_endpoint.id and l.queue = p_queue;
    v_budget := compute_budget(v_queue, v_lock, p_limits_only => true);
    if v_budget.status = 'in_flight_full' and v_budget.next_eligible_at <= switchboard_private.now() then
        -- Expired leases count as in flight until they are ended.
        perform requeue_todos(p_endpoint, lock_due_todos(p_endpoint.id, array[p_queue], '{claimed}',
                                                         v_budget.in_flight - v_budget.max_in_flight + 1));
        v_budget := compute_budget(v_queue, v_lock, p_limits_only => true);
    end if;
    if v_budget.status <> 'open' or v_budget.policy is null then
        return v_budget;
    end if;

    perform from budget_locks l where l.endpoint_id = p_endpoint.id and l.queue = p_queue for update skip locked;
    while not found and clock_timestamp() < p_deadline loop
        begin
            perform from budget_locks l where l.endpoint_id = p_endpoint.id and l.queue = p_queue for update;
        exception when lock_not_available then
            continue;
        end;
    end loop;
    if not found then
        v_budget.status         := 'busy';
        v_budget.claims_allowed := 0;
        return v_budget;
    end if;

    select * into v_queue from queues q where q.endpoint_id = p_endpoint.id and q.name = p_queue;  -- after the wait
    v_budget := compute_budget(v_queue, v_lock, p_limits_only => true);
    if v_lock.window_end is distinct from v_budget.window_resets_at
       or v_lock.budget_window <> v_queue.budget_window then
        update budget_locks l
        set budget_window = v_queue.budget_window, window_start = v_budget.window_started_at,
            window_end = v_budget.window_resets_at
        where l.endpoint_id = p_endpoint.id and l.queue = p_queue;
    end if;
    return v_budget;
end $$;


-- With its two tries and their last lock_timeout, a claim waits for one second at most.
create or replace function switchboard_private.budget_lock_deadline() returns timestamptz
language sql
as $$ select clock_timestamp() + interval '0.4 seconds' $$;


-- p_budget is what lock_budget returned.
create or replace function switchboard_private.charge_budget(
    p_endpoint_id uuid, p_budget switchboard.admission, p_claims integer)
returns void
language plpgsql
as $$
begin
    if p_budget.used > 0 then
        update admission_windows w set used = w.used + p_claims, used_up = w.used_up or p_claims = p_budget.remaining
        where w.endpoint_id = p_endpoint_id and w.queue = p_budget.queue
          and w.window_start = p_budget.window_started_at;
    elsif p_budget.used = 0 then
        insert into admission_windows (endpoint_id, queue, window_start, used, used_up)
        values (p_endpoint_id, p_budget.queue, p_budget.window_started_at, p_claims, p_claims = p_budget.remaining);
    end if;
    if p_claims = p_budget.claims_allowed then
        perform defer_queue(p_endpoint_id, p_budget.queue);
    end if;
end $$;


-- Charges one claim, or raises an error that says why it is not allowed.
create or replace function switchboard_private.admit_one(p_endpoint endpoints, p_queue text) returns void
language plpgsql
as $$
declare
    v_budget switchboard.admission := lock_budget(p_endpoint, p_queue, budget_lock_deadline());
begin
    if v_budget.status = 'busy' then
        perform raise_error('unavailable', 'another transaction is claiming from this queue; try again');
    elsif v_budget.status <> 'open' then
        perform raise_error('deferred', 'the queue is paused or over its budget; try again at next_eligible_at',
                            deferral_json(v_budget));
    end if;
    perform charge_budget(p_endpoint.id, v_budget, 1);
end $$;


-- Why a queue's todos are deferred, and until when.
create or replace function switchboard_private.deferral_json(p_budget switchboard.admission) returns jsonb
language sql stable
as $$
    select jsonb_build_object('queue', p_budget.queue, 'reason', p_budget.status,
                              'next_eligible_at', p_budget.next_eligible_at, 'exact', p_budget.exact)
        || jsonb_strip_nulls(jsonb_build_object('pause_reason', p_budget.pause_reason))
$$;
