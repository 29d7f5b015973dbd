-- What the grant forbids cannot be had in another way.
call set_up();
select add_todos('a b c'), pause_queue('agent', 'reviews', null, 'secret'), gen_random_uuid() as stream \gset
prepare ring as select title from take_doorbell('agent', :'stream', null);

select expect('a stream rings', 'execute ring', 'a');
select update_endpoint('agent', p_operations => '{create_todo,create_notify_hook}');
select expect('but not once the endpoint may neither claim nor read', 'execute ring', '');
select expect_error('nor can its agent send the titles to a hook',
    api('agent', 'create_notify_hook', '{"url": "https://example.com/"}'), 'forbidden');
select isnt(add_notify_hook(), null, 'its owner can');
select update_endpoint('agent', p_operations => '{list_todos}');
select expect('an endpoint that may read gets rings', 'execute ring', 'b');

select fail('agent', id, 'w', '"secret"') from claim_next('agent', 'w');
create role tap_reader in role switchboard_worker;
select bind_login('agent', 'tap_reader');
set session authorization tap_reader;
select expect('the view attempts needs get_todo, as todo_history does', 'select result from attempts', '');
select expect('admission_status needs its grant', 'select admission_status(null)', 'forbidden');
select expect('and so do the budgets in the view queues',
    'select queue, pending, budget_status, pause_reason from queues order by 1',
    'inbox, 2, null, null; reviews, 0, null, null');
reset session authorization;

select update_endpoint('agent', p_operations => '{default}');
set session authorization tap_reader;
select expect('the default grant has both', 'select result, pause_reason from attempts, admission_status(null)',
    'secret, secret');
reset session authorization;

select update_endpoint('agent', p_operations => '{retry,move_todo}');
select is(api('agent', 'move_todo', '{"queue": "reviews"}', id_of('a')) #>> '{todo,title}', '',
    'move_todo does not show a todo to an agent that may not read it');
select is(api('agent', 'retry', '{}', id_of('a')) #>> '{todo,title}', '', 'nor does retry');
select is(api('ada', 'move_todo', '{"queue": "inbox"}', id_of('a')) #>> '{todo,title}', 'a', 'its owner sees it');
select api('ada', 'cancel', '{}', id_of('a'));
set session authorization tap_reader;
select expect('a bound login does not', $$ select status, title, payload from retry(null, id_of('a')) $$,
    'pending, , null');
reset session authorization;
