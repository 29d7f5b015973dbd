-- Claiming (SPEC-0003, "Atomic Claim").
--
-- Only pending todos are claimed: expired leases, retries and scheduled todos are requeued first. Todos are locked with
-- SKIP LOCKED, so workers do not wait for each other. Locked rows are addressed by ctid, which saves a lookup.

create or replace function switchboard.claim_next(
    p_endpoint          text,
    p_owner             text,
    p_queues            text[] default null,
    p_lease_ttl_seconds integer default null,
    p_limit             integer default 1)
returns setof switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set plan_cache_mode = force_generic_plan
set enable_seqscan = off set enable_sort = off set jit = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'claim_next', p_owner);
    v_lease    interval    := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_queues   text[]      := coalesce(nullif(p_queues, '{}'), v_endpoint.queues);
    v_hints    scan_hints  := newest_hints(v_endpoint.id);
    v_rows     tid[];
    v_now      timestamptz;
begin
    if p_limit < 1 then
        perform raise_invalid('limit', 'must be at least 1');
    elsif cardinality(v_queues) > 32 then
        perform raise_invalid('queues', 'must have at most 32 names');
    elsif current_setting('transaction_isolation') <> 'read committed' then
        perform check_read_committed();
    elsif (v_endpoint.active_until > switchboard_private.now()) is not true then
        return;
    elsif not v_queues <@ v_endpoint.queues then
        perform check_queue(v_endpoint, q) from unnest(v_queues) q;
    end if;

    v_rows := lock_next(v_endpoint, v_queues, p_owner, p_limit, v_hints, p_last_try => false);
    if v_rows is null then
        v_hints := earlier_hints(v_endpoint.id, v_hints.set_at);
        v_rows  := lock_next(v_endpoint, v_queues, p_owner, p_limit, v_hints, p_last_try => true);
    end if;

    v_now := switchboard_private.now();  -- after any wait for a budget
    return query
    update todos t
    set status = 'claimed', queued_at = null, owner = p_owner, claimed_at = v_now, due_at = v_now + v_lease,
        lease_token = new_lease_token(t.claims), attempt = t.attempt + 1, claims = t.claims + 1
    from (select unnest(v_rows)) locked (row_id) where t.ctid = locked.row_id
    returning (as_todo(t, t.lease_token)).*;

    if found and random() * 512 < 7 + cardinality(v_rows) then  -- once in 64 single claims, or in five batches of 100
        perform advance_hints(v_endpoint, v_hints);
    end if;
end $$;

comment on function switchboard.claim_next is
'Claims up to p_limit todos (at most 1,000): the highest priority first, and the oldest within it. Returns no row if
there is nothing to claim.
p_owner: the worker''s name, up to 200 characters. p_queues: null or empty means all queues of the endpoint; the claim
starts with the queue that has the first todo, and skips queues that are paused or over budget (see admission_status).
p_lease_ttl_seconds: at least 1, cut to 86400; the default is the endpoint''s. Requires READ COMMITTED.
Errors: invalid_argument, forbidden (queue). SPEC-0003, SPEC-0030.';


create or replace function switchboard.claim(
    p_endpoint text, p_id uuid, p_owner text, p_lease_ttl_seconds integer default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints        := find_endpoint(p_endpoint, 'claim', p_owner);
    v_lease    interval         := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_todo     switchboard.todo := read_todo(v_endpoint.id, v_endpoint.queues, p_id);
    v_now      timestamptz      := switchboard_private.now();
    v_row      todos;
begin
    perform check_active(v_endpoint), check_read_committed();
    if v_todo.assignee <> split_part(p_owner, '/', 1) then
        perform raise_error('conflict', 'the todo is assigned to somebody else; claim another one');
    end if;

    select * into v_row from todos t
    where t.id = p_id and t.blocked_on is null
      and case when t.due_at <= v_now then try_lock_for_requeue(t) else true end
    for no key update skip locked;
    if v_row.due_at <= v_now then
        perform requeue_todos(v_endpoint, array[p_id]);
        select * into v_row from todos t where t.id = p_id;
    end if;
    if v_row.status is distinct from 'pending' then
        perform raise_error('conflict', 'the todo cannot be claimed now; claim another one',
                            jsonb_build_object('state', v_todo.state));
    end if;
    perform admit_one(v_endpoint, v_row.queue);

    v_now := switchboard_private.now();
    update todos t
    set status = 'claimed', queued_at = null, owner = p_owner, claimed_at = v_now, due_at = v_now + v_lease,
        lease_token = new_lease_token(t.claims), attempt = t.attempt + 1, claims = t.claims + 1
    where t.id = p_id
    returning (as_todo(t, t.lease_token)).* into v_todo;
    return v_todo;
end $$;

comment on function switchboard.claim is
'Claims one todo by its id and returns it. p_owner and p_lease_ttl_seconds are as in claim_next.
Errors: invalid_argument, not_found, conflict (not pending, or assigned to somebody else), deferred (paused or over
budget; DETAIL has the reason and next_eligible_at), unavailable (the budget is locked). SPEC-0003, SPEC-0030.';


-- Locks up to p_limit pending todos and charges their budgets. It goes from the highest priority to the lowest, and
-- within each starts with the queue that has the oldest todo. Returns null if there are none.
-- The last try of a claim always looks for due todos, and waits for every locked budget.
create or replace function switchboard_private.lock_next(
    p_endpoint endpoints, p_queues text[], p_owner text, p_limit integer, p_hints scan_hints, p_last_try boolean)
returns tid[]
language plpgsql
as $$
declare
    v_wanted    integer := least(coalesce(p_limit, 1), 1000);
    v_check_due boolean := p_last_try or may_have_due_todos(p_hints);
    v_assignee  text    := case when split_part(p_owner, '/', 1) = any (p_endpoint.assignees)
                                then assignee_with_todos(p_endpoint.id, p_owner, v_check_due) end;
    v_priority  todo_priority;
    v_queues    text[];
    v_queue     text;
    v_allowed   integer;
    v_rows      tid[];
    v_locked    tid[];
    v_charged   text[];  -- the queue of each locked todo
    v_deadline  timestamptz;
    v_budget    switchboard.admission;
begin
    foreach v_priority in array used_priorities(p_hints) loop
        -- This also leaves out empty queues, so that polling them locks no budget.
        if cardinality(p_queues) > 1 or p_endpoint.has_budgets then
            v_queues := array(
                select name from (
                    select name, least(
                        (select t.order_at from todos t
                         where is_queued(t, p_endpoint.id, name, v_priority, p_hints) order by t.queued_at limit 1),
                        case when v_check_due or v_assignee is not null then oldest_due_or_assigned(
                            p_endpoint.id, name, v_priority, v_assignee, p_hints.due_from) end) as oldest
                    from unnest(p_endpoint.queues) name where name = any (p_queues) offset 0) queues
                where oldest is not null order by oldest);
        end if;

        foreach v_queue in array coalesce(v_queues, p_queues) loop
            if v_check_due then  -- only in this queue, so that an open transaction holds no locks in the others
                perform requeue_for_claim(
                    p_endpoint, v_queue, v_priority, v_assignee, v_wanted, p_hints.due_from, p_last_try);
            end if;

            v_allowed := v_wanted;
            if p_endpoint.has_budgets then
                if p_last_try or (v_queue = v_queues[cardinality(v_queues)] and v_locked is null) then
                    v_deadline := coalesce(v_deadline, budget_lock_deadline());
                end if;
                v_budget := lock_budget(p_endpoint, v_queue, v_deadline);
                if v_queue = any (v_charged) then  -- the todos of a higher priority are not in flight yet
                    v_budget.claims_allowed := least(v_budget.claims_allowed, v_budget.max_in_flight
                        - v_budget.in_flight - cardinality(array_positions(v_charged, v_queue)));
                end if;
                v_allowed := least(v_wanted, v_budget.claims_allowed);
                if v_allowed <= 0 then
                    perform record_activity(p_endpoint.id, v_queue, 'refused:' || v_budget.status)
                    where p_last_try and v_budget.status <> 'open';
                    p_queues := array_remove(p_queues, v_queue);
                    continue;
                end if;
            end if;

            if v_assignee is null then
                v_rows := array(
                    select t.ctid from todos t
                    where is_queued(t, p_endpoint.id, v_queue, v_priority, p_hints)
                      and t.endpoint_id = p_endpoint.id and t.queue = v_queue
                    order by t.queued_at limit v_allowed for no key update skip locked);
            else
                v_rows := lock_with_assigned(p_endpoint.id, v_queue, v_priority, v_assignee, p_hints, v_allowed);
            end if;
            continue when v_rows = '{}';

            if p_endpoint.has_budgets then
                perform charge_budget(p_endpoint.id, v_budget, cardinality(v_rows));
                v_charged := v_charged || array_fill(v_queue, array[cardinality(v_rows)]);
            end if;
            v_locked := v_locked || v_rows;
            v_wanted := v_wanted - cardinality(v_rows);
            if v_wanted = 0 then
                return v_locked;
            end if;
        end loop;
    end loop;
    return v_locked;
end $$;


-- The assignee that an owner claims for, or null if nothing can be assigned to it now.
create or replace function switchboard_private.assignee_with_todos(
    p_endpoint_id uuid, p_owner text, p_may_be_due boolean)
returns text
language plpgsql stable
as $$
declare
    v_assignee text := split_part(p_owner, '/', 1);
begin
    perform from todos t
    where t.endpoint_id = p_endpoint_id and t.assignee = v_assignee and t.status = 'pending' and t.trust_mode <> 'open'
    order by t.queue, t.priority, t.order_at limit 1;
    return case when found or p_may_be_due then v_assignee end;
end $$;


-- The order_at of the first todo of a queue and priority that is due, or that is pending and assigned to p_assignee.
create or replace function switchboard_private.oldest_due_or_assigned(
    p_endpoint_id uuid, p_queue text, p_priority todo_priority, p_assignee text, p_due_from timestamptz)
returns timestamptz
language plpgsql stable
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    return least((select min(t.order_at) from first_due_todos(p_endpoint_id, p_queue, p_priority, p_due_from, v_now) t),
                 (select t.order_at from trusted_todos(p_endpoint_id, p_queue, p_assignee) t
                  where t.priority = p_priority limit 1));
end $$;


-- Merges the worker's assigned todos with the unassigned ones, and locks only those that it returns.
create or replace function switchboard_private.lock_with_assigned(
    p_endpoint_id uuid, p_queue text, p_priority todo_priority, p_assignee text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
as $$
begin
    return array(
        select locked.ctid
        from ((select p.row_id, p.order_at as queued_at from trusted_todos(p_endpoint_id, p_queue, p_assignee) p
               where p.priority = p_priority order by p.order_at)
              union all
              (select t.ctid, t.queued_at from todos t
               where is_queued(t, p_endpoint_id, p_queue, p_priority, p_hints) order by t.queued_at)
              order by queued_at limit p_limit + 5000) candidate,  -- with room for rows that others have locked
        lateral (select t.ctid from todos t
                 where t.ctid = candidate.row_id
                   and (t.endpoint_id = p_endpoint_id and t.queue = p_queue and t.status = 'pending') is true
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
    return least(coalesce(p_seconds, p_endpoint.lease_seconds), p_endpoint.max_claim_seconds, 86400)
         * interval '1 second';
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
