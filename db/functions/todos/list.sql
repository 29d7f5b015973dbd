-- Lists of todos. They are sorted by id, which never changes, so paging neither repeats nor skips a todo.
--
-- The queries must use the partial indexes: the primary key would lead through the todos of every endpoint and status.
-- So each has an ORDER BY that only its index can serve, and the functions set enable_sort = off.

create or replace function switchboard_private.op_list_todos(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_is_agent  boolean := (p_request.caller).role = 'agent';
    v_ids       uuid[]  := find_todos(p_request, requested_statuses(p_request), page_size(p_request) + 1);
    v_page      jsonb[] := '{}';
    v_bytes     integer := 0;
    v_deferrals jsonb   := '{}';  -- so that each budget is read once
    v_key       text;
    v_item      jsonb;
    v_todo      switchboard.todo;
begin
    if v_is_agent and p_request.arguments ? 'queue' then
        perform check_queue(p_request.endpoint, p_request.arguments->>'queue');
    end if;
    for v_todo in
        select (as_todo(t)).*
        from unnest(v_ids) with ordinality listed (id, position),
             lateral (select * from todos where id = listed.id offset 0) t
        order by listed.position
    loop
        v_key := concat_ws(' ', v_todo.endpoint_id, v_todo.queue, v_todo.state);
        if not v_deferrals ? v_key then
            v_deferrals := v_deferrals || jsonb_build_object(v_key, todo_deferral(v_todo));
        end if;
        v_item := v_deferrals->v_key || jsonb_build_object('endpoint', endpoint_slug(v_todo.endpoint_id))
            || case when v_is_agent then '{}' else reason_json(v_todo) end
            || case when p_request.arguments->'include_payload' = 'true'
                    then todo_json(v_todo, 28000, 4000) else todo_summary(v_todo) end;
        v_bytes := v_bytes + octet_length(v_item::text) + 2;
        if cardinality(v_page) = page_size(p_request) or (v_is_agent and v_bytes > max_answer_bytes()) then
            return jsonb_build_object('todos', v_page, 'next_before', v_page[cardinality(v_page)]->'id');
        end if;
        v_page := v_page || v_item;
    end loop;
    return jsonb_build_object('todos', v_page);
end $$;


create or replace function switchboard_private.requested_statuses(p_request request) returns todo_status[]
language sql stable
as $$ select matching_statuses(p_request.arguments->>'state', p_request.arguments->>'status') $$;


-- The ids of one page, according to the arguments endpoint, queue, search, sort and before.
create or replace function switchboard_private.find_todos(p_request request, p_statuses todo_status[], p_limit integer)
returns uuid[]
language plpgsql stable
as $$
declare
    v_queue  text   := p_request.arguments->>'queue';
    v_queues text[] := case when v_queue is null then visible_queues(p_request) else array[v_queue] end;
    v_search text   := btrim(p_request.arguments->>'search');
    v_before uuid   := page_start(p_request);
    v_after  uuid   := parse_uuid(coalesce(p_request.arguments->>'before', '00000000-0000-0000-0000-000000000000'));
    v_ids    uuid[];
begin
    if v_search <> '' then
        v_ids := search_todos(p_request.endpoint_ids, v_queues, p_statuses, v_search);
    elsif p_request.arguments->>'sort' = 'oldest' then
        v_ids := array(
            select oldest_todos(e, v_queues, p_statuses, p_limit, v_after) from unnest(p_request.endpoint_ids) e);
    else
        v_ids := array(
            select newest_todos(e, v_queues, p_statuses, p_limit, v_before) from unnest(p_request.endpoint_ids) e);
    end if;

    if p_request.arguments->>'sort' = 'oldest' then
        return array(select id from unnest(v_ids) id where id > v_after order by id limit p_limit);
    end if;
    return array(select id from unnest(v_ids) id where id < v_before order by id desc limit p_limit);
end $$;


create or replace function switchboard_private.newest_todos(
    p_endpoint_id uuid, p_queues text[], p_statuses todo_status[], p_limit integer, p_before uuid)
returns setof uuid
language plpgsql stable
set plan_cache_mode = force_generic_plan set enable_sort = off set enable_incremental_sort = off
as $$
begin
    return query
    select id from newest_pending_todos(p_endpoint_id, p_queues, p_limit, p_before) id
    where 'pending' = any (p_statuses)
    union all
    select listed.id from unnest(p_statuses) s, lateral (
        (select t.id from todos t
         where t.endpoint_id = p_endpoint_id and t.status = s and t.due_at is not null
           and t.id < p_before and (p_queues is null or t.queue = any (p_queues))
         order by t.due_at)
        union all
        (select t.id from todos t
         where t.endpoint_id = p_endpoint_id and t.status = s and t.finished_at is not null
           and t.id < p_before and is_in_queues(t.queue, p_queues)
         order by t.id desc, t.queue desc limit p_limit)) listed
    order by id desc limit p_limit;
end $$;


-- The newest p_limit pending todos of each queue and assignee, and possibly more. Their index is sorted by queued_at,
-- which is never before created_at. So take the last p_limit, and read back to the earliest creation among them.
create or replace function switchboard_private.newest_pending_todos(
    p_endpoint_id uuid, p_queues text[], p_limit integer, p_before uuid)
returns setof uuid
language sql stable
as $$
    with recursive groups (assignee, queue) as (
        select '' collate "C", '' collate "C"
        union all
        select following.* from groups g, lateral (
            select t.assignee, t.queue from todos t
            where t.endpoint_id = p_endpoint_id and t.status = 'pending'
              and (t.assignee, t.queue) > (g.assignee, g.queue)
            order by t.assignee, t.queue limit 1) following)
    select p.id from groups g,
    lateral (select min(created_at) from (
        select t.created_at from todos t
        where t.endpoint_id = p_endpoint_id and t.assignee = g.assignee and t.queue = g.queue and t.status = 'pending'
          and t.id < p_before
        order by t.queued_at desc limit p_limit) last) earliest (created_at),
    pending_todos(p_endpoint_id, g.queue, g.assignee, earliest.created_at) p
    where (p_queues is null or g.queue = any (p_queues)) and p.id < p_before
$$;


-- Unlike newest_todos, this has to read all pending todos.
create or replace function switchboard_private.oldest_todos(
    p_endpoint_id uuid, p_queues text[], p_statuses todo_status[], p_limit integer, p_after uuid)
returns setof uuid
language plpgsql stable
set plan_cache_mode = force_generic_plan set enable_sort = off set enable_incremental_sort = off
as $$
begin
    return query
    with matching as not materialized (
        select * from todos t
        where t.endpoint_id = p_endpoint_id and t.id > p_after and is_in_queues(t.queue, p_queues))
    select listed.id from unnest(p_statuses) s, lateral (
        (select id from matching where status = 'pending' and s = 'pending' order by assignee, queue, queued_at)
        union all
        (select id from matching where status = s and due_at is not null order by due_at)
        union all
        (select id from matching where status = s and finished_at is not null order by id, queue limit p_limit)) listed
    order by listed.id limit p_limit;
end $$;


-- Null allows any queue. The BETWEEN lets an index check for a single queue, which is much faster than a filter.
create or replace function switchboard_private.is_in_queues(p_queue text, p_queues text[]) returns boolean
language sql immutable
as $$
    select (p_queues is null or p_queue = any (p_queues))
       and p_queue between case cardinality(p_queues) when 1 then p_queues[1] else '' end
                       and case cardinality(p_queues) when 1 then p_queues[1] else '~' end
$$;


-- {"reason": ...} says in one line why a todo failed, is blocked, or is pending again. Otherwise {}.
create or replace function switchboard_private.reason_json(p_todo switchboard.todo) returns jsonb
language plpgsql stable
as $$
declare
    v_reason text;
begin
    if p_todo.state = 'failed' or p_todo.blocked_on = 'answer' then
        v_reason := result_text(p_todo.result);
    elsif p_todo.blocked_on = 'todos' then
        select 'Waits for ' || count_text(cardinality(t.blocked_by), 'todo', 'todos')
               || case when exists (select from blocking_todos(t.blocked_by[:50]) b
                                    where b.status in ('dead_letter', 'deleted'))
                       then '; blocked by a dead letter' else '' end
        into v_reason from todos t where t.id = p_todo.id;
    elsif p_todo.state = 'pending' then
        select case a.outcome when 'asked' then 'Answered: ' || (a.result->>'answer')
                              else concat_ws(': ', 'Last attempt ' || a.outcome, result_text(a.result)) end
        into v_reason from attempts a where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id
        order by a.number desc limit 1;
    end if;
    return jsonb_strip_nulls(jsonb_build_object('reason', one_line(v_reason, 200)));
end $$;


-- The message in the result of an attempt, or else the whole result.
create or replace function switchboard_private.result_text(p_result jsonb) returns text
language sql immutable
as $$
    select coalesce(p_result->>'error', p_result->>'message', p_result->>'reason', p_result->>'question',
                    p_result #>> '{}')
$$;
