-- What operators can read and do beyond an agent's tools.
call set_up();

select create_todo('agent', 'inbox', 'Fix the Login page', to_jsonb(repeat('x', 200000)), 'ticket-7'),
       advance_clock('1 hour'), add_todos('100% broken'), add_todos('login', 'inbox', 'other');
select claim('agent', id_of('broken'), 'worker-9'),
       fail('agent', id_of('broken'), 'worker-9', '{"error": "disk full"}', p_retry => false);
select is(jsonb_path_query_array(api('ada', 'list_todos', jsonb_build_object('search', search)), '$.todos.title'),
          jsonb_build_array(title), 'a search for ' || search)
from (values ('login fix', 'Fix the Login page'), ('ticket-7', 'Fix the Login page'), ('%', '100%'), ('disk', 'broken'),
             ('worker-9', 'broken'), (left(id_of('100%')::text, 13), '100%')) cases (search, title);
select is(api('bob', 'list_todos', jsonb_build_object('search', id_of('broken'))), '{"todos": []}',
    'a search does not find a foreign id');
select is(length(api('ada', 'get_todo', '{}', id_of('Fix the Login page')) #>> '{todo,payload}'), 200000,
    'an operator gets the whole payload');

select * from add_webhook('github') \gset
select receive_delivery(:'token', '{}', '{"x-a": "b"}'), receive_delivery((add_webhook('generic')).token, '{}', '{}');
select id as event from events where webhook_id = :'webhook' \gset
select is(jsonb_path_query_array(api('ada', 'list_events', jsonb_build_object('webhook', :'webhook')), '$.events.id'),
    jsonb_build_array(:'event'), 'events are listed by webhook');
select expect_json('an event shows its todo', api('ada', 'get_event', '{}', :'event'),
    '{"event": {"headers": {"x-a": "b"}, "todo_state": "pending", "trust_mode": "signed"}}');

select expect_error('a replay cannot reach another person', api('ada', 'replay_event', '{"target": "other"}', :'event'),
    'forbidden: target');
select create_endpoint('second'), api('ada', 'replay_event', '{"target": "second"}', :'event');
select expect('a replay gives its target a todo and an event', $$
    select t.endpoint from events e join todos t on t.id = e.todo_id and t.event_id = e.id where e.endpoint = 'second'
    $$, 'second');
select is(
    jsonb_path_query_array(api('ada', 'list_audit', jsonb_build_object('subject', :'event')), '$.audit.operation'),
    '["replay_event"]', 'the audit log is listed by subject');

select api('ada', 'update_endpoint',
    '{"endpoint": "agent", "operations": ["create_webhook"], "webhook_source_types": ["github"]}');
select expect_error('an agent limited to github asks for ' || sender,
    api('agent', 'create_webhook', jsonb_build_object('queue', 'inbox', 'source_type', sender)), error)
from (values ('github', ''), ('generic', 'forbidden')) cases (sender, error);

select advance_clock('1 hour'), refresh_scan_hints(), api('ada', 'move_todo', '{"queue": "reviews"}', id_of('100%'));
select expect('a moved todo is in its new queue', $$ select title from claim_next('agent', 'w', '{reviews}') $$,
    '100%');
select expect_error('a claimed todo stays', api('ada', 'move_todo', '{"queue": "inbox"}', id_of('100%')), 'conflict');
