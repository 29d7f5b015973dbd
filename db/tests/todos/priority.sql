-- The order of claims, doorbells and hook calls.
call set_up();
create function tests.add(p_title text, p_priority text, p_queue text = 'inbox', p_assignee text = null,
                          p_in interval = null)
returns void language sql
as $$
    select create_todo('agent', p_queue, p_title, p_priority => p_priority, p_assignee => p_assignee,
                       p_available_at => clock() + p_in);
    select advance_clock('1 second');
$$;
create function tests.claim_one_by_one(p_owner text = 'w', p_queues text[] = null) returns text language sql
as $$
    select string_agg(t.title, ' ' order by n)
    from generate_series(1, 10) n, claim_next('agent', p_owner || '/' || n, p_queues) t
$$;

select expect('a todo is normal unless told otherwise',
    $$ select priority from create_todo('agent', 'inbox', 'first') $$, 'normal');
select expect('an unknown priority', $$ select create_todo('agent', 'inbox', 'x', p_priority => 'urgent') $$,
    'invalid_argument: priority');
select expect('also in a batch',
    $$ select create_todos('agent', '[{"queue": "inbox", "title": "x", "priority": 1}]') $$,
    'invalid_argument: priority');

select advance_clock('1 second'), advance_hints();
select add('low', 'low'), add('second', 'normal', 'reviews'), add('high', 'high', 'reviews'), add('high2', 'high');
select is(claim_one_by_one(), 'high high2 first second low', 'the highest of all queues, and the oldest within it');
select add('c', 'low'), add('b', 'normal'), add('a', 'high'), refresh_scan_hints(), advance_hints();
select is(claim_one_by_one('w', '{inbox}'), 'a b c', 'from one queue, and after maintenance');
select add('e', 'normal'), add('f', 'low', 'inbox', 'agent'), add('d', 'high', 'reviews', 'agent');
select is(claim_one_by_one('agent'), 'd e f', 'assigned todos');
select add('i', 'low', p_in => '5 s'), add('h', 'normal'), add('g', 'high', p_in => '9 s'), advance_clock('10 s');
select is(claim_one_by_one(), 'g h i', 'todos whose time has come');

select add('l', 'low', 'reviews'), add('k', 'normal', 'reviews'), add('j1', 'high', 'reviews'), add('j2', 'high');
select expect('a batch takes the higher priorities of all queues first',
    $$ select title from claim_next('agent', 'w', p_limit => 3) order by 1 $$, 'j1; j2; k');
select claim_one_by_one();
select complete('agent', id, owner) from todos where state = 'claimed';

select set_admission_policy('agent', 'inbox', '{"max_in_flight": 2}');
select add('m', 'high'), add('n', 'normal'), add('o', 'normal'), add('p', 'low'), add('q', 'low', 'reviews');
select expect('a budget counts all priorities of a batch',
    $$ select title from claim_next('agent', 'w', p_limit => 9) order by 1 $$, 'm; n; q');
select add('r', 'high');
select is(claim_one_by_one(), null, 'and holds back the highest');
select clear_admission_policy('agent', 'inbox');

select advance_hints();
select expect('an operator changes the priority', $$ select priority from set_priority('agent', id_of('p'), 'high') $$,
    'high');
select expect_json('also through the API', api('ada', 'set_priority', '{"priority": "low"}', id_of('r')),
    '{"todo": {"priority": "low"}}');
select is(claim_one_by_one(), 'p o r', 'and claims follow it');
select expect('not of a claimed todo', $$ select set_priority('agent', id_of('p'), 'low') $$, 'conflict');
select expect('it is required', $$ select set_priority('agent', id_of('p'), null) $$, 'invalid_argument: priority');

select advance_clock('1 minute'), add('waits', 'normal'), advance_hints();
select advance_clock('-5 seconds'), add('late', 'high'), advance_clock('5 seconds');
select is(claim_one_by_one(), 'late waits', 'a high todo goes first even if its transaction commits late');

select add('lowest', 'low'), advance_hints();
select advance_clock('-5 seconds'), add('late2', 'normal'), advance_clock('5 seconds');
select is(claim_one_by_one(), 'late2 lowest', 'and so does a normal one');

select claim('agent', id, 'w') from create_todo('agent', 'inbox', 'holder', p_concurrency_key => 'k');
select create_todo('agent', 'inbox', 'behind', p_priority => 'high', p_concurrency_key => 'k',
                   p_available_at => clock() + '1 second') from generate_series(1, 3);
select add('urgent', 'high', p_in => '2 s'), add('routine', 'low'), advance_clock('5 seconds');
select is(claim_one_by_one(), 'urgent routine', 'due todos that wait for their key do not hide a high one');

select add_notify_hook();
select add('u', 'low'), add('t', 'normal'), add('v', 'normal'), add('s', 'high', 'reviews');
select set_priority('agent', id_of('v'), 'low');
select is((select string_agg(c.body->>'summary', ' ' order by c.ordinality)
           from switchboard_server.take_hook_calls(9) with ordinality c), 's t u v', 'hook calls go by priority');
select is((select title from ring('agent')), 's', 'and so does the doorbell');
