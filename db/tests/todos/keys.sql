-- Concurrency keys: one todo at a time, in the order of asking.
call set_up();
create function tests.add(p_titles text, p_key text = 'k', p_fields jsonb = '{}') returns void language sql
as $$
    select create_todos('agent', jsonb_agg(
        jsonb_build_object('queue', 'inbox', 'title', title, 'concurrency_key', p_key) || p_fields))
    from string_to_table(p_titles, ' ') title;
    select advance_clock('1 second');
$$;
create function tests.claim_all() returns text language sql
as $$ select string_agg(title, ' ' order by title) from claim_next('agent', 'w', p_limit => 99) $$;
create function tests.do_work(p_title text) returns void language sql
as $$ select complete('agent', id_of(p_title), 'w'); select advance_clock('1 second') $$;

select expect('a key has a limit',
    $$ select create_todo('agent', 'inbox', 'x', p_concurrency_key => repeat('é', 257)) $$,
    'invalid_argument: concurrency_key');
select expect('the first todo gets the key',
    $$ select status, concurrency_key from create_todo('agent', 'inbox', 'a', p_concurrency_key => 'k') $$,
    'pending, k');
select expect('the second is blocked, even in another queue',
    $$ select status, blocked_on from create_todo('agent', 'reviews', 'b', p_concurrency_key => 'k') $$,
    'blocked, key');
select add('c', 'k', '{"priority": "high"}'), add('x', 'other key');
select expect('another endpoint has its own keys',
    $$ select status from create_todo('other', 'inbox', 'foreign', p_concurrency_key => 'k') $$, 'pending');
select is((select key_holder_id from todos where title = 'c'), id_of('a'), 'a blocked todo shows which has the key');
select is(api('agent', 'get_todo', '{}', id_of('c')) #>> '{todo,blocked_by,0,id}', id_of('a')::text, 'also over MCP');
select is(claim_all(), 'a x', 'one todo of each key is claimed');
select expect('not by its id either', $$ select claim('agent', id_of('b'), 'w') $$, 'conflict');
select do_work('x');

select release('agent', id_of('a'), 'w');
select is(claim_all(), 'a', 'a release keeps the key');
select fail('agent', id_of('a'), 'w');
select is(claim_all(), null, 'so does a retry, during its backoff');
select advance_clock('1 minute');
select is(claim_all(), 'a', 'and after it');
select advance_clock('1 hour');
select is(claim_all(), 'a', 'and an expired lease');

select add_todos('plain', 'reviews'), do_work('a');
select expect('the next one joins the back of its queue', $$ select title from claim_next('agent', 'w') $$, 'plain');
select is(claim_all(), 'b', 'in the order of asking, whatever the priority');
select do_work('plain'), ask('agent', id_of('b'), 'w', 'Why?'), add('d');
select is(claim_all(), 'c', 'a question passes the key on');
select expect('after the answer, the todo asks again', $$ select blocked_on from answer('agent', id_of('b'), 'So') $$,
    'key');
select fail('agent', id_of('c'), 'w', p_retry => false);
select is(claim_all(), 'd', 'a dead letter passes it on');
select is(retry_failed('agent', 'inbox'), 1, 'a dead letter is retried');
select do_work('d');
select is(claim_all(), 'b', 'and waits behind the others');
select do_work('b'), claim_all(), do_work('c');

select add('e', 'k', '{"max_attempts": 1}'), add('f'), claim_all(), advance_clock('1 hour');
select is(claim_all(), 'f', 'the expiry of the last attempt passes it on');
select do_work('f');

-- When a todo asks
select add_todos('first');
select add('later', 'k', jsonb_build_object('available_at', clock() + '1 minute')),
       add('dependent', 'k', jsonb_build_object('after', array[id_of('first')])), add('now');
select is(claim_all(), 'first now', 'a scheduled todo and a dependent one have not asked yet');
select advance_clock('2 minutes'), add('last'), do_work('first'), do_work('now');
select is(claim_all(), 'later', 'a scheduled todo has asked at its start time');
select do_work('later');
select is(claim_all(), 'last', 'a dependent one asks when the others are done');
select do_work('last'), claim_all(), do_work('dependent');

select add('g'), claim_all(), add('h1 h2 h3', 'k', jsonb_build_object('available_at', clock() + '1 minute'));
select create_todo('agent', 'inbox', 'free', p_available_at => clock() + '2 minutes'), advance_clock('3 minutes');
select expect('due todos that wait for their key do not hide others',
    $$ select title from claim_next('agent', 'w') $$, 'free');
select do_work('free'), do_work('g'), cancel_by_key('agent', 'k');

-- Batches
select add('p1'), add('p2'), add('p3', 'k', '{"idempotency_key": "p"}'), cancel_by_key('agent', 'k');
select add('p4', 'k', '{"idempotency_key": "p"}'), cancel_by_key('agent', 'k');
select api('ada', 'change_todos', '{"action": "retry", "all_matching": true, "search": "p", "status": "canceled"}');
select expect('a bulk retry keeps the order, and takes the newest of each idempotency key',
    $$ select title, status from todos where title like 'p_' order by 1 $$,
    'p1, pending; p2, blocked; p3, canceled; p4, blocked');
select cancel_by_key('agent', 'k');
select create_todos('agent', '[
    {"queue": "inbox", "title": "i", "concurrency_key": "k", "idempotency_key": "3"},
    {"queue": "inbox", "title": "j", "concurrency_key": "k", "idempotency_key": "2"},
    {"queue": "inbox", "title": "y", "concurrency_key": "m", "idempotency_key": "1"},
    {"queue": "inbox", "title": "z", "concurrency_key": "m"}]');
select is(claim_all(), 'i y', 'a batch asks in its own order');
select add_notify_hook(), complete_batch('agent', 'w', array[id_of('i'), id_of('y')]);
select is(send_hook_calls(), 'unblocked j; unblocked z', 'hooks are called when a todo gets its key');
select is(claim_all(), 'j z', 'complete_batch passes on each key');
select advance_clock('-1 hour'), add('n1'), advance_clock('-1 hour'), add('n2'), do_work('j');
select is(claim_all(), 'n1', 'the order holds when the clock is put back');

select advance_clock('3 hours'), prune();
select add('o');
select is((select blocked_on from todos where title = 'o'), 'key', 'prune keeps the keys that are in use');
select revoke_endpoint('agent');
select is_empty($$ select from todos where endpoint = 'agent' and finished_at is null $$, 'revoking ends all of them');
