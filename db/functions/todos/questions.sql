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
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'ask', p_owner);
    v_now      timestamptz := switchboard_private.now();
    v_question jsonb       := checked_question(p_question, p_choices);
    v_todo     record;
begin
    select t.ctid as row_id, t.queue, t.claims into v_todo from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and is_claimed_by(t, p_owner, p_lease_token)
    for no key update;
    if not found then
        perform raise_not_claimed(v_endpoint, p_id);
    end if;

    perform record_attempts(array[v_todo.row_id], 'asked', v_now, v_question);
    update todos t
    set status = 'blocked', due_at = v_now, attempt = t.attempt - 1, result = v_question,
        owner = null, lease_token = null, claimed_at = null, progress = null
    where t.ctid = v_todo.row_id;
    perform add_hook_calls(v_endpoint.id, v_todo.queue, array[p_id], 'question', v_todo.claims),
            pg_notify('switchboard_internal', 'outbox'), notify_reopened_queues(v_endpoint);
    return read_todo(v_endpoint.id, null, p_id);
end $$;

comment on function switchboard.ask is
'Ends your claim with a question for a person, and returns the todo, which is blocked until the answer. The attempt is
given back. p_question: up to 2,000 bytes. p_choices: up to 10 suggested answers of up to 100 characters.
Errors: invalid_argument, not_found, conflict (not claimed by you).';


create or replace function switchboard.answer(
    p_endpoint text, p_id uuid, p_answer text, p_answered_by text default null, p_question_number integer default null)
returns switchboard.todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'answer');
    v_todo     record;
begin
    perform read_todo(v_endpoint.id, null, p_id), check_active(v_endpoint), check_message('answer', p_answer),
            check_length('answered_by', p_answered_by, 100);
    select t.ctid as row_id, t.claims into v_todo from todos t
    where t.endpoint_id = v_endpoint.id and t.id = p_id and has_open_question(t) is true
      and t.claims = coalesce(p_question_number, t.claims)
    for no key update;
    if not found then
        perform raise_error('conflict', 'this question is not open; somebody may have answered it already');
    end if;

    update attempts a
    set result = a.result
        || jsonb_build_object('answer', p_answer, 'answered_by', coalesce(p_answered_by, session_user))
    where a.endpoint_id = v_endpoint.id and a.todo_id = p_id and a.number = v_todo.claims;
    perform make_pending(v_endpoint, array[v_todo.row_id], p_reason => 'unblocked');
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
    select todo_answer(switchboard.ask((p_request.endpoint).slug, p_request.id, (p_request.caller).name,
        p_request.arguments->>'question', p_request.arguments->>'lease_token',
        array(select jsonb_array_elements_text(p_request.arguments->'choices'))))
$$;


create or replace function switchboard_private.op_answer(p_request request) returns jsonb
language sql
as $$
    select write_audit(p_request, p_request.id::text);
    select todo_answer(switchboard.answer((p_request.endpoint).slug, p_request.id, p_request.arguments->>'answer',
        (p_request.caller).name, (p_request.arguments->'question_number')::integer));
$$;


create or replace function switchboard_private.op_list_questions(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('questions', array(
        select t.result || jsonb_build_object('id', t.id, 'endpoint', endpoint_slug(e), 'queue', t.queue,
                                              'title', t.title, 'question_number', t.claims, 'asked_at', t.due_at)
        from unnest(p_request.endpoint_ids) e, lateral (
            select * from todos asked where endpoint_id = e and has_open_question(asked)
            order by due_at limit page_size(p_request)) t
        order by t.due_at limit page_size(p_request)))
$$;


-- Every blocked todo has due_at. The condition lets a query use the index todos_due.
create or replace function switchboard_private.has_open_question(p_todo todos) returns boolean
language sql immutable
as $$ select p_todo.status = 'blocked' and p_todo.due_at is not null and p_todo.blocked_by is null $$;


create or replace function switchboard_private.checked_question(p_question text, p_choices text[]) returns jsonb
language plpgsql
as $$
begin
    perform check_message('question', p_question);
    if cardinality(p_choices) > 10 or array_ndims(p_choices) > 1
       or exists (select from unnest(p_choices) c where (btrim(c) <> '' and length(c) <= 100) is not true) then
        perform raise_invalid('choices', 'must be at most 10 answers of 1 to 100 characters');
    end if;
    return jsonb_strip_nulls(jsonb_build_object('question', p_question, 'choices', nullif(p_choices, '{}')));
end $$;


-- The size is that of the JSON string, so that a claim has room for the last question and its answer.
create or replace function switchboard_private.check_message(p_name text, p_text text) returns void
language sql
as $$
    select raise_invalid(p_name, 'must be 1 to 2,000 bytes long')
    where (btrim(p_text) <> '' and octet_length(to_json(p_text)::text) - 2 <= 2000) is not true
$$;


-- The newest questions and answers that fit into p_bytes, oldest first.
create or replace function switchboard_private.conversation_json(p_todo switchboard.todo, p_bytes integer) returns jsonb
language plpgsql stable
as $$
begin
    return (
        select jsonb_strip_nulls(jsonb_build_object(
            'conversation', jsonb_agg(exchange order by number) filter (where bytes <= p_bytes),
            'conversation_truncated', nullif(max(bytes) > p_bytes, false)))
        from (select a.number, exchange, sum(octet_length(exchange::text)) over (order by a.number desc) as bytes
              from attempts a, lateral (select a.result - 'choices') x (exchange)
              where a.endpoint_id = p_todo.endpoint_id and a.todo_id = p_todo.id and a.outcome = 'asked') asked);
end $$;
