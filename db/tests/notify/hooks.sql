-- Managing notify hooks, and the tries of their calls.
call set_up();
select add_notify_hook() as hook \gset

select create_todo('agent', 'inbox', E'two\nlines', '"private"', null, 'bug', 'ci');
select * from take_hook_calls() \gset
select is(:'body'::jsonb - 'todo_id', '{"type": "todo.ready", "reason": "created", "queue": "inbox", "kind": "bug",
    "source": "ci", "summary": "two lines", "endpoint": "agent", "attempt": 0,
    "created_at": "2030-01-07T12:00:00+00:00"}', 'the body has no payload');
select is((:'body'::jsonb->>'todo_id')::uuid, id_of(E'two\nlines'), 'it names the todo');
select is_empty('select take_hook_calls()', 'a call is given to one server at a time');
select run('rotate_notify_hook', jsonb_build_object('id', :'hook'), 'new'), advance_clock('15 seconds');
select expect('an unreported call comes again with the same id, and with both secrets after a rotation',
    $$ select id, try, encrypted_secrets = '{new,secret}' from take_hook_calls() $$, :'id' || ', 2, true');
select finish_hook_call('agent', :'id', 1), finish_hook_call('other', :'id', 2), advance_clock('15 seconds');
select is(send_hook_calls('503'), 'created two lines', 'reports of an earlier try or another endpoint are ignored');
select advance_clock('29 seconds');
select is(send_hook_calls(), '', 'there is no fourth try');
select aggregate_statistics();
select expect('the outcome is counted once', $$ select counter, total from totals where counter ~ '^hook' $$,
    'hook:created:failed, 1');

select add_todos('1 2 3 4 5 6 7 8 9 10');
select send_hook_calls('503'), advance_clock('5 seconds') from generate_series(1, 3);
select expect_json('many failures in a short time do not switch a hook off', api('ada', 'list_notify_hooks'),
    '{"hooks": [{"status": "failing", "last_error": "503", "failing_since": "2030-01-07T12:00:30+00:00"}]}');
select advance_clock('24 hours'), add_todos('a'), send_hook_calls('503'), advance_clock('1 minute'), add_todos('b');
select expect_json('a day of failures does', api('ada', 'list_notify_hooks'),
    '{"hooks": [{"status": "disabled", "calls_pending": 2}]}');
select advance_clock('58 minutes');
select is(send_hook_calls(), '', 'it is then not called');
select is(sweep_stalled(), 0, 'or nudged');
select advance_clock('1 minute');
select is(send_hook_calls(), 'created a', 'one call is tried after an hour');
select is(send_hook_calls(), 'created b', 'its success switches the hook on, and nothing was dropped');
select is(send_hook_calls(), 'missed two lines', 'it learns of the todos whose calls have failed');

select add_todos('c d e f'), add_todos('urgent', 'reviews');
select expect('a long queue delays no other; the old secret has expired',
    $$ select body->>'summary', encrypted_secrets = '{new}' from take_hook_calls(2) order by 1 $$,
    'c, true; urgent, true');
select api('ada', 'delete_notify_hook', p_id => :'hook');
select is(send_hook_calls(), '', 'a deleted hook is not called');

select expect_error(url, api('ada', 'create_notify_hook', jsonb_build_object('endpoint', 'agent', 'url', url)),
                    'invalid_argument: url')
from unnest(array['file:///etc', 'https://u:p@example.com', E'https://example.com/\n', 'example.com']) url;
\set arguments '{"endpoint": "agent", "url": "https://example.com/?token=hidden"}'
select expect('a hook needs a secret', format($$ select run('create_notify_hook', %L) $$, :'arguments'),
    'invalid_argument: signing_secret');
select run('create_notify_hook', :'arguments', 'secret') from generate_series(1, 5);
select expect('an endpoint has at most 5 hooks', 'select add_notify_hook()', 'limit_exceeded');
select doesnt_match(concat(run('list_notify_hooks'), run('list_audit')), 'hidden|secret', 'lists show no secrets');
