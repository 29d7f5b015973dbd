-- Todos as JSON. Answers stay under 32 KiB, because MCP clients drop larger ones together with the lease token.
-- Whatever is cut is marked with "<field>_truncated", and get_todo reads it in pieces.

create or replace function switchboard_private.max_answer_bytes() returns integer
language sql immutable
as $$ select 30000 $$;


-- A todo without its payload, its result and its null fields.
create or replace function switchboard_private.todo_summary(p_todo switchboard.todo) returns jsonb
language plpgsql stable
as $$
begin
    p_todo.payload := null;
    p_todo.result  := null;
    return jsonb_strip_nulls(to_jsonb(p_todo));
end $$;


create or replace function switchboard_private.todo_answer(p_todo switchboard.todo) returns jsonb
language sql stable
as $$ select jsonb_build_object('todo', todo_summary(p_todo)) $$;


-- A whole todo, with what its previous attempt left. The payload gets what remains of p_bytes.
create or replace function switchboard_private.todo_json(
    p_todo switchboard.todo, p_bytes integer, p_result_bytes integer)
returns jsonb
language plpgsql
as $$
declare
    v_json jsonb := todo_summary(p_todo) || bounded_field('result', p_todo.result, p_result_bytes) || coalesce((
        select jsonb_build_object('previous',
            jsonb_strip_nulls(jsonb_build_object('outcome', a.outcome, 'ended_at', a.ended_at))
            || bounded_field('progress', to_jsonb(a.progress), 4100)
            || bounded_field('result', case when a.outcome <> 'asked' then a.result end, 2000))
        from attempts a where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id
        order by a.number desc limit 1), '{}');
begin
    v_json := v_json || dependencies_json(p_todo.id);
    v_json := v_json || conversation_json(p_todo, least(p_bytes - octet_length(v_json::text), 8000));
    return v_json || bounded_field('payload', p_todo.payload, greatest(p_bytes - octet_length(v_json::text), 100));
end $$;


-- One todo for the caller. Operators get its whole payload and result.
create or replace function switchboard_private.todo_for(
    p_request request, p_todo switchboard.todo, p_bytes integer default max_answer_bytes())
returns jsonb
language sql
as $$
    select case (p_request.caller).role when 'agent' then todo_json(p_todo, p_bytes, 4000)
                else todo_json(p_todo, 10000000, 1000000) end
$$;


create or replace function switchboard_private.claim_answer(
    p_request request, p_todo switchboard.todo, p_bytes integer default max_answer_bytes())
returns jsonb
language plpgsql
as $$
declare
    v_answer jsonb := jsonb_build_object('todo', todo_for(p_request, p_todo, p_bytes));
begin
    if p_todo.queue = any ((p_request.endpoint).limited_queues) then
        select v_answer || jsonb_build_object('admission', to_jsonb(b)) into v_answer
        from (select max_in_flight, in_flight, max_claims_per_window, used, remaining, window_resets_at
              from read_budget(p_todo.endpoint_id, p_todo.queue)) b;
    end if;
    return v_answer;
end $$;


-- {"admission": ...} for a pending todo that a budget or a pause holds back, otherwise {}.
create or replace function switchboard_private.todo_deferral(p_todo switchboard.todo) returns jsonb
language sql
as $$
    select coalesce((
        select jsonb_build_object('admission', deferral_json(b) - 'queue')
        from admission_policies p, read_budget(p.endpoint_id, p.queue) b
        where p_todo.state = 'pending' and p.endpoint_id = p_todo.endpoint_id and p.queue = p_todo.queue
          and b.status <> 'open'), '{}')
$$;


-- {p_name: p_value} if it fits. Otherwise the value becomes a string with the beginning of its JSON text.
create or replace function switchboard_private.bounded_field(p_name text, p_value jsonb, p_bytes integer) returns jsonb
language sql stable
as $$
    select case
        when p_value is null then '{}'
        when octet_length(p_value::text) <= p_bytes then jsonb_build_object(p_name, p_value)
        else jsonb_build_object(p_name, fit_text(p_value::text, p_bytes), p_name || '_truncated', true) end
$$;


-- {p_name: p_items}. If that is too long for an agent, the items come without p_long_fields.
create or replace function switchboard_private.bounded_list(
    p_request request, p_name text, p_items jsonb[], p_long_fields text[])
returns jsonb
language sql stable
as $$
    select case when (p_request.caller).role = 'agent' and octet_length(to_jsonb(p_items)::text) > 30000
        then jsonb_build_object(p_name, array(select item - p_long_fields from unnest(p_items) item),
                                'omitted_fields', p_long_fields)
        else jsonb_build_object(p_name, p_items) end
$$;


-- A page of a list. Pass up to page_size + 1 items: the extra one shows that there is a next page.
create or replace function switchboard_private.page_answer(p_request request, p_name text, p_items jsonb[])
returns jsonb
language sql stable
as $$
    select case when cardinality(p_items) > size
        then jsonb_build_object(p_name, p_items[:size], 'next_before', p_items[size]->'id')
        else jsonb_build_object(p_name, p_items) end
    from page_size(p_request) size
$$;


-- The piece of a long text that starts at the argument "offset", in characters. next_offset is null at the end.
create or replace function switchboard_private.text_piece(p_text text, p_request request) returns jsonb
language plpgsql stable
as $$
declare
    v_offset integer := coalesce((p_request.arguments->'offset')::integer, 0);
    v_piece  text    := fit_text(substr(p_text, v_offset + 1, 24000), 24000);
    v_next   integer := v_offset + length(v_piece);
begin
    return jsonb_build_object('text', v_piece, 'length', length(p_text),
                              'next_offset', case when v_next < length(p_text) then v_next end);
end $$;


-- A prefix of the text that takes at most p_bytes as a JSON string.
create or replace function switchboard_private.fit_text(p_text text, p_bytes integer) returns text
language plpgsql stable
as $$
declare
    v_text text := left(p_text, p_bytes - 2);
begin
    while octet_length(to_json(v_text)::text) > p_bytes loop
        v_text := left(v_text, length(v_text) * 9 / 10);
    end loop;
    return v_text;
end $$;
