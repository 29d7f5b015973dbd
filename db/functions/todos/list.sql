-- Lists of todos. They are sorted by id, which never changes, so paging neither repeats nor skips a todo.

-- A page also ends once it has reached 1 MB.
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
        if cardinality(v_page) = page_size(p_request) or v_bytes > 1000000 then
            return jsonb_build_object('todos', v_page, 'next_before', v_item->'id');
        end if;
        v_key := concat_ws(' ', v_todo.endpoint_id, v_todo.queue, v_todo.state);
        if not v_deferrals ? v_key then
            v_deferrals := v_deferrals || jsonb_build_object(v_key, todo_deferral(v_todo));
        end if;
        v_item := v_deferrals->v_key || jsonb_build_object('endpoint', endpoint_slug(v_todo.endpoint_id))
            || case when v_is_agent then '{}' else jsonb_build_object('cause', todo_cause(v_todo)) end
            || case p_request.arguments->'include_payload' when 'true' then todo_json(v_todo)
                                                           else todo_summary(v_todo) end;
        v_bytes := v_bytes + octet_length(v_item::text);
        v_page  := v_page || v_item;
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
    v_queue  text    := p_request.arguments->>'queue';
    v_queues text[]  := case when v_queue is null then visible_queues(p_request) else array[v_queue] end;
    v_search text    := btrim(p_request.arguments->>'search');
    v_oldest boolean := checked_choice('sort', coalesce(p_request.arguments->>'sort', 'newest'), '{newest,oldest}')
                        = 'oldest';
    v_start  uuid    := case when not v_oldest then page_start(p_request)
        else parse_uuid(coalesce(p_request.arguments->>'before', '00000000-0000-0000-0000-000000000000')) end;
begin
    if v_search <> '' then
        return array(select id from unnest(search_todos(p_request.endpoint_ids, v_queues, p_statuses, v_search)) id
                     where case when v_oldest then id > v_start else id < v_start end
                     order by case when v_oldest then id end, id desc limit p_limit);
    end if;
    return array(select list_todo_ids(p_request.endpoint_ids, v_queues, p_statuses, p_limit, v_start, v_oldest));
end $$;


-- The page that follows the id p_start. It reads at most p_limit todos of each queue and status, and all claims.
create or replace function switchboard_private.list_todo_ids(
    p_endpoint_ids uuid[], p_queues text[], p_statuses todo_status[], p_limit integer, p_start uuid,
    p_oldest_first boolean default false)
returns setof uuid
language plpgsql stable
set plan_cache_mode = force_generic_plan
as $$
begin
    return query
    select t.id from unnest(p_endpoint_ids) e, unnest(coalesce(p_queues, all_queues(e))) q, unnest(p_statuses) s,
    lateral ((select id from newest_todos(e, q, s, p_start) where not p_oldest_first limit p_limit)
             union all
             (select id from oldest_todos(e, q, s, p_start) where p_oldest_first limit p_limit)
             union all
             select id from claimed_todos(e, q)
             where s = 'claimed' and case when p_oldest_first then id > p_start else id < p_start end) t
    order by case when p_oldest_first then t.id end, t.id desc limit p_limit;
end $$;


-- Why a todo is not ready, has failed, or is pending again. py/switchboard/wording.py turns this into its "reason".
-- Budgets are left to todo_deferral. "id" is the todo that this one waits for.
create or replace function switchboard_private.todo_cause(p_todo switchboard.todo) returns jsonb
language plpgsql stable
as $$
declare
    v_waits_for text;
    v_facts     jsonb;
begin
    select case when p_todo.state = 'claimed' then case when p_todo.cancel_requested then 'worker' end
                when p_todo.queue = 'quarantine' then 'quarantine'
                when p_todo.queue <> all (e.queues) then 'queue'
                when p_todo.status = 'blocked' then p_todo.blocked_on
                when p_todo.status = 'retrying' then 'retry'
                when p_todo.status = 'scheduled' then (
                    select case when t.debounced_by is not null and t.claims = 0 then 'debounce' else 'start' end
                    from todos t where t.id = p_todo.id)
                when p_todo.assignee <> all (e.assignees) then 'assignee' end
    into v_waits_for from endpoints e where e.id = p_todo.endpoint_id and p_todo.finished_at is null;

    if p_todo.state = 'failed' or v_waits_for in ('answer', 'worker') then
        v_facts := jsonb_build_object(
            'text', one_line(coalesce(p_todo.cancel_reason, result_text(p_todo.result)), 200));
    elsif v_waits_for = 'key' then
        select jsonb_build_object('id', t.id, 'text', one_line(t.title, 200)) into v_facts
        from todos t where t.id = key_holder(p_todo.endpoint_id, p_todo.concurrency_key);
    elsif v_waits_for = 'todos' then
        select jsonb_build_object('count', count(*) over (), 'stuck_on', case when b.is_stuck then b.status end,
                                  'id', case when b.status <> 'deleted' then b.id end)
        into v_facts from blocking_todos(p_todo.id) b order by b.is_stuck desc, b.status, b.id limit 1;
    elsif p_todo.state = 'pending' then
        select jsonb_build_object('outcome', a.outcome, 'text', one_line(
            case a.outcome when 'asked' then a.result->>'answer' else result_text(a.result) end, 200))
        into v_facts from attempts a where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id
        order by a.number desc limit 1;
    end if;
    return jsonb_strip_nulls(coalesce(v_facts, '{}') || jsonb_build_object('waits_for', v_waits_for,
        'merged', case when p_todo.state = 'pending' then jsonb_array_length(p_todo.merged) end));
end $$;


-- The message in the result of an attempt, or else the whole result.
create or replace function switchboard_private.result_text(p_result jsonb) returns text
language sql immutable
as $$
    select coalesce(p_result->>'error', p_result->>'message', p_result->>'reason', p_result->>'question',
                    p_result #>> '{}')
$$;
