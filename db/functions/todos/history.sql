-- The history of attempts, and the responses to a complete or fail that is sent twice.

create or replace function switchboard.todo_history(p_endpoint text, p_id uuid) returns setof switchboard.attempt
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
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
outcome: done, failed, released, asked, expired, canceled, overridden (by an operator) or revoked.
The result of asked holds the question and its answer. Errors: not_found.';


create or replace view switchboard_private.all_attempts as
select a.endpoint_id, a.todo_id, a.number, a.owner, a.claimed_at, a.ended_at, a.outcome, a.progress, a.result,
       a.attempt, a.lease_token, a.next_retry_at
from attempts a
union all
select t.endpoint_id, t.id, t.claims, t.owner, t.claimed_at, t.finished_at,
       case when t.lease_token is null then 'overridden' else 'done' end, t.progress, t.result,
       t.attempt, t.lease_token, null
from todos t where t.status = 'done';


-- The todo as it was when this attempt ended as done or failed. It may have been claimed again since.
create or replace function switchboard_private.repeat_response(
    p_endpoint endpoints, p_id uuid, p_owner text, p_lease_token text, p_outcome text)
returns switchboard.todo
language plpgsql
set enable_seqscan = off
as $$
declare
    v_attempt all_attempts;
begin
    select * into v_attempt from all_attempts a
    where a.endpoint_id = p_endpoint.id and a.todo_id = p_id
      and a.outcome in (p_outcome, case p_outcome when 'failed' then 'canceled' end)
      and a.owner = p_owner and a.lease_token = p_lease_token;
    if not found then
        perform raise_not_claimed(p_endpoint, p_id, p_owner, p_lease_token);
    end if;
    return jsonb_populate_record(read_todo(p_endpoint.id, null, p_id), to_jsonb(v_attempt) || jsonb_build_object(
        'state', p_outcome, 'lease_token', null, 'lease_expires_at', null, 'available_at', null, 'blocked_on', null,
        'status', case when v_attempt.outcome <> 'failed' then v_attempt.outcome
                       when v_attempt.next_retry_at is null then 'dead_letter' else 'retrying' end,
        'finished_at', case when v_attempt.next_retry_at is null then v_attempt.ended_at end));
end $$;
