-- One action on many todos.
call set_up();
select add_todos('a b c d'), add_todos('foreign', 'inbox', 'other');
select claim_next('agent', 'w');

select expect_error('an empty selection does not mean all todos',
    api('ada', 'change_todos', '{"action": "cancel", "ids": []}'), 'invalid_argument: ids');
select expect_error('move needs a queue',
    api('ada', 'change_todos', '{"action": "move", "all_matching": true}'), 'invalid_argument: to_queue');
select is(api('ada', 'change_todos', jsonb_build_object(
        'action', 'cancel', 'ids', jsonb_build_array(id_of('b'), id_of('foreign'), 'malformed'))),
    '{"changed": 1, "skipped": 2, "remaining": 0}', 'foreign and unknown todos are skipped');

select expect_json(arguments, api('ada', 'change_todos', arguments::jsonb || '{"all_matching": true}'), answer::jsonb)
from (values ('{"action": "retry", "queue": "reviews"}',                  '{"changed": 0, "skipped": 0}'),
             ('{"action": "retry"}',                                      '{"changed": 1, "skipped": 0}'),
             ('{"action": "release"}',                                    '{"changed": 1, "skipped": 0}'),
             ('{"action": "move", "to_queue": "ungranted"}',              '{"changed": 0, "skipped": 4}'),
             ('{"action": "move", "to_queue": "reviews", "search": "c"}', '{"changed": 1, "skipped": 0}'),
             ('{"action": "move", "to_queue": "reviews"}',                '{"changed": 3, "skipped": 1}'))
    cases (arguments, answer);
select expect('a release overrides the worker', 'select outcome from attempts', 'overridden');
select expect_json('and is audited', api('ada', 'list_audit'), '{"audit": [{"operation": "release"}]}');

update switchboard_private.todos set queue = 'quarantine' where id = id_of('d');
select is(api('ada', 'change_todos', '{"action": "move", "to_queue": "inbox", "all_matching": true}'),
    '{"changed": 3, "skipped": 1, "remaining": 0}', 'moving all todos does not release those in quarantine');
select is(
    api('ada', 'change_todos', '{"action": "move", "to_queue": "inbox", "all_matching": true, "queue": "quarantine"}'),
    '{"changed": 1, "skipped": 0, "remaining": 0}', 'unless the filter asks for them');

select speed_up_clock();
select is(
    api('ada', 'change_todos', jsonb_build_object('action', 'cancel', 'all_matching', true, 'before', id_of('d'))),
    jsonb_build_object('changed', 1, 'skipped', 0, 'remaining', 2, 'next_before', id_of('c')),
    'a call starts below "before", stops in time and says where to continue');
select expect('the others are unchanged', $$ select title from todos where status <> 'pending' $$, 'c');
