-- A notify hook gets at most 120 calls in any minute.
call set_up();
select add_notify_hook() as hook \gset
select count(create_todo('agent', 'inbox', 'x')) from generate_series(1, 230);
create function tests.count_calls() returns integer language sql
as $$ select regexp_count(send_hook_calls(), 'created') $$;

select is(count_calls(), 100, 'calls below the limit are sent at once');
select advance_clock('59 seconds');
select is(count_calls(), 20, 'the limit is 120');
select expect_json('the others wait, and the list shows the last success', api('ada', 'list_notify_hooks'),
    '{"hooks": [{"status": "ok", "calls_pending": 110, "last_success_at": "2030-01-07T12:00:59+00:00"}]}');
select api('ada', 'test_notify_hook', p_id => :'hook');
select is(send_hook_calls(), 'test ', 'a test call does not wait');
select advance_clock('1 second');
select is(count_calls() + count_calls(), 100, 'each call counts for one minute');

select advance_clock('-2 hours'), add_todos('new');
select is(count_calls(), 1, 'calls do not count if the clock has since been put back');
