-- Reading todos. The public functions show what the endpoint may see: the todos of its queues, and so none in
-- quarantine. Administrators see everything in the view switchboard.todos.

create or replace function switchboard.get_todo(p_endpoint text, p_id uuid) returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'get_todo');
begin
    return read_todo(v_endpoint.id, v_endpoint.queues, p_id);
end $$;

comment on function switchboard.get_todo is 'Returns one todo. Errors: not_found.';


create or replace function switchboard.list_todos(
    p_endpoint text, p_queue text default null, p_state text default null, p_limit integer default 50,
    p_before uuid default null)
returns setof switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'list_todos');
begin
    if p_limit < 1 then
        perform raise_invalid('limit', 'must be at least 1');
    elsif p_state not in ('', 'pending', 'claimed', 'done', 'failed') then
        perform raise_invalid('state', 'must be one of: pending, claimed, done, failed');
    elsif p_queue <> '' and v_endpoint.id is not null then
        perform check_queue(v_endpoint, p_queue);
    end if;
    return query
    select (as_todo(t)).* from todos t
    where t.id = any (array(select newest_todos(
        v_endpoint.id, case when p_queue <> '' then array[p_queue] else v_endpoint.queues end,
        matching_statuses(p_state, null), least(coalesce(p_limit, 50), 200),
        coalesce(p_before, 'ffffffff-ffff-ffff-ffff-ffffffffffff'))))
    order by t.id desc;
end $$;

comment on function switchboard.list_todos is
'Returns up to p_limit todos (at most 200), newest first. For the next page, pass the last id as p_before.
p_state: pending, claimed, done or failed. Errors: invalid_argument, forbidden (queue).';


-- A row of the table as callers see it. PostgreSQL reduces (as_todo(t)).* to plain columns, but only while each
-- value has the same collation as its field in switchboard.todo. Otherwise it builds the whole row for that field.
create or replace function switchboard_private.as_todo(p_row todos, p_lease_token text default null)
returns switchboard.todo
language sql immutable
as $$
    select row(
        p_row.id, p_lease_token collate "C", case when p_row.status = 'claimed' then p_row.due_at end,
        p_row.endpoint_id, p_row.queue,
        case p_row.status when 'claimed' then 'claimed' when 'done' then 'done'
                          when 'retrying' then 'failed' when 'dead_letter' then 'failed' else 'pending' end,
        p_row.title, p_row.attempt, p_row.max_attempts, p_row.owner, nullif(p_row.assignee, ''),
        p_row.kind, p_row.source, p_row.trust_mode, p_row.idempotency_key, p_row.event_id, p_row.created_at,
        case when p_row.status = 'scheduled' then p_row.due_at end, p_row.claimed_at,
        case when p_row.status = 'retrying' then p_row.due_at end, p_row.finished_at,
        case when p_row.status <> 'blocked' then null when p_row.blocked_by is null then 'answer' else 'todos' end,
        p_row.progress, p_row.result, p_row.payload)::switchboard.todo
$$;


-- Raises not_found unless the todo is in one of p_queues. Null allows any queue.
create or replace function switchboard_private.read_todo(p_endpoint_id uuid, p_queues text[], p_id uuid)
returns switchboard.todo
language plpgsql
as $$
declare
    v_todo switchboard.todo;
begin
    select (as_todo(t)).* into v_todo from todos t where t.endpoint_id = p_endpoint_id and t.id = p_id;
    if not found or v_todo.queue <> all (p_queues) then
        perform raise_not_found('todo');
    end if;
    return v_todo;
end $$;


-- The statuses that match the filters "state" and "status". Either may be null.
create or replace function switchboard_private.matching_statuses(p_state text, p_status text) returns todo_status[]
language sql stable
as $$
    select array(
        select s from unnest(case p_state
            when 'pending' then '{pending,scheduled,blocked}' when 'claimed' then '{claimed}' when 'done' then '{done}'
            when 'failed' then '{retrying,dead_letter}' else enum_range(null::todo_status) end) s
        where p_status is null or s::text = p_status)
$$;


-- A queue in claim order, for one assignee ('' for unassigned todos). Inlined into its callers, which add a LIMIT.
create or replace function switchboard_private.pending_todos(
    p_endpoint_id uuid, p_queue text, p_assignee text, p_from timestamptz default '-infinity')
returns table (row_id tid, id uuid, created_at timestamptz, queued_at timestamptz, claims integer, trust_mode text,
               waiting_since timestamptz, locked_by xid, pending_since timestamptz)
language sql stable
as $$
    select t.ctid, t.id, t.created_at, t.queued_at, t.claims, t.trust_mode,
           case when t.claims = 0 then t.pending_since else t.created_at end,  -- without the time before its start
           t.xmax, t.pending_since
    from todos t
    where t.endpoint_id = p_endpoint_id and t.assignee = p_assignee and t.queue = p_queue and t.status = 'pending'
      and t.queued_at >= p_from
    order by t.queued_at
$$;


-- The ORDER BY keeps the planner on todos_due.
create or replace function switchboard_private.claimed_todos(p_endpoint_id uuid)
returns table (queue text, claimed_at timestamptz, due_at timestamptz)
language sql stable
as $$
    select t.queue, t.claimed_at, t.due_at from todos t
    where t.endpoint_id = p_endpoint_id and t.status = 'claimed' and t.due_at is not null
    order by t.due_at
$$;


-- Counts the pending todos of a queue, but not beyond p_limit.
create or replace function switchboard_private.count_pending(p_endpoint endpoints, p_queue text, p_limit integer)
returns integer
language plpgsql stable
as $$
begin
    return (select least(count(*), p_limit) from unnest(array[''] || p_endpoint.assignees) a,
            lateral (select from pending_todos(p_endpoint.id, p_queue, a) limit p_limit) t);
end $$;
