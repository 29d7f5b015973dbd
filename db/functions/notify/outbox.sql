-- The outbox holds the calls of notify hooks. A call is added in the transaction that makes its todo ready, so a crash
-- cannot lose it. Any number of servers take calls, send them and report the outcome.

-- Report each call with finish_hook_call within 15 seconds, or it is returned again with the same id.
-- p_sending: the hook id of each call that this server is still sending. These count towards p_limit_per_hook.
create or replace function switchboard_server.take_hook_calls(
    p_limit integer default 10, p_limit_per_hook integer default 100, p_sending uuid[] default '{}')
returns table (endpoint_id uuid, hook_id uuid, id uuid, try integer, url text, encrypted_secrets bytea[], body jsonb)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off set timezone = 'UTC'
as $$
declare
    v_now   timestamptz := switchboard_private.now();
    v_taken integer     := 0;
    v_due   record;
    v_call  outbox;
begin
    perform add_missed_calls(v_now);

    -- The first call of every queue comes before the second call of any, so that a long queue delays no other.
    -- Hooks with calls in progress come later, so that a slow hook delays no other.
    -- Each hook gets its calls by priority.
    for v_due in
        select e as endpoint, h as hook, c.id, c.turn
        from notify_hooks h join endpoints e on e.id = h.endpoint_id, unnest(e.queues || array['']) q,
        lateral (select o.id, o.priority,
                        row_number() over (order by o.priority, o.due_at rows unbounded preceding) as turn
                 from outbox o
                 where o.endpoint_id = e.id and o.hook_id = h.id and o.queue = q and o.due_at <= v_now
                 order by o.priority, o.due_at limit 100) c
        where e.active_until > v_now and (may_call_hook(h, v_now) or q = '')
        order by dense_rank() over (partition by h.id order by c.priority),
                 c.turn + cardinality(array_positions(p_sending, h.id)), random()
    loop
        exit when v_taken >= least(coalesce(p_limit, 10), 100);
        continue when cardinality(array_positions(p_sending, (v_due.hook).id)) >= p_limit_per_hook;
        select * into v_call from outbox o
        where o.endpoint_id = (v_due.hook).endpoint_id and o.id = v_due.id for update skip locked;
        continue when not found or v_call.outcome is not null or v_call.due_at > v_now;

        if v_due.turn = 100 and (v_due.hook).disabled_until is null then  -- there may be more: ask again at once
            perform pg_notify('switchboard_internal', 'outbox');
        end if;
        body := start_hook_call(v_due.endpoint, v_due.hook, v_call);
        continue when body is null;
        v_taken   := v_taken + 1;
        p_sending := p_sending || v_call.hook_id;
        return query
        select h.endpoint_id, h.id, v_call.id, v_call.tries + 1, h.url,
               valid_secrets(h.encrypted_secret, h.previous_secret, h.previous_until), body
        from (select (v_due.hook).*) h;
    end loop;
end $$;


-- p_error is null after a success. A hook that has failed for a day is disabled and tried hourly until it succeeds.
create or replace function switchboard_server.finish_hook_call(
    p_endpoint text, p_id uuid, p_try integer, p_error text default null)
returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint);
    v_now      timestamptz := switchboard_private.now();
    v_delays   interval[]  := '{1 second, 5 seconds}';
    v_call     outbox;
begin
    update outbox o set due_at = v_now + v_delays[least(o.tries, 2)], error = one_line(p_error, 200)
    where o.endpoint_id = v_endpoint.id and o.id = p_id and o.tries = p_try and o.outcome is null
    returning * into v_call;
    if not found then
        return;
    elsif p_error is null then
        perform end_hook_call(v_call, 'delivered');
        update notify_hooks h
        set last_success_at = v_now, failing_since = null, disabled_until = null, last_error = null,
            missed_due_at = case when h.missed_due_at is not null then v_now end
        where h.endpoint_id = v_endpoint.id and h.id = v_call.hook_id;
        return;
    end if;

    if v_call.tries >= 3 or v_call.reason = 'test' then
        perform end_hook_call(v_call, 'failed');
    end if;
    update notify_hooks h
    set failing_since  = coalesce(h.failing_since, v_now),
        last_error     = v_call.error,
        disabled_until = case when h.failing_since <= v_now - interval '24 hours' then v_now + interval '1 hour' end,
        missed_due_at  = case when v_call.tries >= 3 or h.disabled_until is not null
                              then v_now + least(greatest((v_now - h.failing_since) / 2, '30 seconds'), '1 hour')
                              else h.missed_due_at end
    where h.endpoint_id = v_endpoint.id and h.id = v_call.hook_id;
end $$;


create or replace function switchboard_private.add_hook_calls(
    p_endpoint_id uuid, p_queue text, p_ids uuid[], p_reason text, p_question_number integer default null)
returns void
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    insert into outbox (endpoint_id, id, hook_id, todo_id, queue, priority, reason, due_at, question_number)
    select p_endpoint_id, new_id(v_now), h.id, given.id, p_queue, t.priority, p_reason, v_now, p_question_number
    from notify_hooks h, unnest(p_ids) given (id),
    lateral (select trust_mode, priority from todos where endpoint_id = p_endpoint_id and id = given.id offset 0) t
    where h.endpoint_id = p_endpoint_id and (h.queues is null or p_queue = any (h.queues))
      and hook_call_type(p_reason) = any (h.types) and t.trust_mode <> 'open';
end $$;


create or replace function switchboard_private.hook_call_type(p_reason text) returns text
language sql immutable
as $$ select case p_reason when 'test' then 'hook.test' when 'question' then 'todo.question' else 'todo.ready' end $$;


-- To protect its receiver, a hook gets at most 120 tries in any minute. A disabled hook gets one an hour.
create or replace function switchboard_private.may_call_hook(p_hook notify_hooks, p_now timestamptz) returns boolean
language sql stable
as $$
    select (p_hook.disabled_until > p_now
            or abs(extract(epoch from p_now - p_hook.recent_tries[120])) < 60  -- the clock may have been put back
           ) is not true
$$;


-- A hook that has missed calls gets one call for each queue that still has ready todos. If that call fails too,
-- finish_hook_call sets missed_due_at again, so this goes on until the hook responds or the work is gone.
create or replace function switchboard_private.add_missed_calls(p_now timestamptz) returns void
language plpgsql
as $$
declare
    v_hook notify_hooks;
begin
    for v_hook in
        select * from notify_hooks h where h.missed_due_at <= p_now and count_pending_calls(h, 1) = 0
        for update skip locked
    loop
        update notify_hooks h set missed_due_at = null where h.endpoint_id = v_hook.endpoint_id and h.id = v_hook.id;
        insert into outbox (endpoint_id, id, hook_id, todo_id, queue, priority, reason, due_at)
        select e.id, new_id(p_now), v_hook.id, t.id, q, t.priority, 'missed', p_now
        from endpoints e, unnest(e.queues) q, ready_todos(e, q, 1) t
        where e.id = v_hook.endpoint_id and (v_hook.queues is null or q = any (v_hook.queues))
          and 'todo.ready' = any (v_hook.types);
        update outbox o set outcome = null, tries = 0, due_at = p_now  -- questions are sent again while they are open
        where 'todo.question' = any (v_hook.types) and o.endpoint_id = v_hook.endpoint_id and o.hook_id = v_hook.id
          and o.reason = 'question' and o.outcome = 'failed';
    end loop;
end $$;


-- Counts up to p_limit. Calls for a queue that is no longer granted are not sent, so they do not count.
create or replace function switchboard_private.count_pending_calls(p_hook notify_hooks, p_limit integer) returns integer
language sql stable
as $$
    select least(count(*), p_limit)::integer
    from endpoints e, unnest(e.queues || array['']) q, lateral (
        select from outbox o
        where o.endpoint_id = e.id and o.hook_id = p_hook.id and o.queue = q and o.due_at is not null
        order by o.priority, o.due_at limit p_limit) calls
    where e.id = p_hook.endpoint_id
$$;


create or replace function switchboard_private.end_hook_call(p_call outbox, p_outcome text) returns void
language plpgsql
as $$
begin
    update outbox o set due_at = null, outcome = p_outcome
    where o.endpoint_id = p_call.endpoint_id and o.id = p_call.id;
    if p_call.reason <> 'test' then
        perform record_activity(p_call.endpoint_id, p_call.queue, concat('hook:', p_call.reason, ':', p_outcome));
    end if;
end $$;


-- Starts a try of a locked call and returns the body to send, or null if nothing should be sent.
create or replace function switchboard_private.start_hook_call(p_endpoint endpoints, p_hook notify_hooks, p_call outbox)
returns jsonb
language plpgsql
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_todo todos;
begin
    select * into v_todo from todos t where t.endpoint_id = p_endpoint.id and t.id = p_call.todo_id;
    if p_call.tries >= 3 then  -- the server did not report the last try
        update notify_hooks set missed_due_at = coalesce(missed_due_at, v_now + interval '30 seconds')
        where ctid = (select h.ctid from notify_hooks h
                      where h.endpoint_id = p_endpoint.id and h.id = p_hook.id for update skip locked);
        if found then
            perform end_hook_call(p_call, 'failed');
        end if;
        return null;
    elsif p_call.reason = 'test' then
        null;  -- always sent
    elsif (case p_call.reason
                when 'question' then v_todo.blocked_on = 'answer' and v_todo.claims = p_call.question_number
                else v_todo.status = 'pending' and v_todo.queue = p_call.queue
                     and has_room(p_endpoint, p_call.queue) end) is not true then
        perform end_hook_call(p_call, 'skipped');
        return null;
    else
        update notify_hooks
        set recent_tries   = v_now || recent_tries[:119],
            disabled_until = case when disabled_until is not null then v_now + interval '1 hour' end
        where ctid = (select h.ctid from notify_hooks h
                      where h.endpoint_id = p_endpoint.id and h.id = p_hook.id and may_call_hook(h, v_now)
                      for update skip locked);
        if not found then
            return null;
        end if;
    end if;

    update outbox o set tries = o.tries + 1, last_tried_at = v_now, due_at = v_now + interval '15 seconds'
    where o.endpoint_id = p_endpoint.id and o.id = p_call.id;
    return jsonb_strip_nulls(jsonb_build_object(
        'type', hook_call_type(p_call.reason), 'reason', p_call.reason, 'todo_id', v_todo.id, 'queue', v_todo.queue,
        'kind', v_todo.kind, 'source', v_todo.source, 'summary', one_line(v_todo.title, 200),
        'endpoint', p_endpoint.slug, 'attempt', v_todo.attempt, 'created_at', v_todo.created_at,
        'question', v_todo.result->'question', 'choices', v_todo.result->'choices',
        'question_number', p_call.question_number));
end $$;
