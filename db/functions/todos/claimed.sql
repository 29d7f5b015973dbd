-- What a worker can do with a todo that it has claimed (SPEC-0003). It can also ask a question (questions.sql).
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
set search_path = switchboard_private, pg_temp set enable_seqscan = off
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
        perform raise_not_claimed(v_endpoint, p_id, p_owner, p_lease_token);
    elsif v_todo.lease_expires_at <= v_now then
        perform raise_error('conflict', 'the claim has reached the endpoint''s max_claim_seconds; stop working on it');
    end if;
    return v_todo;
end $$;

comment on function switchboard.heartbeat is
'Renews your lease for p_lease_ttl_seconds from now (as in claim_next) and returns the todo.
Without p_lease_ttl_seconds, a lease that already ends later is kept.
A claim cannot last longer than the endpoint''s max_claim_seconds, initially 24 hours.
If the todo has cancel_requested, stop working on it and call release or fail, which end it as canceled.
p_progress: a note for operators and for the next attempt, cut to 1,000 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you). SPEC-0003.';


create or replace function switchboard.complete(
    p_endpoint text, p_id uuid, p_owner text, p_result jsonb default null, p_lease_token text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'complete', p_owner);
    v_todo     todos;
begin
    v_todo := end_attempt(v_endpoint, p_id, p_owner, p_lease_token, 'completed', checked_json('result', p_result));
    if v_todo.id is null then
        return repeat_response(v_endpoint, p_id, p_owner, p_lease_token, 'done');
    end if;
    return as_todo(v_todo);
end $$;

comment on function switchboard.complete is
'Marks a todo that you claimed as done and returns it. A repeated call with the same lease token gets the same response.
p_result: any JSON but null, up to 256 KiB.
Errors: invalid_argument, too_large, not_found, conflict (not claimed by you; if DETAIL has "reclaimable", your lease
expired but nobody has claimed the todo since, so claim it by its id and complete it). SPEC-0003.';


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
set search_path = switchboard_private, pg_temp
as $$
begin
    if p_id is not null then
        perform switchboard.complete(p_endpoint, p_id, p_owner, p_result, p_lease_token);
    end if;
    return query select * from claim_after_completing(p_endpoint, p_owner, p_queues, p_lease_ttl_seconds);
end $$;

comment on function switchboard.complete_and_claim_next is
'Completes one todo and claims the next in one call. Returns the next todo, or no row if there is none.
Repeating the call claims another todo.
Pass null as p_id when there is nothing to complete yet. Arguments and errors: see complete and claim_next.';


create or replace function switchboard.complete_batch(
    p_endpoint text, p_owner text, p_ids uuid[], p_lease_tokens text[] default null, p_results jsonb[] default null)
returns table (id uuid, outcome text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set plan_cache_mode = force_generic_plan
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'complete', p_owner);
    v_done     uuid[];
begin
    if p_ids is null or cardinality(p_ids) > 1000 or array_ndims(p_ids) > 1 then
        perform raise_invalid('ids', 'must be an array of at most 1,000 ids');
    elsif array_dims(p_lease_tokens) <> array_dims(p_ids) then
        perform raise_invalid('lease_tokens', 'must have one element for each id');
    elsif array_dims(p_results) <> array_dims(p_ids) then
        perform raise_invalid('results', 'must have one element for each id');
    end if;

    v_done := complete_attempts(v_endpoint, p_ids, p_owner, p_lease_tokens, p_results);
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
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'fail', p_owner);
    v_todo     todos;
begin
    v_todo := end_attempt(v_endpoint, p_id, p_owner, p_lease_token, 'failed', checked_json('result', p_result),
                          p_retry is not false);
    if v_todo.id is null then
        return repeat_response(v_endpoint, p_id, p_owner, p_lease_token, 'failed');
    end if;
    return as_todo(v_todo);
end $$;

comment on function switchboard.fail is
'Ends your attempt as failed and returns the todo. It is retried at next_retry_at: after 30 seconds, doubling with each
attempt up to 15 minutes. On the last attempt, or with p_retry => false, it becomes a dead letter instead.
p_result: what went wrong; any JSON but null, up to 256 KiB. A repeated call with the same lease token gets the same
response. Errors: invalid_argument, too_large, not_found, conflict (not claimed by you). SPEC-0003.';


create or replace function switchboard.release(
    p_endpoint     text,
    p_id           uuid,
    p_owner        text,
    p_lease_token  text default null,
    p_available_at timestamptz default null,
    p_reason       text default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'release', p_owner);
    v_result   jsonb     := case when p_reason <> '' then jsonb_build_object('reason', shorten(p_reason, 500)) end;
    v_todo     todos;
begin
    perform check_time('available_at', p_available_at);
    v_todo := end_attempt(v_endpoint, p_id, p_owner, p_lease_token, 'released', v_result, true, p_available_at);
    if v_todo.id is null then
        perform raise_not_claimed(v_endpoint, p_id, p_owner, p_lease_token);
    elsif v_todo.status = 'scheduled' then
        perform make_ready(v_endpoint, array[p_id], 'requeued');
    end if;
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.release is
'Gives back a todo that you claimed and returns it. It can be claimed again now, or from p_available_at.
The first 20 releases of a todo do not count as attempts. p_reason: kept in the history, cut to 500 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you).';


create or replace function switchboard_private.is_claimed_by(p_todo todos, p_owner text, p_lease_token text)
returns boolean
language sql immutable
as $$
    select p_todo.status = 'claimed' and p_todo.owner = p_owner
       and p_todo.lease_token = coalesce(nullif(p_lease_token, ''), p_todo.lease_token)  -- the token is optional
$$;


-- Raises not_found if the todo does not exist, and conflict if it does. If nothing has happened since the caller's
-- lease expired, the conflict says how to keep the work.
create or replace function switchboard_private.raise_not_claimed(
    p_endpoint endpoints, p_id uuid, p_owner text, p_lease_token text)
returns void
language plpgsql
as $$
declare
    v_todo    switchboard.todo := read_todo(p_endpoint.id, p_endpoint.queues, p_id);
    v_detail  jsonb            := jsonb_build_object('state', v_todo.state);
    v_expired boolean          := exists (
        select from attempts a
        where a.endpoint_id = p_endpoint.id and a.todo_id = p_id
          and a.number = (select t.claims from todos t where t.id = p_id) and a.outcome = 'expired'
          and a.owner = p_owner and a.lease_token = coalesce(nullif(p_lease_token, ''), a.lease_token));
    v_advice  text             := case  -- the grant limits only the agent and bound logins
        when 'claim' = any (p_endpoint.operations)
             or (p_owner <> p_endpoint.slug and pg_has_role(session_user, 'switchboard_app', 'member'))
        then 'claim it by its id and' else 'call claim_next, and when it returns this todo,' end;
begin
    if v_expired and v_todo.status = 'pending' then
        perform raise_error('conflict', 'your lease expired, but nobody has claimed the todo since; ' || v_advice
            || ' complete it with the new lease token, without doing the work again',
            v_detail || '{"reclaimable": true}');
    elsif v_expired and v_todo.status = 'dead_letter' then
        perform raise_error('conflict', 'your lease expired and the todo is a dead letter; do not do the work again, '
                                        'but tell a person what you have done', v_detail);
    elsif v_todo.status = 'canceled' then
        perform raise_error('conflict', 'the todo was canceled; stop working on it and claim another one', v_detail);
    end if;
    perform raise_error('conflict', 'the todo is not claimed by you, or the lease token is wrong; stop working on it '
                                    'and claim another one', v_detail);
end $$;
