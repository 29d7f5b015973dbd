-- Todos that wait for other todos.
call set_up();
select create_endpoint('second'), add_todos('a b'), add_todos('c', 'inbox', 'second'), add_todos('x', 'inbox', 'other'),
       create_todo('agent', 'reviews', 'keyed', p_idempotency_key => 'k'), add_notify_hook();

select expect_error('after cannot name ' || what,
    api('ada', 'create_todo', '{"endpoint": "agent", "queue": "inbox", "title": "t"}'
                              || jsonb_build_object('after', array[id])), 'not_found: after')
from (values ('a foreign todo', id_of('x')::text), ('an unknown todo', gen_random_uuid()::text), ('a non-id', '?'))
    cases (what, id);
select expect('a todo cannot wait for itself',
    $$ select create_todo('agent', 'inbox', 't', '{}', 'k', p_after => array[id_of('keyed')]) $$,
    'invalid_argument: after');

select expect('a todo is blocked by unfinished todos, also on another endpoint', $$
    select state, blocked_on
    from create_todo('agent', 'inbox', 'last', p_after => array[id_of('a'), id_of('b'), id_of('c'), id_of('a')]) $$,
    'pending, todos');
select create_todos('agent', jsonb_build_array(jsonb_build_object(
    'queue', 'inbox', 'title', 'later', 'after', array[id_of('a')], 'available_at', clock() + '1 hour')));
select expect('claims skip it', $$ select title from claim_next('agent', 'w', '{inbox}', p_limit => 9) $$, 'a; b');
select expect('an answer does not unblock it', $$ select answer('agent', id_of('last'), 'Go') $$, 'conflict');
select complete_batch('agent', 'w', array[id_of('a'), id_of('b')]);
select expect('a start time still applies', $$ select status from todos where title = 'later' $$, 'scheduled');
select is(send_hook_calls(), '', 'nobody is notified yet');

select api('ada', 'cancel', '{}', id_of('c'));
select is(api('agent', 'get_todo', '{}', id_of('last')) #> '{todo,blocked_by}',
    jsonb_build_array(jsonb_build_object('id', id_of('c'), 'status', 'canceled')), 'a canceled todo is shown');
select api('ada', 'cancel', '{}', id_of('last'));
select is((retry('agent', id_of('last'))).blocked_on, 'todos', 'a retry does not skip the order');

select retry('second', id_of('c')), claim('second', id_of('c'), 'w'), complete('second', id_of('c'), 'w');
select is(send_hook_calls(), 'unblocked last', 'the last completion notifies');
select is(api('agent', 'claim_next', '{"queues": ["inbox"]}') #> '{todo,after}',
    jsonb_build_array(id_of('a'), id_of('b'), id_of('c')), 'it is claimed with the ids that it waited for');
select is((create_todo('agent', 'inbox', 't', p_after => array[id_of('a')])).blocked_on, null,
    'done todos do not block');

select count(create_todo('agent', 'inbox', 'many', p_after => array[first]))
from id_of('last') first, generate_series(1, 1000);
select expect('the number of dependents is limited',
    $$ select create_todo('agent', 'inbox', 't', p_after => array[id_of('last')]) $$, 'limit_exceeded');
select complete('agent', id_of('last'), 'agent');
select expect('one completion unblocks them all', $$ select distinct status from todos where title = 'many' $$,
    'pending');

-- A result is kept for as long as a todo that waits for it may need it.
select create_endpoint('slow'), update_endpoint('slow', p_retention_days => 1), add_todos('A B', 'inbox', 'slow');
select create_todo('slow', 'inbox', 'C', p_after => array[id_of('A'), id_of('B')]);
select complete('slow', id, 'w', '"from A"') from claim_next('slow', 'w');
select advance_clock('2 days'), prune(), complete('slow', id, 'w') from claim_next('slow', 'w');
select advance_clock('2 days'), prune(), fail('slow', id, 'w', p_retry => false) from claim_next('slow', 'w');
select prune(), retry('slow', id_of('C')), claim('slow', id_of('C'), 'w');
select is((get_todo('slow', id_of('A'))).result, '"from A"', 'a result outlives its retention while a todo needs it');
select complete('slow', id_of('C'), 'w'), prune();
select expect('it is deleted once that todo is done', $$ select title from list_todos('slow') $$, 'C');
