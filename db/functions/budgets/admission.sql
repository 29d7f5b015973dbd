-- How a budget limits claims (SPEC-0030).
--
-- A claim locks the queue's row in admission_locks, reads what is left, takes at most that many todos and charges for
-- them. The lock is held until the claim commits, so the next claim sees the charge. Nothing is ever refunded.

create or replace function switchboard.admission_status(p_endpoint text, p_queue text default null)
returns setof switchboard.admission
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint);
begin
    if p_queue <> '' and v_endpoint.id is not null then
        perform check_queue(v_endpoint, p_queue);
    end if;
    return query
    select b.* from unnest(v_endpoint.queues) q, read_budget(v_endpoint.id, q) b
    where case when p_queue <> '' then q = p_queue else q = any (v_endpoint.limited_queues) end;
end $$;

comment on function switchboard.admission_status is
'Returns the budget of one queue and what is left of it. Without p_queue: all queues that have a budget or are paused.
status: open, paused, window_exhausted, in_flight_full, or admission_unavailable (its time zone no longer exists).
claims_allowed: how many todos may be claimed now; null means no limit. next_eligible_at: when claims are possible
again; if exact is false, it is an estimate. Errors: invalid_argument, forbidden (queue). SPEC-0030.';


create or replace function switchboard.admit_claim(p_endpoint text, p_queue text) returns switchboard.admission
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'claim');
begin
    perform check_active(v_endpoint), check_queue(v_endpoint, p_queue), check_read_committed();
    perform admit_one(v_endpoint.id, p_queue);
    return read_budget(v_endpoint.id, p_queue);
end $$;

comment on function switchboard.admit_claim is
'Charges a queue''s budget for one claim without claiming a todo, and returns what is left. Use it for outside work that
shares the budget; claim and claim_next charge by themselves.
Errors: invalid_argument, forbidden, not_found, conflict, deferred, unavailable (the budget is locked). SPEC-0030.';


-- Counting in_flight reads all claimed todos of the endpoint. p_limits_only skips it unless it has a limit.
create or replace function switchboard_private.read_budget(
    p_endpoint_id uuid, p_queue text, p_limits_only boolean default false)
returns switchboard.admission
language plpgsql
as $$
declare
    v_now          timestamptz := switchboard_private.now();
    v_row          admission_policies;
    v_budget       switchboard.admission;
    v_first_expiry timestamptz;
begin
    select * into v_row from admission_policies p where p.endpoint_id = p_endpoint_id and p.queue = p_queue;
    v_budget.queue                 := p_queue;
    v_budget.policy                := v_row.policy;
    v_budget.max_in_flight         := v_row.policy->>'max_in_flight';
    v_budget.max_claims_per_window := v_row.policy->>'max_claims_per_window';

    if v_budget.max_in_flight > 0 or not p_limits_only then
        select count(*), min(c.due_at) into v_budget.in_flight, v_first_expiry
        from claimed_todos(p_endpoint_id) c where c.queue = p_queue;
    end if;

    if v_budget.max_claims_per_window is not null then
        select * into v_budget.window_started_at, v_budget.window_resets_at, v_budget.used
        from read_window(p_endpoint_id, p_queue, v_row.policy->'window', v_now);
        v_budget.remaining := greatest(v_budget.max_claims_per_window - v_budget.used, 0);
    end if;

    if v_row.paused_until > v_now or 0 in (v_budget.max_in_flight, v_budget.max_claims_per_window) then
        v_budget.status := 'paused';
        if v_row.paused_until > v_now then
            v_budget.pause_reason     := v_row.pause_reason;
            v_budget.next_eligible_at := nullif(v_row.paused_until, 'infinity');
        end if;
        v_budget.exact := v_budget.next_eligible_at is not null
                          and (least(v_budget.remaining, v_budget.max_in_flight) > 0) is not false;
    elsif v_budget.remaining = 0 then
        v_budget.exact            := v_budget.window_resets_at is not null;
        v_budget.status           := case when v_budget.exact then 'window_exhausted' else 'admission_unavailable' end;
        v_budget.next_eligible_at := v_budget.window_resets_at;
    elsif v_budget.in_flight >= v_budget.max_in_flight then
        v_budget.exact            := false;
        v_budget.status           := 'in_flight_full';
        v_budget.next_eligible_at := v_first_expiry;
    else
        v_budget.status := 'open';
    end if;
    v_budget.claims_allowed := case when v_budget.status <> 'open' then 0
                                    else least(v_budget.remaining, v_budget.max_in_flight - v_budget.in_flight) end;
    return v_budget;
end $$;


-- Returns nulls if the window's time zone has been removed from the system. Nothing is admitted then.
create or replace function switchboard_private.read_window(
    p_endpoint_id uuid, p_queue text, p_window jsonb, p_now timestamptz,
    out started_at timestamptz, out resets_at timestamptz, out used integer)
language plpgsql
as $$
begin
    select * into started_at, resets_at from switchboard.admission_window(
        p_window->>'period', p_window->>'tz', p_window->>'start', p_window->>'weekday', p_now);
    used := coalesce((select w.used from admission_windows w
                      where w.endpoint_id = p_endpoint_id and w.queue = p_queue and w.window_start = started_at), 0);
exception when sqlstate 'SB400' then
    return;
end $$;


create or replace function switchboard_private.has_room(p_endpoint endpoints, p_queue text) returns boolean
language sql
as $$
    select case when p_queue = any (p_endpoint.limited_queues)
                then (read_budget(p_endpoint.id, p_queue, p_limits_only => true)).status = 'open' else true end
$$;


-- Locks a budget that has room and returns what is left. If another transaction still holds the lock at p_deadline
-- (null: do not wait), the status is "busy".
create or replace function switchboard_private.lock_budget(p_endpoint_id uuid, p_queue text, p_deadline timestamptz)
returns switchboard.admission
language plpgsql
set lock_timeout = '100ms'  -- it applies to each wait separately, so the loop enforces the total
as $$
declare
    v_budget switchboard.admission := read_budget(p_endpoint_id, p_queue, p_limits_only => true);
begin
    if v_budget.status <> 'open' or v_budget.policy is null then
        return v_budget;
    end if;

    perform from admission_locks l where l.endpoint_id = p_endpoint_id and l.queue = p_queue for update skip locked;
    while not found and clock_timestamp() < p_deadline loop
        begin
            perform from admission_locks l where l.endpoint_id = p_endpoint_id and l.queue = p_queue for update;
        exception when lock_not_available then
            continue;
        end;
    end loop;
    if found then
        return read_budget(p_endpoint_id, p_queue, p_limits_only => true);  -- again, now under the lock
    end if;
    v_budget.status         := 'busy';
    v_budget.claims_allowed := 0;
    return v_budget;
end $$;


-- Together with the last lock_timeout, a claim waits for one second at most.
create or replace function switchboard_private.budget_lock_deadline() returns timestamptz
language sql
as $$ select clock_timestamp() + interval '0.8 seconds' $$;


-- p_budget is what lock_budget returned.
create or replace function switchboard_private.charge_budget(
    p_endpoint_id uuid, p_budget switchboard.admission, p_claims integer)
returns void
language plpgsql
as $$
begin
    if p_budget.window_started_at is not null then
        insert into admission_windows as w (endpoint_id, queue, window_start, used)
        values (p_endpoint_id, p_budget.queue, p_budget.window_started_at, p_claims)
        on conflict (endpoint_id, queue, window_start) do update set used = w.used + p_claims;
    end if;
    if p_claims = p_budget.claims_allowed then
        insert into deferred_queues (endpoint_id, queue) values (p_endpoint_id, p_budget.queue);
    end if;
    perform record_activity(p_endpoint_id, p_budget.queue, 'charged', p_claims);
end $$;


-- Charges one claim, or raises an error that says why it is not allowed.
create or replace function switchboard_private.admit_one(p_endpoint_id uuid, p_queue text) returns void
language plpgsql
as $$
declare
    v_budget switchboard.admission := lock_budget(p_endpoint_id, p_queue, budget_lock_deadline());
begin
    if v_budget.status = 'busy' then
        perform raise_error('unavailable', 'another transaction is claiming from this queue; try again');
    elsif v_budget.status <> 'open' then
        perform raise_error('deferred', 'the queue is paused or over its budget; try again at next_eligible_at',
                            deferral_json(v_budget));
    elsif v_budget.policy is not null then
        perform charge_budget(p_endpoint_id, v_budget, 1);
    end if;
end $$;


-- Why a queue's todos are deferred, and until when.
create or replace function switchboard_private.deferral_json(p_budget switchboard.admission) returns jsonb
language sql stable
as $$
    select jsonb_build_object('queue', p_budget.queue, 'reason', p_budget.status,
                              'next_eligible_at', p_budget.next_eligible_at, 'exact', p_budget.exact)
        || jsonb_strip_nulls(jsonb_build_object('pause_reason', p_budget.pause_reason))
$$;
