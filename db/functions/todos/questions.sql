-- A worker asks a person, and the todo is blocked until the answer comes.
-- The question and its answer are the result of the attempt that asked, so the history is also the conversation.

create or replace function switchboard.ask(
    p_endpoint    text,
    p_id          uuid,
    p_owner       text,
    p_question    text,
    p_lease_token text default null,
    p_choices     text[] default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'ask', p_owner);
    v_todo     todos;
begin
    perform check_message('question', p_question);
    if cardinality(p_choices) > 10 or array_ndims(p_choices) > 1
       or exists (select from unnest(p_choices) c where (btrim(c) <> '' and length(c) <= 100) is not true) then
        perform raise_invalid('choices', 'must be at most 10 answers of 1 to 100 characters');
    end if;
    v_todo := end_attempt(v_endpoint, p_id, p_owner, p_lease_token, 'asked',
        jsonb_strip_nulls(jsonb_build_object('question', p_question, 'choices', nullif(p_choices, '{}'))));
    if v_todo.id is null then
        perform raise_not_claimed(v_endpoint, p_id, p_owner, p_lease_token);
    elsif v_todo.status = 'blocked' then
        perform add_hook_calls(v_endpoint.id, v_todo.queue, array[p_id], 'question', v_todo.claims),
                pg_notify('switchboard_internal', 'outbox');
    end if;
    return as_todo(v_todo);
end $$;

comment on function switchboard.ask is
'Ends your claim with a question for a person, and returns the todo, which is blocked until the answer. The attempt is
given back. p_question: up to 2,000 bytes. p_choices: up to 10 suggested answers of up to 100 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you).';


create or replace function switchboard.answer(
    p_endpoint text, p_id uuid, p_answer text, p_answered_by text default null, p_question_number integer default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'answer');
    v_todo     todos     := lock_todo(v_endpoint.id, null, p_id);
begin
    perform check_active(v_endpoint), check_message('answer', p_answer),
            check_length('answered_by', p_answered_by, 250), checked_range('question_number', p_question_number, 1);
    if v_todo.blocked_on is distinct from 'answer' or v_todo.claims <> p_question_number then
        perform raise_error('conflict', 'this question is not open; somebody may have answered it already');
    end if;

    update attempts a
    set result = a.result
        || jsonb_build_object('answer', p_answer, 'answered_by', coalesce(p_answered_by, session_user))
    where a.endpoint_id = v_endpoint.id and a.todo_id = p_id and a.number = v_todo.claims;
    perform make_ready(v_endpoint, array[p_id], 'unblocked');
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.answer is
'Answers the open question of a todo, and returns the todo, which can be claimed again. todo_history shows both.
p_answer: any text of up to 2,000 bytes. p_answered_by: a name; the default is your login.
p_question_number: the number of the attempt that asked. Pass it to be sure that you do not answer a later question.
Errors: invalid_argument, not_found, conflict (the question is not open).';


create or replace function switchboard_private.op_ask(p_request request) returns jsonb
language sql
as $$
    select todo_response(switchboard.ask((p_request.endpoint).slug, p_request.id, lock_owner_if_forced(p_request),
        p_request.arguments->>'question', p_request.arguments->>'lease_token',
        array(select jsonb_array_elements_text(p_request.arguments->'choices'))))
$$;


create or replace function switchboard_private.op_answer(p_request request) returns jsonb
language sql
as $$
    select write_audit(p_request, p_request.id::text);
    select todo_response(switchboard.answer((p_request.endpoint).slug, p_request.id, p_request.arguments->>'answer',
        caller_name(p_request.caller), (p_request.arguments->'question_number')::integer));
$$;


create or replace function switchboard_private.op_list_questions(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'questions', array(
        select t.result || jsonb_build_object('id', t.id, 'endpoint', endpoint_slug(e), 'queue', t.queue,
                                              'title', t.title, 'question_number', t.claims, 'asked_at', t.asked_at)
        from unnest(p_request.endpoint_ids) e, lateral (
            select * from todos where endpoint_id = e and asked_at is not null
              and follows_before(p_request, 'questions', jsonb_build_object('asked_at', asked_at, 'id', id))
            order by asked_at, id limit page_size(p_request) + 1) t
        order by t.asked_at, t.id limit page_size(p_request) + 1), page_size(p_request))
$$;


-- The size is that of the JSON string, so that a claim has room for the last question and its answer.
create or replace function switchboard_private.check_message(p_name text, p_text text) returns void
language sql
as $$
    select raise_invalid(p_name, 'must be 1 to 2,000 bytes long')
    where (btrim(p_text) <> '' and octet_length(to_json(p_text)::text) - 2 <= 2000) is not true
$$;


-- The newest questions and answers that fit into 8,000 bytes, oldest first.
create or replace function switchboard_private.conversation_json(p_todo switchboard.todo) returns jsonb
language plpgsql stable
as $$
begin
    return (
        select jsonb_strip_nulls(jsonb_build_object(
            'conversation', jsonb_agg(exchange order by number) filter (where bytes <= 8000),
            'conversation_truncated', nullif(max(bytes) > 8000, false)))
        from (select a.number, exchange, sum(octet_length(exchange::text)) over (order by a.number desc) as bytes
              from attempts a, lateral (select a.result - 'choices') x (exchange)
              where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id and a.outcome = 'asked') asked);
end $$;
