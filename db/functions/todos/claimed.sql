-- What can happen to a claimed todo (SPEC-0003; docs/states.md has the whole table):
--
--   heartbeat       it stays claimed, with a new lease
--   complete        done
--   fail            retrying after a backoff, or a dead letter on the last attempt
--   release         pending or scheduled; the attempt is given back
--   ask             blocked until a person answers (questions.sql)
--   lease expires   pending, or a dead letter on the last attempt
--
-- Only the todo's owner may call these functions, and a lease token must match if one is passed. The owner may still
-- call them after the lease has expired, until a claim or maintenance has put the todo back.
-- An operator can act in the owner's place (api/todos.sql). Revoking the endpoint makes the todo a dead letter.

create or replace function switchboard.heartbeat(
    p_endpoint          text,
    p_id                uuid,
    p_owner             text,
    p_lease_ttl_seconds integer default null,
    p_lease_token       text default null,
    p_progress          text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'heartbeat', p_owner);
    v_lease    interval    := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_now      timestamptz := switchboard_private.now();
    v_todo     switchboard.todo;
begin
    update todos t
    set due_at = least(greatest(v_now + v_lease, case when p_lease_ttl_seconds is null then t.due_at end),
                       t.claimed_at + v_endpoint.max_claim_seconds * interval '1 second'),
        progress = coalesce(shorten(nullif(p_progress, ''), 1000), t.progress)
    where t.endpoint_id = v_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
    returning (as_todo(t)).* into v_todo;
    if not found then
        perform raise_not_claimed(v_endpoint, p_id);
    elsif v_todo.lease_expires_at <= v_now then
        perform raise_error('conflict', 'the claim has reached the endpoint''s max_claim_seconds; stop working on it');
    end if;
    return v_todo;
end $$;

comment on function switchboard.heartbeat is
'Renews your lease for p_lease_ttl_seconds from now (as in claim_next) and returns the todo.
Without p_lease_ttl_seconds, a lease that already ends later is kept.
A claim cannot last longer than the endpoint''s max_claim_seconds, initially 24 hours.
p_progress: a note for operators and for the next attempt, cut to 1,000 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you). SPEC-0003.';


create or replace function switchboard.complete(
    p_endpoint text, p_id uuid, p_owner text, p_result jsonb default null, p_lease_token text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'complete', p_owner);
    v_todo     todos;
begin
    v_todo := complete_todo(v_endpoint, p_id, p_owner, p_result, p_lease_token);
    return as_todo(v_todo);
end $$;

comment on function switchboard.complete is
'Marks a todo that you claimed as done and returns it. A repeated call with the same lease token gets the same answer.
p_result: any JSON but null, up to 256 KiB.
Errors: invalid_argument, too_large, not_found, conflict (not claimed by you). SPEC-0003.';


create or replace function switchboard.complete_and_claim_next(
    p_endpoint          text,
    p_id                uuid,
    p_owner             text,
    p_result            jsonb default null,
    p_lease_token       text default null,
    p_queues            text[] default null,
    p_lease_ttl_seconds integer default null)
returns setof switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'claim_next', p_owner);
    v_lease    interval  := checked_lease(v_endpoint, p_owner, p_lease_ttl_seconds);
    v_done     todos;
    v_rows     tid[];
begin
    if p_id is not null then
        if 'complete' <> all (v_endpoint.operations) then
            perform find_endpoint(p_endpoint, 'complete');  -- refuses a bound login
        end if;
        v_done := complete_todo(v_endpoint, p_id, p_owner, p_result, p_lease_token);  -- faster than PERFORM
        if v_done.dependents is not null then
            return query select * from claim_after_unblocking(p_endpoint, p_owner, p_queues, p_lease_ttl_seconds);
            return;
        end if;
    end if;
    v_rows := lock_next(v_endpoint, p_owner, p_queues, 1);
    if cardinality(v_rows) = 1 then
        return next start_attempt(v_rows[1], p_owner, switchboard_private.now(), v_lease);
    end if;
end $$;

comment on function switchboard.complete_and_claim_next is
'Completes one todo and claims the next in one call. Returns the next todo, or no row if there is none.
Repeating the call claims another todo.
Pass null as p_id when there is nothing to complete yet. Arguments and errors: see complete and claim_next.';


create or replace function switchboard.complete_batch(
    p_endpoint text, p_owner text, p_ids uuid[], p_lease_tokens text[] default null, p_results jsonb[] default null)
returns table (id uuid, outcome text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
set enable_bitmapscan = off  -- an index scan locks in id order, so that two batches cannot deadlock
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'complete', p_owner);
    v_now      timestamptz := switchboard_private.now();
    v_done     uuid[];
    v_awaited  uuid[];
begin
    if p_ids is null or cardinality(p_ids) > 1000 or array_ndims(p_ids) > 1 then
        perform raise_invalid('ids', 'must be an array of at most 1,000 ids');
    elsif array_dims(p_lease_tokens) <> array_dims(p_ids) then
        perform raise_invalid('lease_tokens', 'must have one element for each id');
    elsif array_dims(p_results) <> array_dims(p_ids) then
        perform raise_invalid('results', 'must have one element for each id');
    end if;

    with done as (
        update todos t
        set status = 'done', due_at = null, finished_at = v_now,
            result = checked_json('result', p_results[array_position(p_ids, t.id)])
        where t.endpoint_id = v_endpoint.id and t.id = any (p_ids)
          and is_claimed_by(t, p_owner, p_lease_tokens[array_position(p_ids, t.id)])
        returning t.id, t.queue, t.attempt, t.claimed_at, t.dependents, uncounted_wait(t) as waited_from
    ), counted as (
        insert into activity (endpoint_id, happened_at, amount, queue, counter, attempt, claimed_at, waited_from)
        select v_endpoint.id, v_now, count(*), d.queue, 'completed', d.attempt, d.claimed_at,
               d.claimed_at - avg(d.claimed_at - d.waited_from)
        from done d group by d.queue, d.attempt, d.claimed_at, d.waited_from is null
    )
    select array_agg(d.id), array_agg(d.id) filter (where d.dependents is not null) into v_done, v_awaited from done d;
    if v_awaited is not null then
        perform unblock_todos(array(select unnest(t.dependents) from todos t where t.id = any (v_awaited)), v_awaited);
    end if;
    perform notify_reopened_queues(v_endpoint);

    if cardinality(v_done) = cardinality(p_ids) then
        return query select unnest(p_ids), 'done';
        return;
    end if;
    return query
    select g.id, case when g.id = any (v_done) then 'done' else coalesce((
        select case when t.status = 'done' and t.owner = p_owner and t.lease_token = g.token then 'done'
                    when t.queue = any (v_endpoint.queues) then 'conflict' end
        from todos t where t.endpoint_id = v_endpoint.id and t.id = g.id), 'not_found') end
    from unnest(p_ids, p_lease_tokens) g (id, token);
end $$;

comment on function switchboard.complete_batch is
'Completes up to 1,000 todos. Returns one row for each id, in order, with the outcome done, conflict or not_found.
p_lease_tokens, p_results: null, or one element for each id. Errors: invalid_argument, too_large.';


create or replace function switchboard.fail(
    p_endpoint    text,
    p_id          uuid,
    p_owner       text,
    p_result      jsonb default null,
    p_lease_token text default null,
    p_retry       boolean default true)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'fail', p_owner);
    v_now      timestamptz := switchboard_private.now();
    v_result   jsonb       := checked_json('result', p_result);
    v_retry_at timestamptz;
    v_todo     record;
begin
    select t.ctid as row_id, t.attempt, t.max_attempts into v_todo from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
    for no key update;
    if not found then
        return repeat_fail(v_endpoint, p_id, p_owner, p_lease_token);
    end if;

    if p_retry is not false and v_todo.attempt < v_todo.max_attempts then
        v_retry_at := v_now + least(30 * 2 ^ (v_todo.attempt - 1), 900) * interval '1 second';
    end if;
    perform record_attempts(array[v_todo.row_id], 'failed', v_now, v_result, v_retry_at);
    update todos t
    set status = case when v_retry_at is null then 'dead_letter' else 'retrying' end::todo_status,
        due_at = v_retry_at, finished_at = case when v_retry_at is null then v_now end, result = v_result
    where t.ctid = v_todo.row_id;
    perform notify_reopened_queues(v_endpoint);
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.fail is
'Ends your attempt as failed and returns the todo. It is retried at next_retry_at: after 30 seconds, doubling with each
attempt up to 15 minutes. On the last attempt, or with p_retry => false, it becomes a dead letter instead.
p_result: what went wrong; any JSON but null, up to 256 KiB. A repeated call with the same lease token gets the same
answer. Errors: invalid_argument, too_large, not_found, conflict (not claimed by you). SPEC-0003.';


create or replace function switchboard.release(
    p_endpoint     text,
    p_id           uuid,
    p_owner        text,
    p_lease_token  text default null,
    p_available_at timestamptz default null,
    p_reason       text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'release', p_owner);
    v_todo     record;
begin
    perform check_time('available_at', p_available_at);
    update todos t
    set releases = t.releases + 1, attempt = case when t.releases < 20 then t.attempt - 1 else t.attempt end
    where t.endpoint_id = v_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
    returning t.ctid as row_id, t.attempt, t.max_attempts into v_todo;
    if not found then
        perform raise_not_claimed(v_endpoint, p_id);
    end if;

    perform record_attempts(array[v_todo.row_id], 'released', switchboard_private.now(),
                            case when p_reason <> '' then jsonb_build_object('reason', shorten(p_reason, 500)) end);
    if v_todo.attempt >= v_todo.max_attempts then
        perform make_dead_letters(array[v_todo.row_id], 'released too many times');
    elsif p_available_at > switchboard_private.now() then
        update todos t
        set status = 'scheduled', due_at = p_available_at, owner = null, lease_token = null, claimed_at = null,
            progress = null
        where t.ctid = v_todo.row_id;
    else
        perform make_pending(v_endpoint, array[v_todo.row_id]);
    end if;
    perform notify_reopened_queues(v_endpoint);
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.release is
'Gives back a todo that you claimed and returns it. It can be claimed again now, or from p_available_at.
The first 20 releases of a todo do not count as attempts. p_reason: kept in the history, cut to 500 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you).';


-- Handles locked todos whose time has come. An expired lease ends its attempt; retries and scheduled todos just start.
create or replace function switchboard_private.move_due_rows(p_endpoint endpoints, p_rows tid[]) returns void
language plpgsql
as $$
declare
    v_exhausted tid[] := array(select t.ctid from todos t where t.ctid = any (p_rows) and t.attempt >= t.max_attempts);
begin
    if cardinality(p_rows) > 0 then
        perform record_attempts(p_rows, 'expired', switchboard_private.now());
        perform make_dead_letters(v_exhausted, 'the lease of the last attempt expired');
        perform make_pending(p_endpoint, array(select r from unnest(p_rows) r where r <> all (v_exhausted)));
        perform notify_reopened_queues(p_endpoint);
    end if;
end $$;


create or replace function switchboard_private.complete_todo(
    p_endpoint endpoints, p_id uuid, p_owner text, p_result jsonb, p_lease_token text)
returns todos
language plpgsql
as $$
declare
    v_todo todos;
begin
    update todos t
    set status = 'done', due_at = null, finished_at = switchboard_private.now(),
        result = checked_json('result', p_result)
    where t.endpoint_id = p_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
    returning * into v_todo;
    if not found then
        return repeat_complete(p_endpoint, p_id, p_owner, p_lease_token);
    end if;

    insert into activity (endpoint_id, happened_at, amount, queue, counter, attempt, claimed_at, waited_from)
    values (p_endpoint.id, v_todo.finished_at, 1, v_todo.queue, 'completed', v_todo.attempt, v_todo.claimed_at,
            uncounted_wait(v_todo));
    if v_todo.dependents is not null then
        perform unblock_todos(v_todo.dependents, array[p_id]);
    end if;
    if v_todo.queue = any (p_endpoint.limited_queues) then
        perform notify_reopened_queues(p_endpoint);
    end if;
    return v_todo;
end $$;


create or replace function switchboard_private.is_claimed_by(p_todo todos, p_owner text, p_lease_token text)
returns boolean
language sql immutable
as $$
    select p_todo.status = 'claimed' and p_todo.owner = p_owner
       and p_todo.lease_token = coalesce(nullif(p_lease_token, ''), p_todo.lease_token)  -- the token is optional
$$;


-- Raises not_found if the todo does not exist, and conflict if it does.
create or replace function switchboard_private.raise_not_claimed(p_endpoint endpoints, p_id uuid) returns void
language sql
as $$
    select raise_error('conflict', 'the todo is not claimed by you, or the lease token is wrong; stop working on it '
                                   'and claim again',
                       jsonb_build_object('state', (read_todo(p_endpoint.id, p_endpoint.queues, p_id)).state))
$$;
