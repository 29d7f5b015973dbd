-- The operations on todos. They pass their arguments to the functions in todos/, with the caller's name as the owner.

create or replace function switchboard_private.op_create_todo(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_is_agent boolean := (p_request.caller).role = 'agent';
    v_new      todos   := parse_todo(p_request.endpoint, switchboard_private.now(),
                                     case when v_is_agent then 'agent' else 'operator' end,
                                     p_request.arguments - 'endpoint');
    v_todo     switchboard.created_todo;
begin
    if v_new.debounced_by is not null then
        v_new.debounced_by := (p_request.caller).name;
    end if;
    v_todo := add_todo(p_request.endpoint, v_new, parse_after(p_request.arguments->'after'));
    if (v_todo.created or v_new.debounced_by is not null) and not v_is_agent then
        perform write_audit(p_request, v_todo.id::text);
    end if;
    return jsonb_build_object('created', v_todo.created) || todo_response(hide_unless_readable(
        p_request.endpoint, read_todo(v_todo.endpoint_id, null, v_todo.id), v_is_agent and not v_todo.created));
end $$;


-- The server handles wait_seconds by calling again, or with a task (tasks.sql).
create or replace function switchboard_private.op_claim_next(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := p_request.endpoint;
    v_queues   text[]    := text_array(p_request.arguments->'queues');
    v_lease    integer   := (p_request.arguments->'lease_ttl_seconds')::integer;
    v_todo     switchboard.todo;
begin
    perform checked_range('wait_seconds', (p_request.arguments->'wait_seconds')::integer, 0, 86400);
    if p_request.operation = 'complete' then
        select * into v_todo from claim_after_completing(v_endpoint.slug, (p_request.caller).name, v_queues, v_lease);
    else
        select * into v_todo from switchboard.claim_next(v_endpoint.slug, (p_request.caller).name, v_queues, v_lease);
    end if;
    if found then
        return '{"empty": false}' || claim_response(v_endpoint, v_todo);
    end if;
    return '{"empty": true}' || coalesce((
        select jsonb_build_object('deferred', jsonb_agg(deferral_json(b) || jsonb_build_object('pending', pending)))
        from limited_queues(v_endpoint) q, read_budget(v_endpoint.id, q) b,
             count_todos(v_endpoint.id, q, 'pending', 10000) pending
        where (v_queues is null or q = any (v_queues)) and b.status <> 'open' and pending > 0
        having count(*) > 0), '{}');
end $$;


create or replace function switchboard_private.op_claim(p_request request) returns jsonb
language sql
as $$
    select write_audit(p_request, p_request.id::text) where (p_request.caller).role <> 'agent';
    select claim_response(p_request.endpoint, switchboard.claim((p_request.endpoint).slug, p_request.id,
        (p_request.caller).name, (p_request.arguments->'lease_ttl_seconds')::integer))
$$;


create or replace function switchboard_private.op_heartbeat(p_request request) returns jsonb
language sql
as $$
    select todo_response(switchboard.heartbeat((p_request.endpoint).slug, p_request.id,
        lock_owner_if_forced(p_request), (p_request.arguments->'lease_ttl_seconds')::integer,
        p_request.arguments->>'lease_token', p_request.arguments->>'progress'))
$$;


create or replace function switchboard_private.op_complete(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_response jsonb := finish_call(p_request, switchboard.complete((p_request.endpoint).slug, p_request.id,
        lock_owner_if_forced(p_request), p_request.arguments->'result', p_request.arguments->>'lease_token'));
begin
    if p_request.arguments->'claim_next' is distinct from 'true' then
        return v_response;
    elsif (p_request.caller).role = 'agent' and 'claim_next' <> all ((p_request.endpoint).operations) then
        perform raise_error('forbidden', 'this endpoint may not call claim_next; call complete without it');
    end if;
    return v_response || jsonb_build_object('next', op_claim_next(p_request));
end $$;


create or replace function switchboard_private.op_fail(p_request request) returns jsonb
language sql
as $$
    select finish_call(p_request, switchboard.fail((p_request.endpoint).slug, p_request.id,
        lock_owner_if_forced(p_request), p_request.arguments->'result', p_request.arguments->>'lease_token',
        (p_request.arguments->'retry')::boolean))
$$;


create or replace function switchboard_private.op_release(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_delay integer     := checked_range('delay_seconds', (p_request.arguments->'delay_seconds')::integer, 0, 31536000);
    v_start timestamptz := coalesce((p_request.arguments->>'available_at')::timestamptz,
                                    switchboard_private.now() + v_delay * interval '1 second');
begin
    if v_delay > 0 and p_request.arguments ? 'available_at' then  -- some clients send 0 for "not set"
        perform raise_invalid('delay_seconds', 'cannot be used together with available_at');
    end if;
    return finish_call(p_request, switchboard.release((p_request.endpoint).slug, p_request.id,
        lock_owner_if_forced(p_request), p_request.arguments->>'lease_token', v_start, p_request.arguments->>'reason'));
end $$;


create or replace function switchboard_private.op_retry(p_request request) returns jsonb
language sql
as $$
    select todo_response(hide_unless_readable(p_request.endpoint, t, (p_request.caller).role = 'agent'))
    from switchboard.retry((p_request.endpoint).slug, p_request.id, actor_of(p_request)) t
$$;


create or replace function switchboard_private.op_get_todo(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_todo  switchboard.todo := read_todo((p_request.endpoint).id, visible_queues(p_request), p_request.id);
    v_field text             := p_request.arguments->>'field';
begin
    if not p_request.arguments ?| '{field,offset}' then
        return jsonb_build_object('todo',
            todo_json(v_todo) || todo_deferral(v_todo) || jsonb_build_object('endpoint', (p_request.endpoint).slug)
            || case (p_request.caller).role when 'agent' then '{}'
                                            else jsonb_build_object('cause', todo_cause(v_todo)) end);
    elsif checked_choice('field', v_field, '{payload,result,merged,instructions}') = 'result' then
        -- A todo that is being retried has no result of its own, so this is the previous attempt's.
        return text_piece(coalesce(v_todo.result, (
            select a.result from attempts a where a.endpoint_id = v_todo.endpoint_id and a.todo_id = v_todo.id
            order by a.number desc limit 1), 'null')::text, p_request);
    end if;
    return text_piece(case v_field when 'merged'       then coalesce(v_todo.merged, '[]')
                                   when 'instructions' then coalesce(to_jsonb(v_todo.instructions), 'null')
                                   else v_todo.payload end::text, p_request);
end $$;


-- A page has the newest attempts that fit, oldest first. "before" is the number of an attempt.
create or replace function switchboard_private.op_todo_history(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_before  integer := substring(coalesce(p_request.arguments->>'before', '999999999') from '^[0-9]{1,9}$');
    v_page    jsonb[] := '{}';
    v_bytes   integer := 0;
    v_attempt all_attempts;
begin
    for v_attempt in
        select * from all_attempts a
        where a.endpoint_id = (p_request.endpoint).id and a.todo_id = p_request.id and a.number < v_before
        order by a.number desc limit page_size(p_request) + 1
    loop
        v_bytes := v_bytes + octet_length(to_jsonb(v_attempt)::text);
        if cardinality(v_page) = page_size(p_request) or v_bytes > 500000 then  -- one attempt always fits
            return jsonb_build_object('attempts', v_page, 'next_before', v_page[1]->>'number');
        end if;
        v_page := (to_jsonb(v_attempt) - '{endpoint_id,todo_id,attempt,lease_token,next_retry_at}'::text[]) || v_page;
    end loop;
    return jsonb_build_object('attempts', v_page);
end $$;


-- The caller's name. With "force", which agents cannot pass, it locks the todo, writes an audit entry and returns
-- the todo's current owner. A call without a lease token comes from a person and not a worker, so it is logged too.
create or replace function switchboard_private.lock_owner_if_forced(p_request request) returns text
language plpgsql
as $$
declare
    v_owner      text;
    v_claimed_at timestamptz;
begin
    if p_request.arguments->'force' = 'true' then
        perform lock_key_of((p_request.endpoint).id, p_request.id);
        select t.owner, t.claimed_at into v_owner, v_claimed_at from todos t
        where t.endpoint_id = (p_request.endpoint).id and t.id = p_request.id and t.status = 'claimed'
        for no key update;
        if not found then
            perform raise_error('conflict', 'only a claimed todo can be overridden');
        elsif v_claimed_at <> (p_request.arguments->>'claimed_at')::timestamptz then
            perform raise_error('conflict', 'the todo has been claimed again; check the new claim first');
        end if;
        perform write_audit(p_request, p_request.id::text, jsonb_build_object('owner', v_owner));
    elsif not p_request.arguments ? 'lease_token' then
        perform write_audit(p_request, p_request.id::text);
    end if;
    return coalesce(v_owner, (p_request.caller).name);
end $$;


-- Returns the response of complete, fail or release. With "force", it first marks the attempt as overridden and
-- clears the lease token, so that the worker gets a conflict.
create or replace function switchboard_private.finish_call(p_request request, p_todo switchboard.todo) returns jsonb
language plpgsql
as $$
begin
    if p_request.arguments->'force' = 'true' then
        with todo as (update todos t set lease_token = null where t.id = p_todo.id returning t.claims)
        update attempts a set outcome = 'overridden'
        where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id and a.number = (table todo);
    end if;
    return todo_response(p_todo);
end $$;


create or replace function switchboard_private.op_move_todo(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := p_request.endpoint;
    v_queue    text      := p_request.arguments->>'queue';
    v_old      todos     := lock_todo(v_endpoint.id, visible_queues(p_request), p_request.id);
begin
    perform move_todo(v_endpoint, v_old, v_queue, 'requeued');
    perform write_audit(p_request, v_old.id::text, jsonb_build_object('queue', v_old.queue),
                        jsonb_build_object('queue', v_queue));
    return todo_response(hide_unless_readable(
        v_endpoint, read_todo(v_endpoint.id, null, v_old.id), (p_request.caller).role = 'agent'));
end $$;
