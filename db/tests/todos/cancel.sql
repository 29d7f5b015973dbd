-- Canceling by id, by key and in bulk.
call set_up();
create function tests.marked(p_title text) returns uuid language sql
as $$
    select add_todos(p_title);
    select claim('agent', id_of(p_title), 'w');
    select id from cancel('agent', id_of(p_title), 'Closed');
$$;

select add_todos('a done');
select expect('a waiting todo ends at once',
    $$ select state, status, cancel_reason, cancel_requested from cancel('agent', id_of('a'), 'Not needed') $$,
    'failed, canceled, Not needed, false');
select expect('a repeated call changes nothing', $$ select cancel_reason from cancel('agent', id_of('a'), 'Other') $$,
    'Not needed');
select expect('retry brings it back', $$ select status, cancel_reason from retry('agent', id_of('a')) $$,
    'pending, null');
select cancel('agent', id_of('a')), complete('agent', id, 'w') from claim('agent', id_of('done'), 'w');
select expect('a done todo stays done', $$ select cancel('agent', id_of('done')) $$, 'conflict');
select expect('a foreign one is not found', $$ select cancel('other', id_of('a')) $$, 'not_found');

-- A claimed todo
select marked('b'), advance_clock('4 minutes');
select expect('heartbeat shows the mark, and extends the lease',
    $$ select status, cancel_requested, cancel_reason, (lease_expires_at - clock())::text
       from heartbeat('agent', id_of('b'), 'w') $$, 'claimed, true, Closed, 00:05:00');
select expect('complete still counts', $$ select status from complete('agent', id_of('b'), 'w') $$, 'done');
select add_notify_hook();
select expect(call || ' ends it as canceled', 'select status from ' || call, 'canceled')
from unnest(array[$$ fail('agent', marked('c'), 'w') $$, $$ fail('agent', marked('d'), 'w', p_retry => false) $$,
                  $$ release('agent', marked('e'), 'w') $$, $$ ask('agent', marked('f'), 'w', 'Why?') $$]) call;
select marked('g'), advance_clock('1 hour'), reap_expired();
select expect('and so does expiry', $$ select status from todos where title = 'g' $$, 'canceled');
select is(send_hook_calls(), '', 'no hook is called for them');
select aggregate_statistics();
select expect('they are no failures', 'select sum(failed + expired) from statistics', '0');
select expect('and no problems', $$ select p->>'kind' from jsonb_array_elements(run('list_problems')->'problems') p
    where p->>'kind' <> 'maintenance_late' $$, '');
select expect('the history says so', 'select distinct outcome from attempts order by 1', 'canceled; done');
select expect('a retried todo has no mark', $$ select cancel_requested from retry('agent', id_of('g')) $$, 'false');

select lease_token from claim('agent', id_of('g'), 'w') \gset
select cancel('agent', id_of('g')), fail('agent', id_of('g'), 'w', null, :'lease_token');
select is((fail('agent', id_of('g'), 'w', null, :'lease_token')).status, 'canceled', 'a repeated fail gets the same');

select expect_json('force ends a claim', api('ada', 'cancel', '{"force": true}', marked('h')),
    '{"todo": {"status": "canceled", "cancel_reason": "Closed"}}');
select expect('and its worker gets a conflict', $$ select complete('agent', id_of('h'), 'w') $$, 'conflict');

-- By key
select create_todo('agent', 'inbox', title, p_concurrency_key => key, p_available_at => clock() + delay)
from (values ('i', 'k', null), ('j', 'k', null), ('l', 'k', interval '1 hour'), ('m', 'other', null))
    todo (title, key, delay);
select create_todo('other', 'inbox', 'foreign', p_concurrency_key => 'k');
select create_todo('agent', 'inbox', 'dependent', p_after => array[id_of('j')]);
select claim('agent', id_of('i'), 'w'), set_admission_policy('agent', 'reviews', '{"max_in_flight": 1}');
select is(cancel_by_key('agent', 'k', 'Closed'), 3, 'cancel_by_key counts the live todos of the key');
select expect('it marks the claim, and ends the others',
    $$ select title, status, cancel_requested from todos where concurrency_key is not null order by title $$,
    'foreign, pending, false; i, claimed, true; j, canceled, false; l, canceled, false; m, pending, false');
select is(cancel_by_key('agent', 'k'), 0, 'a repeated call finds nothing');
select expect('the marked claim keeps its key',
    $$ select blocked_on from create_todo('agent', 'inbox', 'n', p_concurrency_key => 'k') $$, 'key');
select release('agent', id_of('i'), 'w');
select expect('until it ends', $$ select status from todos where title = 'n' $$, 'pending');
select expect_json('a todo that waits for a canceled one shows that',
    api('agent', 'get_todo', '{}', id_of('dependent')),
    '{"todo": {"blocked_by": [{"status": "canceled"}]}}');
select expect('the key is required', $$ select cancel_by_key('agent', '') $$, 'invalid_argument: concurrency_key');

-- Agents, and bulk
select expect_error(name || ' must be granted', api('agent', name, '{}', id_of('n')), 'forbidden')
from unnest('{cancel,cancel_by_key}'::text[]) name;
select update_endpoint('agent', p_operations => '{default,cancel,cancel_by_key}');
select is(api('agent', 'cancel_by_key', '{"concurrency_key": "k"}'), '{"canceled": 1}', 'then an agent can cancel');
select expect_error('but not with force', api('agent', 'cancel', '{"force": true}', id_of('m')),
    'invalid_argument: force');
select claim('agent', id_of('m'), 'w');
select expect_json('in bulk', api('ada', 'change_todos', '{"action": "cancel", "all_matching": true, "reason": "Old"}'),
    '{"changed": 2}');
select expect('a claim is only marked', $$ select title, status from todos where cancel_reason = 'Old' order by 1 $$,
    'dependent, canceled; m, claimed');
