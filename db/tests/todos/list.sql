-- The lists of operators: filters, order, search and reasons.
call set_up();
create function pg_temp.listed(p_arguments jsonb, p_field text = 'title') returns text language sql as $$
    select coalesce(string_agg(todo->>p_field, ' '), '')
    from jsonb_array_elements(api('ada', 'list_todos', p_arguments)->'todos') todo $$;

select add_todos('done dead_letter retrying scheduled blocked claimed pending');
select claim_next('agent', 'w', p_limit => 6);
select complete('agent', id_of('done'), 'w'), ask('agent', id_of('blocked'), 'w', 'May I?'),
       fail('agent', id_of('dead_letter'), 'w', '{"error": "No \"café\" here"}', p_retry => false),
       fail('agent', id_of('retrying'), 'w', '"Timeout"'),
       release('agent', id_of('scheduled'), 'w', null, '2031-01-01Z', 'Next year');

select is(pg_temp.listed(jsonb_build_object('status', status, 'sort', sort)), title, status || ', ' || sort)
from todos, unnest('{newest,oldest}'::text[]) sort;
select is(pg_temp.listed(jsonb_build_object('status', status), 'cause')::jsonb, cause::jsonb, 'the cause of ' || status)
from (values ('dead_letter', '{"text": "No \"café\" here"}'), ('pending', '{}'),
             ('retrying', '{"waits_for": "retry", "text": "Timeout"}'),
             ('blocked', '{"waits_for": "answer", "text": "May I?"}'),
             ('scheduled', '{"waits_for": "start", "outcome": "released", "text": "Next year"}')
     ) cases (status, cause);
select is(pg_temp.listed(jsonb_build_object('search', search)), titles, 'a search for ' || search)
from (values (' TIMEOUT retry ', 'retrying'), ('"Café"', 'dead_letter'), ('_', 'dead_letter'), ('error', ''),
             (right(id_of('done')::text, 8), 'done'), (id_of('claimed')::text, 'claimed')) cases (search, titles);
select is(pg_temp.listed(jsonb_build_object('sort', 'oldest', 'limit', 2, 'before', id_of('done'))),
    'dead_letter retrying', 'oldest first continues after the last id');
select is(pg_temp.listed(jsonb_build_object('search', 'ing', 'before', id_of('pending'))), 'retrying',
    'a search has pages');
select expect_error('agents cannot sort', api('agent', 'list_todos', '{"sort": "oldest"}'), 'invalid_argument: sort');

select create_todo('agent', 'reviews', 'waits', p_after => array[id_of('done'), id_of('dead_letter')]);
select is(pg_temp.listed('{"queue": "reviews"}', 'cause')::jsonb,
    jsonb_build_object('waits_for', 'todos', 'count', 1, 'stuck_on', 'dead_letter', 'id', id_of('dead_letter')),
    'a todo says that it waits for a dead letter');

select api('ada', 'move_todo', '{"queue": "reviews"}', id_of('pending'));
select add_todos('a b c', 'reviews');
update switchboard_private.todos set queued_at = clock() where title in ('pending', 'a');
select is(pg_temp.listed('{"status": "pending", "limit": 1}'), 'c', 'the order does not depend on queue positions');
