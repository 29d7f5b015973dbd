-- Reading todos. The public functions show what the endpoint may see: the todos of its queues, and so none in
-- quarantine. Administrators see everything in the view switchboard.todos.

create or replace function switchboard.get_todo(p_endpoint text, p_id uuid) returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp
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
    v_endpoint endpoints     := find_endpoint(p_endpoint, 'list_todos');
    v_statuses todo_status[] := matching_statuses(nullif(p_state, ''), null);
begin
    perform checked_range('limit', p_limit, 1);
    if p_queue <> '' and v_endpoint.id is not null then
        perform check_queue(v_endpoint, p_queue);
    end if;
    return query
    select (as_todo(t)).* from todos t
    where t.id = any (array(select list_todo_ids(
        array[v_endpoint.id], case when p_queue <> '' then array[p_queue] else v_endpoint.queues end,
        v_statuses, least(coalesce(p_limit, 50), 200), coalesce(p_before, 'ffffffff-ffff-ffff-ffff-ffffffffffff'))))
    order by t.id desc;
end $$;

comment on function switchboard.list_todos is
'Returns up to p_limit todos (at most 200), newest first. For the next page, pass the last id as p_before.
p_state: pending, claimed, done or failed. Errors: invalid_argument, forbidden (queue).';


-- A row of the table as callers see it. PostgreSQL reduces (as_todo(t)).* to plain columns, but only while each
-- value has the same collation as its field in switchboard.todo. Otherwise it builds the whole row for that field.
create or replace function switchboard_private.as_todo(p_row todos, p_lease_token text default null)
returns switchboard.todo
language sql stable
as $$
    select row(
        p_row.id, p_lease_token collate "C", case when p_row.status = 'claimed' then p_row.due_at end,
        p_row.endpoint_id, p_row.queue,
        case p_row.status when 'claimed' then 'claimed' when 'done' then 'done'
            else case when p_row.status = any ('{retrying,dead_letter,canceled}') then 'failed' else 'pending' end end,
        p_row.title, p_row.attempt, p_row.max_attempts, p_row.owner, nullif(p_row.assignee, ''),
        p_row.kind, p_row.source, p_row.trust_mode, p_row.idempotency_key, p_row.event_id, p_row.created_at,
        case when p_row.status = 'scheduled' then p_row.due_at end, p_row.claimed_at,
        case when p_row.status = 'retrying' then p_row.due_at end, p_row.finished_at,
        p_row.blocked_on collate "default", p_row.progress, p_row.result, p_row.payload, p_row.status::text,
        p_row.priority::text, p_row.concurrency_key, p_row.instructions, p_row.merged, p_row.cancel_requested,
        p_row.cancel_reason)::switchboard.todo
$$;


-- Raises not_found unless the todo is in one of p_queues. Null allows any queue.
create or replace function switchboard_private.read_todo(p_endpoint_id uuid, p_queues text[], p_id uuid)
returns switchboard.todo
language plpgsql
set enable_seqscan = off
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


-- Like read_todo, but locks the todo and its key, and returns its row.
create or replace function switchboard_private.lock_todo(p_endpoint_id uuid, p_queues text[], p_id uuid) returns todos
language sql
set enable_seqscan = off
as $$
    select lock_key_of(p_endpoint_id, p_id);
    select from todos t where t.endpoint_id = p_endpoint_id and t.id = p_id for no key update;
    select read_todo(p_endpoint_id, p_queues, p_id);
    select * from todos t where t.id = p_id;
$$;


-- The statuses that match the filters "state" and "status". Either may be null.
create or replace function switchboard_private.matching_statuses(p_state text, p_status text) returns todo_status[]
language sql stable
as $$
    select checked_choice('state', p_state, '{pending,claimed,done,failed}'),
           checked_choice('status', p_status, enum_range(null::todo_status)::text[]);
    select array(
        select s from unnest(case p_state
            when 'pending' then '{pending,scheduled,blocked}' when 'claimed' then '{claimed}' when 'done' then '{done}'
            when 'failed' then '{retrying,dead_letter,canceled}' else enum_range(null::todo_status) end) s
        where p_status is null or s::text = p_status)
$$;


-- The first column of the index todos_pending. PostgreSQL compares every entry of an index page that it reads, and a
-- hash is much faster to compare than three columns. A query that returns todos must also compare endpoint and queue.
create or replace function switchboard_private.queue_hash(p_endpoint_id uuid, p_queue text, p_priority todo_priority)
returns bigint
language sql immutable
as $$ select hashtextextended(p_queue, uuid_hash_extended(p_endpoint_id, hashenum(p_priority))) $$;


-- Whether an unassigned todo is pending in a queue with one priority, from its hint on. Use it with ORDER BY queued_at.
create or replace function switchboard_private.is_queued(
    p_todo todos, p_endpoint_id uuid, p_queue text, p_priority todo_priority, p_hints scan_hints)
returns boolean
language sql stable
as $$
    select queue_hash(p_todo.endpoint_id, p_todo.queue, p_todo.priority)
           = queue_hash(p_endpoint_id, p_queue, p_priority)
       and p_todo.queued_at >= pending_from(p_hints, p_queue, p_priority) and p_todo.assignee = ''
$$;


-- The pending todos of one assignee ('' for nobody) in the order of claims, except those from open webhooks. Those are
-- never assigned. Callers add a LIMIT.
create or replace function switchboard_private.trusted_todos(p_endpoint_id uuid, p_queue text, p_assignee text)
returns table (row_id tid, id uuid, claims integer, pending_since timestamptz, priority todo_priority,
               order_at timestamptz)
language sql stable
as $$
    select t.ctid, t.id, t.claims, t.pending_since, t.priority, t.order_at from todos t
    where t.endpoint_id = p_endpoint_id and t.assignee = p_assignee and t.queue = p_queue
      and t.status = 'pending' and t.trust_mode <> 'open'
    order by t.priority, t.order_at
$$;


create or replace function switchboard_private.claimed_todos(p_endpoint_id uuid, p_queue text) returns setof todos
language sql stable
as $$
    select * from todos t
    where t.endpoint_id = p_endpoint_id and t.status = 'claimed' and t.queue = p_queue and t.due_at is not null
    order by t.priority, t.due_at
$$;


-- The todos of a queue with one status other than claimed, newest first. Callers add a LIMIT.
-- With a plain "id < p_before order by id", the planner might read all todos through the primary key.
create or replace function switchboard_private.newest_todos(
    p_endpoint_id uuid, p_queue text, p_status todo_status,
    p_before uuid default 'ffffffff-ffff-ffff-ffff-ffffffffffff')
returns setof todos
language sql stable
as $$
    select * from todos t
    where t.endpoint_id = p_endpoint_id and t.status = p_status and t.status <> 'claimed'
      and (t.queue, t.id) < (p_queue, p_before) and t.queue >= p_queue
    order by t.queue desc, t.id desc
$$;


create or replace function switchboard_private.oldest_todos(
    p_endpoint_id uuid, p_queue text, p_status todo_status,
    p_after uuid default '00000000-0000-0000-0000-000000000000')
returns setof todos
language sql stable
as $$
    select * from todos t
    where t.endpoint_id = p_endpoint_id and t.status = p_status and t.status <> 'claimed'
      and (t.queue, t.id) > (p_queue, p_after) and t.queue <= p_queue
    order by t.queue, t.id
$$;


-- Counts the todos of a queue with one status, but not beyond p_limit. Null means no limit.
create or replace function switchboard_private.count_todos(
    p_endpoint_id uuid, p_queue text, p_status todo_status, p_limit integer)
returns integer
language plpgsql stable
as $$
begin
    if p_status = 'claimed' then
        return (select count(*) from (select from claimed_todos(p_endpoint_id, p_queue) limit p_limit) t);
    end if;
    return (select count(*) from (select from newest_todos(p_endpoint_id, p_queue, p_status) limit p_limit) t);
end $$;


-- All queues of an endpoint, including quarantine and those that are no longer granted.
create or replace function switchboard_private.all_queues(p_endpoint_id uuid) returns text[]
language plpgsql stable
as $$
begin
    return array(select q.name from queues q where q.endpoint_id = p_endpoint_id);
end $$;
