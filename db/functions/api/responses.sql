-- The parts that responses share. For MCP clients, py/switchboard/agents/size.py then cuts what is too long.

-- A todo without its null fields and those that can be long.
create or replace function switchboard_private.todo_summary(p_todo switchboard.todo) returns jsonb
language plpgsql stable
as $$
begin
    select null, null, null, null into p_todo.payload, p_todo.result, p_todo.merged, p_todo.instructions;
    return jsonb_strip_nulls(to_jsonb(p_todo));
end $$;


create or replace function switchboard_private.todo_response(p_todo switchboard.todo) returns jsonb
language sql stable
as $$ select jsonb_build_object('todo', todo_summary(p_todo)) $$;


-- A whole todo, with its dependencies, its questions and answers, and what its previous attempt left.
create or replace function switchboard_private.todo_json(p_todo switchboard.todo) returns jsonb
language plpgsql
as $$
declare
    v_previous jsonb := (
        select jsonb_build_object(
            'outcome', a.outcome, 'ended_at', a.ended_at, 'result', case when a.outcome <> 'asked' then a.result end,
            'progress', (select p.progress from attempts p  -- an attempt without a heartbeat leaves the earlier one
                         where p.endpoint_id = a.endpoint_id and p.todo_id = a.todo_id and p.progress is not null
                         order by p.number desc limit 1))
        from attempts a where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id
        order by a.number desc limit 1);
begin
    return without_nulls(to_jsonb(p_todo) || jsonb_build_object('previous', without_nulls(v_previous)))
        || dependencies_json(p_todo.id) || conversation_json(p_todo)
        || case when p_todo.blocked_on = 'key' then jsonb_build_object('blocked_by', array(
               select jsonb_build_object('id', t.id, 'status', t.status) from todos t
               where t.id = key_holder(p_todo.endpoint_id, p_todo.concurrency_key))) else '{}' end;
end $$;


-- Unlike jsonb_strip_nulls, this keeps the nulls inside a payload or result.
create or replace function switchboard_private.without_nulls(p_object jsonb) returns jsonb
language plpgsql immutable
as $$
begin
    return p_object - array(select key from jsonb_each(p_object) where value = 'null');
end $$;


create or replace function switchboard_private.claim_response(p_endpoint endpoints, p_todo switchboard.todo)
returns jsonb
language plpgsql
as $$
begin
    if p_endpoint.has_budgets and p_todo.queue in (select * from limited_queues(p_endpoint)) then
        return (select jsonb_build_object('todo', todo_json(p_todo), 'admission', b)
                from (select max_in_flight, in_flight, max_claims_per_window, used, remaining, window_resets_at
                      from read_budget(p_endpoint.id, p_todo.queue)) b);
    end if;
    return jsonb_build_object('todo', todo_json(p_todo));
end $$;


-- {"admission": ...} for a pending todo that a budget or a pause holds back, otherwise {}.
create or replace function switchboard_private.todo_deferral(p_todo switchboard.todo) returns jsonb
language sql
as $$
    select coalesce((
        select jsonb_build_object('admission', deferral_json(b) - 'queue')
        from read_budget(p_todo.endpoint_id, p_todo.queue, p_limits_only => true) b
        where p_todo.state = 'pending' and b.status <> 'open'), '{}')
$$;


-- The piece of a long text that starts at the argument "offset", in characters. next_offset is null at the end.
create or replace function switchboard_private.text_piece(p_text text, p_request request) returns jsonb
language plpgsql stable
as $$
declare
    v_offset integer := coalesce(checked_range('offset', (p_request.arguments->'offset')::integer, 0), 0);
    v_piece  text    := substr(p_text, v_offset + 1, 23998);
begin
    while octet_length(to_json(v_piece)::text) > 24000 loop
        v_piece := left(v_piece, length(v_piece) * 9 / 10);
    end loop;
    return jsonb_build_object('text', v_piece, 'length', length(p_text),
        'next_offset', case when v_offset + length(v_piece) < length(p_text) then v_offset + length(v_piece) end);
end $$;
