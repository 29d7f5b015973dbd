-- MCP tasks. A task is a call of claim_next that waits for a todo while its client polls for the answer.
--
-- Only a poll claims, so nothing is claimed for a client that has left. The claim and its answer are stored in one
-- transaction, so every later poll gets the same answer from any server. A task belongs to the endpoint, not to the
-- credential that opened it.

create or replace function switchboard.open_task(p_credential text, p_arguments jsonb) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off set timezone = 'UTC'
as $$
declare
    v_endpoint   endpoints   := find_agent_endpoint(p_credential);
    v_now        timestamptz := switchboard_private.now();
    v_wait_until timestamptz := v_now + (p_arguments->'wait_seconds')::integer * interval '1 second';
    v_task       tasks;
begin
    if not make_room_for_task(v_endpoint.id, v_now) then
        return null;
    end if;
    insert into tasks (endpoint_id, arguments, created_at, polled_at, wait_until, keep_until)
    values (v_endpoint.id, p_arguments, v_now, v_now, v_wait_until, v_wait_until + interval '1 hour')
    returning * into v_task;
    return task_json(v_task);
end $$;

comment on function switchboard.open_task is
'For the server: stores and returns an MCP task. p_arguments: those of a call of claim_next that found nothing, with
wait_seconds. Returns null if 100 tasks of the endpoint are already being polled. Errors: unauthenticated.';


create or replace function switchboard.call_task(p_credential text, p_method text, p_task_id text) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off set timezone = 'UTC'
as $$
declare
    v_endpoint endpoints := find_agent_endpoint(p_credential);
    v_task     tasks;
begin
    select * into v_task from tasks t where t.endpoint_id = v_endpoint.id and t.id = parse_uuid(p_task_id) for update;
    if not found then
        perform raise_error('not_found', 'task not found; call claim_next again');
    elsif p_method = 'tasks/get' and v_task.status = 'working' then
        v_task := poll_task(v_task, p_credential);
    elsif p_method = 'tasks/cancel' and v_task.status = 'working' then
        v_task := end_task(v_task, 'cancelled', null);
    elsif p_method = 'tasks/cancel' and v_task.answer ? 'todo' then
        perform release_unused_claim(v_endpoint, v_task.answer->'todo');
    end if;
    return task_json(v_task);
end $$;

comment on function switchboard.call_task is
'For the server: handles a request for an MCP task, and returns the task. p_method: tasks/get tries to claim a todo,
tasks/cancel ends the wait or releases the todo, and tasks/update changes nothing. Errors: unauthenticated, not_found.';


-- Each poll checks the permissions again. If the claim is now forbidden, that error is the task's answer.
create or replace function switchboard_private.poll_task(p_task tasks, p_credential text) returns tasks
language plpgsql
as $$
declare
    v_answer jsonb       := switchboard.call(p_credential, 'claim_next', p_task.arguments);
    v_now    timestamptz := switchboard_private.now();
begin
    if (v_answer->'empty' = 'true' and v_now < p_task.wait_until)
       or v_answer #>> '{error,code}' in ('unavailable', 'unauthenticated') then  -- the next poll may succeed
        update tasks t set polled_at = v_now where t.endpoint_id = p_task.endpoint_id and t.id = p_task.id;
        return p_task;
    end if;
    return end_task(p_task, 'completed', v_answer);
end $$;


create or replace function switchboard_private.end_task(p_task tasks, p_status text, p_answer jsonb) returns tasks
language sql
as $$
    update tasks t
    set status = p_status, answer = p_answer, ended_at = switchboard_private.now(),
        keep_until = greatest(t.keep_until, (p_answer #>> '{todo,lease_expires_at}')::timestamptz)
    where t.endpoint_id = p_task.endpoint_id and t.id = p_task.id
    returning t
$$;


-- Releases the todo of a cancelled task, because the client will not read the answer. If the lease has been renewed,
-- an agent did get the todo, so it stays claimed.
create or replace function switchboard_private.release_unused_claim(p_endpoint endpoints, p_todo jsonb) returns void
language plpgsql
as $$
declare
    v_id    uuid := p_todo->>'id';
    v_token text := p_todo->>'lease_token';
begin
    perform from todos t
    where t.endpoint_id = p_endpoint.id and t.id = v_id and is_claimed_by(t, p_endpoint.slug, v_token)
      and (t.due_at = (p_todo->>'lease_expires_at')::timestamptz) is true
    for no key update;
    if found then
        perform switchboard.release(p_endpoint.slug, v_id, p_endpoint.slug, v_token,
                                    p_reason => 'the agent cancelled claim_next');
    end if;
end $$;


-- An endpoint can have 100 waiting tasks. At that limit, this ends one that has not been polled for a minute.
-- Returns whether another task can be opened.
create or replace function switchboard_private.make_room_for_task(p_endpoint_id uuid, p_now timestamptz) returns boolean
language plpgsql
as $$
declare
    v_abandoned tasks;
begin
    perform lock_endpoint(p_endpoint_id);
    if (select count(*) from tasks t where t.endpoint_id = p_endpoint_id and t.status = 'working') < 100 then
        return true;
    end if;
    select * into v_abandoned from tasks t
    where t.endpoint_id = p_endpoint_id and t.status = 'working' and t.polled_at < p_now - interval '1 minute'
    order by t.polled_at limit 1 for update skip locked;
    if not found then
        return false;
    end if;
    perform end_task(v_abandoned, 'completed', '{"empty": true}');
    return true;
end $$;


create or replace function switchboard_private.task_json(p_task tasks) returns jsonb
language sql stable
as $$
    select jsonb_build_object(
        'taskId', p_task.id, 'status', p_task.status, 'answer', p_task.answer,
        'createdAt', p_task.created_at, 'lastUpdatedAt', coalesce(p_task.ended_at, p_task.created_at),
        'ttlMs', floor(1000 * extract(epoch from p_task.keep_until - p_task.created_at)))
$$;
