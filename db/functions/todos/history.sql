-- The history of attempts, and the answers to a complete or fail that is sent twice.

create or replace function switchboard.todo_history(p_endpoint text, p_id uuid) returns setof switchboard.attempt
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'get_todo');
begin
    perform read_todo(v_endpoint.id, v_endpoint.queues, p_id);
    return query
    select a.number, a.owner, a.claimed_at, a.ended_at, a.outcome, a.progress, a.result
    from all_attempts a where a.endpoint_id = v_endpoint.id and a.todo_id = p_id order by a.number;
end $$;

comment on function switchboard.todo_history is
'Returns the ended attempts of a todo with their full results, oldest first.
outcome: done, failed, released, asked, expired, overridden (by an operator) or revoked.
The result of asked holds the question and its answer. Errors: not_found.';


create or replace view switchboard_private.all_attempts as
select a.endpoint_id, a.todo_id, a.number, a.owner, a.claimed_at, a.ended_at, a.outcome, a.progress, a.result
from attempts a
union all
select t.endpoint_id, t.id, t.claims, t.owner, t.claimed_at, t.finished_at,
       case when t.lease_token is null then 'overridden' else 'done' end, t.progress, t.result
from todos t where t.status = 'done';


-- Adds the current attempts of locked todos to the history and the statistics. Ignores todos that are not claimed.
create or replace function switchboard_private.record_attempts(
    p_rows tid[], p_outcome text, p_now timestamptz, p_result jsonb default null, p_retry_at timestamptz default null)
returns void
language plpgsql
as $$
begin
    insert into attempts (endpoint_id, todo_id, number, attempt, owner, lease_token, claimed_at, ended_at,
                          next_retry_at, outcome, progress, result)
    select t.endpoint_id, t.id, t.claims, t.attempt, t.owner, t.lease_token, t.claimed_at, p_now,
           p_retry_at, p_outcome, t.progress, p_result
    from todos t where t.ctid = any (p_rows) and t.status = 'claimed';

    insert into activity (endpoint_id, happened_at, amount, queue, counter, attempt, claimed_at, waited_from)
    select t.endpoint_id, p_now, 1, t.queue, p_outcome,
           t.attempt + (p_outcome = 'released' and t.releases <= 20)::integer,  -- release has already given it back
           t.claimed_at, uncounted_wait(t)
    from todos t where t.ctid = any (p_rows) and t.status = 'claimed';
end $$;


-- Records that an operator ended the last attempt. Clears the lease token, so that the worker gets a conflict.
create or replace function switchboard_private.mark_overridden(p_endpoint_id uuid, p_id uuid) returns void
language sql
as $$
    with todo as (
        update todos t set lease_token = null where t.endpoint_id = p_endpoint_id and t.id = p_id returning t.claims)
    update attempts a set outcome = 'overridden'
    where a.endpoint_id = p_endpoint_id and a.todo_id = p_id and a.number = (select claims from todo)
$$;


create or replace function switchboard_private.repeat_complete(
    p_endpoint endpoints, p_id uuid, p_owner text, p_lease_token text)
returns todos
language plpgsql
as $$
declare
    v_todo todos;
begin
    select * into v_todo from todos t
    where t.endpoint_id = p_endpoint.id and t.id = p_id
      and t.status = 'done' and t.owner = p_owner and t.lease_token = p_lease_token;
    if not found then
        perform raise_not_claimed(p_endpoint, p_id);
    end if;
    return v_todo;
end $$;


-- The todo as it was when this attempt failed. It may have been claimed again since.
create or replace function switchboard_private.repeat_fail(
    p_endpoint endpoints, p_id uuid, p_owner text, p_lease_token text)
returns switchboard.todo
language plpgsql
as $$
declare
    v_attempt attempts;
begin
    select * into v_attempt from attempts a
    where a.endpoint_id = p_endpoint.id and a.todo_id = p_id
      and a.outcome = 'failed' and a.owner = p_owner and a.lease_token = p_lease_token;
    if not found then
        perform raise_not_claimed(p_endpoint, p_id);
    end if;
    return jsonb_populate_record(read_todo(p_endpoint.id, null, p_id), to_jsonb(v_attempt) || jsonb_build_object(
        'state', 'failed', 'lease_token', null, 'lease_expires_at', null, 'available_at', null,
        'finished_at', case when v_attempt.next_retry_at is null then v_attempt.ended_at end));
end $$;
