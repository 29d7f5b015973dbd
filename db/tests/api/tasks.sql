-- MCP tasks. isolation/tasks.spec has the races.
call set_up();
create function tests.wait(p_arguments jsonb = '{}', p_caller text = 'agent') returns text language sql as $$
    select open_task(credential, '{"wait_seconds": 3600}' || p_arguments)->>'id' from callers where name = p_caller
$$;
create function tests.task(p_method text, p_id text, p_caller text = 'agent') returns jsonb language sql as $$
    select call_task(credential, 'tasks/' || p_method, p_id) from callers where name = p_caller
$$;

select wait('{"queues": ["inbox"], "lease_ttl_seconds": 60}') as first, wait() as cancelled \gset
select add_todos('review', 'reviews');
select expect_json('a task waits for its queues', task('get', :'first'),
    '{"status": "working", "keep_until": "2030-01-07T14:00:00+00:00"}');
select add_todos('a'), task('cancel', :'cancelled'), task('update', :'first');
select expect_json('a cancelled task stays cancelled', task('get', :'cancelled'), '{"status": "cancelled"}');
select expect(format('%s with a foreign, unknown or malformed id', method),
              format('select task(%L, %L, ''other'')', method, id), 'not_found')
from unnest('{get,cancel,update}'::text[]) method, unnest(array[:'first', gen_random_uuid()::text, '?']) id;
select expect('none of this claims', 'select distinct state from todos', 'pending');

select task('get', :'first') as response \gset
select expect_json('a poll claims with the arguments of the call', :'response',
    '{"status": "completed", "response": {"todo": {"title": "a", "lease_expires_at": "2030-01-07T12:01:02+00:00"}}}');
select task('cancel', :'first'), task('cancel', :'first');
select expect('cancelling afterwards releases the todo and gives the attempt back',
    $$ select state, attempt from get_todo('agent', id_of('a')) $$, 'pending, 0');
select claim('agent', id_of('a'), 'agent', 60), task('cancel', :'first');
select is((get_todo('agent', id_of('a'))).state, 'claimed', 'cancelling does not release a later claim');
select advance_clock('2 minutes'), reap_expired();
select is(task('get', :'first'), :'response', 'the response stays the same after the lease has ended');

select wait('{"queues": ["reviews"]}') as renewed \gset
select task('get', :'renewed'), advance_clock('1 second');
select heartbeat('agent', id_of('review'), 'agent'), task('cancel', :'renewed');
select is((complete('agent', id_of('review'), 'agent')).state, 'done', 'cancelling does not release a renewed lease');

-- Time and pruning
select pause_queue('agent', 'inbox'), wait() as paused, wait('{"lease_ttl_seconds": 86400}') as long \gset
select expect_json('a task waits while its queue is paused', task('get', :'paused'), '{"status": "working"}');
select advance_clock('119 minutes'), prune();
select expect_json('when the time is up, the response is empty and says why', task('get', :'paused'),
    '{"status": "completed", "response": {"empty": true, "deferred": [{"queue": "inbox"}]}}');
select resume_queue('agent', 'inbox'), task('get', :'long');
select advance_clock('2 minutes'), prune();
select expect('a task is deleted after keep_until', format('select task(''get'', %L)', :'paused'), 'not_found');
select expect_json('but not during its lease', task('get', :'long'), '{"response": {"todo": {"title": "a"}}}');

-- The limit
select wait() as polled, wait() as forgotten, advance_clock('1 second') \gset
select is(count(wait()), 98::bigint, 'an endpoint has at most 100 open tasks') from generate_series(1, 99);
select isnt(wait(p_caller => 'other'), null, 'another endpoint has its own limit');
select advance_clock('60 seconds');
select task('get', :'polled');
select is(count(wait()), 1::bigint, 'a new task replaces a forgotten one') from generate_series(1, 2);
select expect_json('the forgotten task ends as empty', task('get', :'forgotten'), '{"response": {"empty": true}}');

-- Changes of the endpoint
select advance_clock('1 second');
select wait('{"queues": ["reviews"]}') as reviews, credential as old from callers where name = 'agent' \gset
update callers set credential = rotate_credential('agent') where name = 'agent';
select throws_ok(format('select call_task(%L, ''tasks/get'', %L)', :'old', :'polled'), 'SB401');
select throws_ok($$ select wait(p_caller => 'ada') $$, 'SB401');
select expect_json('a task continues with the new credential', task('get', :'polled'), '{"status": "working"}');
select update_endpoint('agent', p_queues => '{inbox}');
select expect_error('a task ends when it loses its queue', task('get', :'reviews')->'response', 'forbidden: queue');
select update_endpoint('agent', p_operations => '{get_todo}');
select expect_error('or claim_next', task('get', :'polled')->'response', 'forbidden');
select revoke_endpoint('agent');
select throws_ok(format('select task(''get'', %L)', :'long'), 'SB401');
select prune();
select expect('the tasks of a revoked endpoint are deleted', 'select count(*) from switchboard_private.tasks', '1');
