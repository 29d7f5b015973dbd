-- MCP tasks. A task is a call of claim_next that waits for a todo while its client polls for the response.
--
-- Only a poll claims, so nothing is claimed for a client that has left. The claim and its response are stored in one
-- transaction, so every later poll gets the same response from any server. A task belongs to the endpoint, not to the
-- credential that opened it.

-- p_arguments: those of the claim_next that found nothing. Null if 100 tasks of the endpoint are being polled.
create or replace function switchboard_server.open_task(p_credential text, p_arguments jsonb) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_endpoint   endpoints   := find_agent_endpoint(p_credential);
    v_now        timestamptz := switchboard_private.now();
    v_wait_until timestamptz := v_now + (p_arguments->'wait_seconds')::integer * interval '1 second';
    v_task       tasks;
begin
    -- At the limit, end a task that has not been polled for a minute.
    perform lock_endpoint(v_endpoint.id);
    if (select count(*) from tasks t where t.endpoint_id = v_endpoint.id and t.status = 'working') >= 100 then
        select * into v_task from tasks t
        where t.endpoint_id = v_endpoint.id and t.status = 'working' and t.polled_at < v_now - interval '1 minute'
        order by t.polled_at limit 1 for update skip locked;
        if not found then
            return null;
        end if;
        perform end_task(v_task, 'completed', '{"empty": true}');
    end if;
    insert into tasks (endpoint_id, arguments, created_at, polled_at, wait_until, keep_until)
    values (v_endpoint.id, p_arguments, v_now, v_now, v_wait_until, v_wait_until + interval '1 hour')
    returning * into v_task;
    return to_jsonb(v_task);
end $$;


-- Returns the task. tasks/get tries to claim, tasks/cancel ends the wait or releases the todo, others change nothing.
create or replace function switchboard_server.call_task(p_credential text, p_method text, p_task_id text) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_endpoint endpoints := find_agent_endpoint(p_credential);
    v_task     tasks;
    v_response jsonb;
begin
    select * into v_task from tasks t where t.endpoint_id = v_endpoint.id and t.id = parse_uuid(p_task_id) for update;
    if not found then
        perform raise_error('not_found', 'task not found; call claim_next again');
    elsif p_method = 'tasks/get' and v_task.status = 'working' then
        v_response := switchboard_server.call(p_credential, 'claim_next', v_task.arguments);  -- checks the grant again
        if (v_response->'empty' = 'true' and switchboard_private.now() < v_task.wait_until)
           or v_response #>> '{error,code}' in ('unavailable', 'unauthenticated') then  -- the next poll may succeed
            update tasks t set polled_at = switchboard_private.now()
            where t.endpoint_id = v_endpoint.id and t.id = v_task.id;
        else
            v_task := end_task(v_task, 'completed', v_response);
        end if;
    elsif p_method = 'tasks/cancel' and v_task.status = 'working' then
        v_task := end_task(v_task, 'cancelled', null);
    elsif p_method = 'tasks/cancel' and v_task.response ? 'todo' then
        perform release_unused_claim(v_endpoint, v_task.response->'todo');
    end if;
    return to_jsonb(v_task);
end $$;


create or replace function switchboard_private.end_task(p_task tasks, p_status text, p_response jsonb) returns tasks
language sql
as $$
    update tasks t
    set status = p_status, response = p_response, ended_at = switchboard_private.now(),
        keep_until = greatest(t.keep_until, (p_response #>> '{todo,lease_expires_at}')::timestamptz)
    where t.endpoint_id = p_task.endpoint_id and t.id = p_task.id
    returning t
$$;


-- Releases the todo of a cancelled task, because the client will not read the response. If the lease has been renewed,
-- an agent did get the todo, so it stays claimed.
create or replace function switchboard_private.release_unused_claim(p_endpoint endpoints, p_todo jsonb) returns void
language sql
as $$
    select lock_key_of(p_endpoint.id, (p_todo->>'id')::uuid);
    select switchboard.release(p_endpoint.slug, unused.id, p_endpoint.slug, unused.lease_token,
                               p_reason => 'the agent cancelled claim_next')
    from (select t.id, t.lease_token from todos t
          where t.endpoint_id = p_endpoint.id and t.id = (p_todo->>'id')::uuid
            and is_claimed_by(t, p_endpoint.slug, p_todo->>'lease_token')
            and t.due_at = (p_todo->>'lease_expires_at')::timestamptz
          for no key update) unused
$$;
