-- Claiming (SPEC-0003, "Atomic Claim").
--
-- A claim has two steps: lock pending todos with SKIP LOCKED, then start an attempt on each. A budget only lowers the
-- number that is locked. Expired leases and due retries become pending first, through release_due.
-- Locked rows are passed around by ctid, which cannot change while they are locked and leaves the planner no choice.

create or replace function switchboard.claim_next(
    p_endpoint          text,
    p_owner             text,
    p_queues            text[] default null,
    p_lease_ttl_seconds integer default null,
    p_limit             integer default 1)
returns setof switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'claim_next', p_owner);
    v_lease    interval  := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_rows     tid[];
    v_now      timestamptz;
begin
    if p_limit < 1 then
        perform raise_invalid('limit', 'must be at least 1');
    end if;
    v_rows := lock_next(v_endpoint, p_owner, p_queues, least(coalesce(p_limit, 1), 1000));
    v_now  := switchboard_private.now();  -- after any wait for a budget
    if cardinality(v_rows) = 1 then
        return next start_attempt(v_rows[1], p_owner, v_now, v_lease);
    elsif cardinality(v_rows) > 1 then
        -- The same as start_attempt, for many rows in one statement.
        return query
        update todos t
        set status = 'claimed', owner = p_owner, claimed_at = v_now, due_at = v_now + v_lease,
            lease_token = new_lease_token(t.claims), attempt = t.attempt + 1, claims = t.claims + 1
        from unnest(v_rows) r
        where t.ctid = r
        returning (as_todo(t, t.lease_token)).*;
    end if;
end $$;

comment on function switchboard.claim_next is
'Claims up to p_limit todos (at most 1,000), oldest first. Returns no row if there is nothing to claim.
p_owner: the worker''s name, up to 200 characters. p_queues: null or empty means all queues of the endpoint; the claim
starts with the queue that has the oldest todo, and skips queues that are paused or over budget (see admission_status).
p_lease_ttl_seconds: at least 1, cut to 86400; the default is the endpoint''s. Requires READ COMMITTED.
Errors: invalid_argument, forbidden (queue). SPEC-0003, SPEC-0030.';


create or replace function switchboard.claim(
    p_endpoint text, p_id uuid, p_owner text, p_lease_ttl_seconds integer default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints        := find_endpoint(p_endpoint, 'claim', p_owner);
    v_lease    interval         := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_todo     switchboard.todo := read_todo(v_endpoint.id, v_endpoint.queues, p_id);
    v_now      timestamptz      := switchboard_private.now();
    v_row      tid;
begin
    perform check_active(v_endpoint), check_read_committed();
    if v_todo.assignee <> split_part(p_owner, '/', 1) then
        perform raise_error('conflict', 'the todo is assigned to somebody else; claim another one');
    end if;

    -- IS TRUE keeps the planner on the primary key and off the partial indexes.
    perform move_due_rows(v_endpoint, array(
        select t.ctid from todos t where t.endpoint_id = v_endpoint.id and t.id = p_id and (t.due_at <= v_now) is true
        for no key update skip locked));
    select t.ctid into v_row from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and (t.status = 'pending') is true
    for no key update skip locked;
    if not found then
        perform raise_error('conflict', 'the todo cannot be claimed now; claim another one',
                            jsonb_build_object('state', v_todo.state));
    end if;

    if v_todo.queue = any (v_endpoint.limited_queues) then
        perform release_due(v_endpoint, '{claimed}', 1, array[v_todo.queue]);  -- an expired lease counts as in flight
        perform admit_one(v_endpoint.id, v_todo.queue);
    end if;
    return start_attempt(v_row, p_owner, switchboard_private.now(), v_lease);
end $$;

comment on function switchboard.claim is
'Claims one todo by its id and returns it. p_owner and p_lease_ttl_seconds are as in claim_next.
Errors: invalid_argument, not_found, conflict (not pending, or assigned to somebody else), deferred (paused or over
budget; DETAIL has the reason and next_eligible_at), unavailable (the budget is locked). SPEC-0003, SPEC-0030.';


create or replace function switchboard_private.start_attempt(
    p_row tid, p_owner text, p_now timestamptz, p_lease interval)
returns switchboard.todo
language plpgsql
as $$
declare
    v_todo switchboard.todo;
begin
    update todos t
    set status = 'claimed', owner = p_owner, claimed_at = p_now, due_at = p_now + p_lease,
        lease_token = new_lease_token(t.claims), attempt = t.attempt + 1, claims = t.claims + 1
    where t.ctid = p_row
    returning (as_todo(t, t.lease_token)).* into v_todo;
    return v_todo;
end $$;


-- Locks the todos that claim_next will take, and charges their budgets.
create or replace function switchboard_private.lock_next(
    p_endpoint endpoints, p_owner text, p_queues text[], p_limit integer)
returns tid[]
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_queues   text[]      := coalesce(nullif(p_queues, '{}'), p_endpoint.queues);
    v_assignee text        := split_part(p_owner, '/', 1);
    v_hints    scan_hints  := newest_hints(p_endpoint.id);
    v_rows     tid[];
begin
    if current_setting('transaction_isolation') <> 'read committed' then
        perform check_read_committed();
    elsif (p_endpoint.active_until > v_now) is not true then
        return '{}';
    elsif not v_queues <@ p_endpoint.queues then
        perform check_queue(p_endpoint, q) from unnest(v_queues) q;
    end if;

    -- On a busy endpoint, the hints usually show that nothing was due a moment ago.
    if v_hints.due_from < v_now - interval '0.5 seconds' then
        perform release_due(p_endpoint, '{claimed,retrying,scheduled}', p_limit, v_queues, v_hints.due_from);
    end if;

    -- Fast path: one queue, no budget, and no todo can be assigned to this worker.
    if cardinality(v_queues) = 1 and not v_queues && p_endpoint.limited_queues
       and v_assignee <> all (p_endpoint.assignees) then
        v_rows := lock_pending(p_endpoint.id, v_queues[1], v_hints, p_limit);
    else
        v_rows := lock_from_queues(p_endpoint, v_queues, v_assignee, v_hints, p_limit, p_wait => false);
    end if;

    if cardinality(v_rows) = 0 then
        v_hints := earlier_hints(p_endpoint.id, v_hints.set_at);
        v_rows  := look_again(p_endpoint, v_queues, v_assignee, v_hints, p_limit);
    end if;

    if random() * 128 < cardinality(v_rows) then  -- about once per 128 todos
        perform advance_hints(p_endpoint, v_hints);
    end if;
    return v_rows;
end $$;


-- Before a claim answers "nothing", it looks for todos that were committed late or have just become due, and waits for
-- a locked budget. This can take several rounds, because a due todo may become a dead letter or be over budget.
create or replace function switchboard_private.look_again(
    p_endpoint endpoints, p_queues text[], p_assignee text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
as $$
declare
    v_max_rounds constant integer := 20;
    v_moved      integer;
    v_rows       tid[];
begin
    for v_round in 1..v_max_rounds loop
        v_moved := release_due(p_endpoint, '{claimed,retrying,scheduled}', p_limit, p_queues, p_hints.due_from);
        v_rows  := lock_from_queues(p_endpoint, p_queues, p_assignee, p_hints, p_limit, p_wait => v_moved = 0);
        exit when cardinality(v_rows) > 0 or v_moved = 0;
    end loop;
    return v_rows;
end $$;


-- Goes through the queues that have pending todos, the one with the oldest todo first. If another claim has locked a
-- queue's budget, the queue is skipped. With p_wait, the claim waits for such a lock instead, but only once.
create or replace function switchboard_private.lock_from_queues(
    p_endpoint endpoints, p_queues text[], p_assignee text, p_hints scan_hints, p_limit integer, p_wait boolean)
returns tid[]
language plpgsql
as $$
declare
    v_deadline timestamptz := case when p_wait then budget_lock_deadline() end;
    v_rows     tid[]       := '{}';
    v_locked   tid[];
    v_wanted   integer;
    v_budget   switchboard.admission;
    v_queue    record;
begin
    for v_queue in select * from queues_by_oldest(p_endpoint.id, p_queues, p_assignee, p_hints) loop
        v_budget := null;
        if v_queue.name = any (p_endpoint.limited_queues) then
            v_budget := lock_budget(p_endpoint.id, v_queue.name, v_deadline);
            if p_wait and v_budget.claims_allowed = 0 then
                perform record_activity(p_endpoint.id, v_queue.name, 'refused:' || v_budget.status);
            end if;
            continue when v_budget.claims_allowed = 0;
        end if;

        v_wanted := least(p_limit - cardinality(v_rows), v_budget.claims_allowed);
        if v_queue.has_assigned then
            v_locked := lock_pending_or_assigned(p_endpoint.id, v_queue.name, p_assignee, p_hints, v_wanted);
        else
            v_locked := lock_pending(p_endpoint.id, v_queue.name, p_hints, v_wanted);
        end if;
        if v_budget.claims_allowed > 0 and cardinality(v_locked) > 0 then
            perform charge_budget(p_endpoint.id, v_budget, cardinality(v_locked));
        end if;

        v_rows := v_rows || v_locked;
        exit when cardinality(v_rows) = p_limit;
    end loop;
    return v_rows;
end $$;


create or replace function switchboard_private.queues_by_oldest(
    p_endpoint_id uuid, p_queues text[], p_assignee text, p_hints scan_hints)
returns table (name text, has_assigned boolean)
language sql stable
as $$
    select q.name, assigned.created_at is not null
    from (select distinct unnest(p_queues)) q (name)
    left join lateral (select t.created_at
                       from pending_todos(p_endpoint_id, q.name, '', pending_from(p_hints, q.name)) t
                       limit 1) unassigned on true
    left join lateral (select t.created_at from pending_todos(p_endpoint_id, q.name, p_assignee) t
                       -- Evaluated once. If the worker has no assigned todos, it saves a lookup per queue.
                       where (select a.queue from todos a
                              where a.endpoint_id = p_endpoint_id and a.assignee = p_assignee and a.status = 'pending'
                              order by a.queue, a.queued_at limit 1) is not null
                       limit 1) assigned on true
    where least(unassigned.created_at, assigned.created_at) is not null
    order by least(unassigned.created_at, assigned.created_at)
$$;


create or replace function switchboard_private.lock_pending(
    p_endpoint_id uuid, p_queue text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
as $$
begin
    return array(
        select t.ctid from todos t
        where t.endpoint_id = p_endpoint_id and t.queue = p_queue and t.assignee = '' and t.status = 'pending'
          and t.queued_at >= pending_from(p_hints, p_queue)
        order by t.queued_at limit p_limit
        for no key update skip locked);
end $$;


-- Merges the worker's assigned todos with the unassigned ones, and locks only those that it returns.
create or replace function switchboard_private.lock_pending_or_assigned(
    p_endpoint_id uuid, p_queue text, p_assignee text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
set enable_sort = off  -- a plan made for a short queue would sort the whole queue
as $$
begin
    return array(
        select locked.ctid
        from (select p.row_id, p.queued_at from pending_todos(p_endpoint_id, p_queue, p_assignee) p
              union all
              select p.row_id, p.queued_at
              from pending_todos(p_endpoint_id, p_queue, '', pending_from(p_hints, p_queue)) p
              order by queued_at limit p_limit + 5000) candidate,  -- with room for rows that others have locked
        lateral (select t.ctid from todos t where t.ctid = candidate.row_id and (t.status = 'pending') is true
                 for no key update skip locked) locked
        limit p_limit);
end $$;


-- Checks the owner and the lease of a claim or heartbeat, and returns the length of the lease.
create or replace function switchboard_private.checked_lease(p_endpoint endpoints, p_owner text, p_seconds integer)
returns interval
language plpgsql
as $$
begin
    if (split_part(p_owner, '/', 1) <> '' and length(p_owner) <= 200) is not true then
        perform raise_invalid('owner', 'must be 1 to 200 characters long and must not start with a slash');
    elsif p_seconds < 1 then
        perform raise_invalid('lease_ttl_seconds', 'must be at least 1');
    end if;
    return least(coalesce(p_seconds, p_endpoint.lease_seconds), 86400) * interval '1 second';
end $$;


-- At a higher isolation level, a claim could miss a new budget or other claims, and so exceed the budget.
create or replace function switchboard_private.check_read_committed() returns void
language plpgsql
as $$
begin
    if current_setting('transaction_isolation') <> 'read committed' then
        perform raise_error('invalid_argument', 'claims require the isolation level READ COMMITTED');
    end if;
end $$;


-- A lease token tells attempts apart; it does not authenticate, so the fast random() is enough. Adding the number of
-- claims keeps a todo's tokens different even if the caller uses setseed().
create or replace function switchboard_private.new_lease_token(p_claims integer) returns text
language sql
as $$ select to_hex((random() * 2 ^ 62)::bigint + p_claims) $$;
