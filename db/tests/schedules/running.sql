-- When a schedule creates a todo, and who may change it.
call set_up();  -- 12:00
create role tap_cron in role switchboard_cron;
create role tap_worker in role switchboard_worker;
create function tests.run_at(p_time text) returns integer language sql
as $$ select set_clock(('2030-01-07 ' || p_time || 'Z')::timestamptz); select run_schedules() $$;
create function tests.complete_all() returns bigint language sql
as $$ select count(complete('agent', id, 'w')) from claim_next('agent', 'w', p_limit => 9) $$;
create function tests.on_schedule(p_operation text) returns jsonb language sql
as $$ select api('ada', p_operation, '{"endpoint": "agent", "name": "hourly"}') $$;
create function tests.problems() returns jsonb language sql
as $$ select jsonb_path_query_array(api('ada', 'list_problems'), '$.problems[*] ? (@.kind starts with "schedule")') $$;

select is(set_schedule('agent', 'hourly', '@hourly', 'inbox', 'Check', 'UTC', '[1]', 'Do it.', 'high'),
          '2030-01-07 13:00Z', 'set_schedule returns the next time');
select is(run_at('12:59:59'), 0, 'nothing happens before it');
select advance_clock('1 second');
set session authorization tap_cron;
select is(run_schedules(), 1, 'then the job creates a todo');
reset session authorization;
select expect('with the settings of the schedule', $$
    select title, payload, instructions, priority, source, trust_mode from claim_next('agent', 'w') $$,
    'Check, [1], Do it., high, schedule:hourly, sql');
select fail('agent', id_of('Check'), 'w');

select is(array[run_at('14:00'), run_at('14:01'), run_at('15:00')], '{0,0,0}', 'it skips while the todo is live');
select is(problems(), '[]', 'two skips are no problem');
select run_at('16:00');
select expect_json('three are', problems(), jsonb_build_array(
    jsonb_build_object('kind', 'schedule_skipping', 'name', 'hourly', 'count', 3, 'id', id_of('Check'))));
select expect_error('it cannot be run by hand either', on_schedule('run_schedule'), 'conflict');
select complete_all();
select is(problems(), '[]', 'the problem ends with the todo');
select is(run_at('16:30'), 0, 'skipped times do not come back');
select is(array[run_at('19:30'), complete_all(), run_at('19:31')], '{1,1,0}', 'after downtime it creates one todo');
select expect('the view', 'select status, skips, last_todo_status, instructions from schedules',
    'active, 0, done, Do it.');

-- Replacing
select set_clock('2030-01-07 20:00:10Z');
select set_schedule('agent', 'hourly', '@hourly', 'inbox', 'New', 'utc');
select is(run_at('20:00:20'), 1, 'replacing does not lose a time that is due');
select complete_all(), set_schedule('agent', 'hourly', '@hourly', 'inbox', 'New');
select is(run_at('20:00:30'), 0, 'or repeat it');
select is(set_schedule('agent', 'hourly', '@hourly', 'inbox', 'New', 'Asia/Kolkata'), '2030-01-07 20:30Z',
    'another zone has other times');
select set_schedule('agent', 'hourly', '0 * * * *', 'inbox', 'New');

-- Pausing, and running by hand
select expect_json('pause', on_schedule('pause_schedule'), '{"schedule": {"status": "paused"}}');
select is(set_schedule('agent', 'hourly', '@hourly', 'inbox', 'New'), null, 'replacing keeps the pause');
select is(run_at('21:10'), 0, 'a paused schedule creates nothing');
select expect_json('except by hand', on_schedule('run_schedule'), '{"todo": {"title": "New"}}');
select complete_all(), on_schedule('resume_schedule');
select is(run_at('21:11'), 0, 'resuming does not catch up');
select set_clock('2030-01-07 22:00:10Z'), on_schedule('resume_schedule');
select is(array[run_at('22:00:20'), complete_all()], '{1,1}', 'resuming twice loses no time');

-- Schedules that cannot run
select set_schedule('agent', name, '@hourly', queue, name)
from (values ('a-queue', 'reviews'), ('a-zone', 'inbox')) broken (name, queue);
select update_endpoint('agent', '{inbox}');
update switchboard_private.schedules set tz = 'No/More' where name = 'a-zone';
select is(run_at('23:00'), 1, 'broken schedules do not stop the others');
select expect_json('they are problems', problems(), '[{"kind": "schedule_failing", "name": "a-queue",
    "invalid_field": "queue"}, {"kind": "schedule_failing", "name": "a-zone", "invalid_field": "tz"}]');
select expect_json('and can be read', api('ada', 'get_schedule', '{"endpoint": "agent", "name": "a-zone"}'),
    '{"schedule": {"status": "failing"}}');
select update_endpoint('agent', '{inbox,reviews}'), delete_schedule('agent', 'a-zone');
select is(problems(), '[]', 'until they are repaired');
select is(run_at('23:01'), 1, 'then the missed todo is created');
select expect('a deleted schedule is gone', $$ select delete_schedule('agent', 'a-zone') $$, 'not_found');

-- Agents and bound logins
select set_schedule('agent', 'hourly', '@hourly', 'inbox', 'Mine', p_instructions => 'Do it.'),
       set_schedule('other', 'foreign', '@yearly', 'inbox', 'Foreign'), bind_login('agent', 'tap_worker');
set session authorization tap_worker;
select is_empty('table schedules', 'a bound login needs list_schedules');
reset session authorization;
select update_endpoint('agent', '{inbox}', p_operations => '{default,set_schedule,list_schedules,delete_schedule}');
set session authorization tap_worker;
select expect('then it sees those of its queues', 'select name, instructions, payload from schedules',
    'hourly, null, null');
reset session authorization;
select is(jsonb_path_query_array(api('agent', 'list_schedules'), '$.schedules.name'), '["hourly"]', 'so does an agent');
select jsonb '{"name": "own", "cron": "@daily", "queue": "inbox", "title": "Own"}' as own \gset
select expect_error('an agent cannot write instructions',
    api('agent', 'set_schedule', :'own'::jsonb || '{"instructions": "x"}'), 'invalid_argument: instructions');
select expect_error(format('or call %s for %s', operation, name),
    api('agent', operation, arguments || jsonb_build_object('name', name)), 'forbidden')
from (values ('set_schedule', :'own'::jsonb), ('delete_schedule', '{}')) calls (operation, arguments),
     unnest('{hourly,a-queue}'::text[]) name;
select api('ada', 'set_schedule', :'own'::jsonb || '{"endpoint": "agent"}'), api('agent', 'set_schedule', :'own');
select expect_json('a todo has the trust mode of the last set_schedule',
    api('ada', 'run_schedule', '{"endpoint": "agent", "name": "own"}'), '{"todo": {"trust_mode": "agent"}}');
select is(api('agent', 'delete_schedule', '{"name": "own"}'), '{"deleted": true}', 'it can delete its own');
select expect_json('which is logged', api('ada', 'list_audit', '{"subject": "schedule:own"}'),
    '{"audit": [{"operation": "delete_schedule", "actor": "agent:agent", "before": {"cron": "@daily"}}]}');

-- Limits
select expect(arguments, format('select set_schedule(%s)', arguments), outcome) from (values
    ($$ '?', 'a', '@daily', 'inbox', 'a' $$,                            'not_found'),
    ($$ 'agent', 'A b', '@daily', 'inbox', 'a' $$,                      'invalid_argument: name'),
    ($$ 'agent', 'a', '@daily', 'quarantine', 'a' $$,                   'forbidden: queue'),
    ($$ 'agent', 'a', '@daily', 'inbox', ' ' $$,                        'invalid_argument: title'),
    ($$ 'agent', 'a', '@daily', 'inbox', 'a', p_priority => 'top' $$,   'invalid_argument: priority'))
    cases (arguments, outcome);
select set_schedule('other', n::text, '@daily', 'inbox', 'a') from generate_series(1, 99) n;
select expect('100 schedules', $$ select set_schedule('other', 'a', '@daily', 'inbox', 'a') $$, 'limit_exceeded');
select lives_ok($$ select set_schedule('other', '1', '@daily', 'inbox', 'b') $$, 'which can still be replaced');

select revoke_endpoint('other'), update_endpoint('agent', p_expires_at => clock() + '1 minute'), complete_all();
select advance_clock('1 day');
select is(run_schedules(), 0, 'a revoked or expired endpoint gets no todos');
select expect('and has no next time', 'select distinct status, next_run_at from schedules', 'inactive, null');
select is(problems(), '[]', 'or problems');
