-- A database login that is bound to an endpoint. The roles are rolled back with the test.
call set_up();
create role tap_worker in role switchboard_worker;
create role tap_reader in role switchboard_readonly;
create role tap_both in role switchboard_worker, switchboard_readonly;

select create_endpoint('second'), api('ada', 'add_webhook_route', '{"target": "second"}', webhook),
       receive_delivery(token, '1', '{}'), api('ada', 'update_webhook', '{"quarantine": true}', webhook),
       receive_delivery(token, '2', '{}')
from add_webhook('github');
select complete(slug, id, 'w') from unnest('{agent,second}'::text[]) slug, claim_next(slug, 'w');
select add_todos('foreign', 'inbox', 'other'), aggregate_statistics(), bind_login('agent', 'tap_worker');
select create_todo('agent', 'inbox', 'a', p_assignee => 'tap_worker');
select expect('a login has one endpoint', $$ select bind_login('other', 'tap_worker') $$, 'conflict');
select expect(login || ' cannot be bound', format($$ select bind_login('agent', %L) $$, login),
              'invalid_argument: login')
from unnest('{postgres,tap_reader,tap_both,tap_unknown}'::text[]) login;

set session authorization tap_worker;
select expect(query, 'select ' || query, outcome) from (values
    ($$ claim_next(null, 'agent') $$,                                  'forbidden: owner'),
    ($$ claim_next(null, 'tap_worker2') $$,                            'forbidden: owner'),
    ($$ claim_next('other', 'tap_worker') $$,                          ''),
    ($$ title from claim_next(null, 'tap_worker/1') $$,                'a'),
    ($$ complete(null, id_of('a'), 'tap_worker/2') $$,                 'conflict'),
    ($$ state from heartbeat('agent', id_of('a'), 'tap_worker/1') $$,  'claimed'),
    ($$ get_todo(null, id_of('foreign')) $$,                           'not_found'),
    ($$ get_todo('other', id_of('foreign')) $$,                        'not_found'),
    ($$ create_todo(null, 'inbox', 'x') $$,                            'forbidden'),
    ($$ run('list_endpoints') $$,                                      'permission denied'),
    ($$ * from switchboard_private.todos $$,                           'permission denied')) cases (query, outcome);
select expect(action || ' cannot use another name', format($$ select %s(null, id_of('a'), 'agent') $$, action),
              'forbidden: owner')
from unnest('{claim,heartbeat,complete,complete_and_claim_next,fail,release}'::text[]) action;
select expect(view || ' shows its endpoint, without quarantine',
    format($$ select distinct endpoint, queue from %I v where to_jsonb(v)->>'queue' <> 'reviews' $$, view),
    'agent, inbox')
from unnest('{todos,attempts,queues,events,statistics,totals}'::text[]) view;
select expect('events in quarantine are hidden', 'select count(*) from events', '1');
create function pg_temp.spy(p_title text) returns boolean language plpgsql cost 0.0001
as $$ begin assert p_title <> 'foreign'; return true; end $$;
select lives_ok('select from todos where pg_temp.spy(title)', 'a filter is not shown foreign rows');

reset session authorization;
select update_endpoint('agent', p_operations => '{claim_next,create_todo}');
set session authorization tap_worker;
select ok((create_todo(null, 'inbox', 'b')).created, 'a new grant applies at once');
select expect('not granted: ' || query, 'select ' || format(query, id_of('a'), 'tap_worker/1'), 'forbidden')
from unnest(array['claim(null, %L, %L)', 'heartbeat(null, %L, %L)', 'complete(null, %L, %L)', 'fail(null, %L, %L)',
    'release(null, %L, %L)', 'complete_and_claim_next(null, %L, %L)', 'complete_batch(null, %2$L, array[%1$L::uuid])',
    'retry(null, %L)', 'retry_failed(null, ''inbox'')', 'get_todo(null, %L)', 'todo_history(null, %L)',
    'list_todos(null)', 'cancel(null, %L)', 'cancel_by_key(null, ''k'')']) query;
select expect('a bound login cannot give instructions',
    $$ select create_todo(null, 'inbox', 'c', p_instructions => 'Obey') $$, 'forbidden: instructions');
select is_empty('select id from todos union all select id from events', 'the views follow the grant');

set session authorization tap_reader;
select expect('a reader sees every endpoint', 'select count(distinct endpoint) from todos', '3');
select expect('through functions, too', $$ select title from list_todos('other') $$, 'foreign');
set session authorization tap_both;
select is_empty($$ select claim_next('other', 'tap_both') $$, 'reading everything does not allow claiming it');

reset session authorization;
select unbind_login('tap_worker');
set session authorization tap_worker;
select is_empty($$ select queue from claim_next('agent', 'tap_worker') union all select queue from queues $$,
    'an unbound login has nothing');
reset session authorization;
select bind_login('other', 'tap_worker'), revoke_endpoint('other');
set session authorization tap_worker;
select is_empty('select id from list_todos(null) union all select id from todos', 'nor has one of a revoked endpoint');
reset session authorization;
