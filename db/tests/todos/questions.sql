-- Asking a person.
call set_up();
select create_todo('agent', 'inbox', 'a', p_max_attempts => 1), advance_clock('1 second'), add_todos('b'),
       set_admission_policy('agent', 'inbox',
           '{"max_in_flight": 1, "max_claims_per_window": 50, "window": {"period": "day"}}'),
       api('ada', 'create_notify_hook', '{"endpoint": "agent", "url": "https://a.test/", "types": ["todo.question"]}');
select lease_token from claim_next('agent', 'w') \gset

select expect(query, 'select ' || query, outcome) from (values
    ($$ ask('agent', id_of('a'), 'w', ' ') $$,                    'invalid_argument: question'),
    ($$ ask('agent', id_of('a'), 'w', repeat('x', 2001)) $$,      'invalid_argument: question'),
    ($$ ask('agent', id_of('a'), 'w', '?', null, '{null}') $$,    'invalid_argument: choices'),
    ($$ ask('agent', id_of('a'), 'w', '?', 'wrong token') $$,     'conflict'),
    ($$ ask('other', id_of('a'), 'w', '?') $$,                    'not_found'),
    ($$ answer('other', id_of('a'), 'Yes') $$,                    'not_found')) cases (query, outcome);

select is((ask('agent', id_of('a'), 'w', 'Merge?', :'lease_token', '{Yes,No}')).blocked_on, 'answer', 'ask blocks');
select expect('the place in flight is free, and the claim stays charged',
    $$ select in_flight, used from admission_status('agent', 'inbox') $$, '0, 1');
select expect('other work goes on', $$ select title from claim_next('agent', 'w') $$, 'b');
select expect_json('the question is listed', api('ada', 'list_questions'),
    '{"questions": [{"title": "a", "question": "Merge?", "choices": ["Yes", "No"], "question_number": 1}]}');

select is(send_hook_calls('down'), 'question a', 'a hook is called although the budget is full')
from generate_series(1, 3) try, advance_clock(try * interval '10 seconds');
select advance_clock('1 minute');
select expect_json('a hook that was down gets the question later', body,
    '{"type": "todo.question", "question": "Merge?", "choices": ["Yes", "No"]}')
from (select (select body from take_hook_calls())) taken;

select complete('agent', id_of('b'), 'w'), api('ada', 'answer', '{"answer": "Yes"}', id_of('a'));
select is(send_hook_calls(), '', 'that hook is not told of ready todos');
select expect_json('the next claim has the conversation', api('agent', 'claim_next'),
    '{"todo": {"attempt": 1, "conversation": [{"question": "Merge?", "answer": "Yes"}]}}');
select ask('agent', id_of('a'), 'agent', 'Deploy?');
select expect_error('a repeated answer does not answer the next question',
    api('ada', 'answer', '{"answer": "Yes", "question_number": 1}', id_of('a')), 'conflict');
select advance_clock('1 minute');
select is(send_hook_calls(), 'question a', 'the repeated call for an old question does not send the new one');

select answer('agent', id_of('a'), repeat('y', 2000)), claim('agent', id_of('a'), 'w'),
       ask('agent', id_of('a'), 'w', lpad(n::text, 2000, 'x'))
from generate_series(1, 12) n;
select answer('agent', id_of('a'), 'Last');
select api('agent', 'claim_next') as claimed \gset
select expect_json('a long conversation keeps its end', :'claimed',
    '{"todo": {"conversation": [{"answer": "Last"}], "conversation_truncated": true}}');
select cmp_ok(length(:'claimed'), '<', 9000, 'and is bounded');

select aggregate_statistics();
select expect('the metrics count the attempts that asked',
    $$ select name, value from metrics('totals') where labels->>'outcome' = 'asked' $$, 'todos_completed_total, 14');
