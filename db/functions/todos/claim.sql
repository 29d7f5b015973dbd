-- Claiming (SPEC-0003, "Atomic Claim").
--
-- A claim has two steps: choose and lock pending todos (choose.sql), then start an attempt on each.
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
        select t.ctid from todos t
        where t.endpoint_id = v_endpoint.id and t.id = p_id and (t.due_at <= v_now and t.status <> 'blocked') is true
        for no key update skip locked));
    select t.ctid into v_row from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and (t.status = 'pending') is true
    for no key update skip locked;
    if not found then
        perform raise_error('conflict', 'the todo cannot be claimed now; claim another one',
                            jsonb_build_object('state', v_todo.state));
    end if;

    if v_todo.queue = any (v_endpoint.limited_queues) then
        perform release_due(v_endpoint, '{claimed}', 1, v_todo.queue);  -- an expired lease counts as in flight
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
