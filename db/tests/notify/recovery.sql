-- A notify hook that was down learns of the work that is still ready.
call set_up();
select add_notify_hook() as hook \gset

select add_todos('a b c'), add_todos('review', 'reviews');
select send_hook_calls('503'), advance_clock('5 seconds') from generate_series(1, 3);
select claim('agent', id_of('a'), 'w'), advance_clock('25 seconds');
select send_hook_calls('503'), advance_clock('5 seconds') from generate_series(1, 3);
select advance_clock('25 seconds');
select is(send_hook_calls(), 'missed b; missed review', 'it is called for each queue until it responds');
select expect_json('then it is no longer failing', api('ada', 'list_notify_hooks'),
    '{"hooks": [{"status": "ok", "last_error": null, "calls_pending": 0}]}');
select advance_clock('2 hours');
select is(send_hook_calls(), '', 'and the calls stop');

select add_todos('d'), send_hook_calls('503'), advance_clock('24 hours'), send_hook_calls('503');
select is(api('ada', 'test_notify_hook', p_id => :'hook'), api('ada', 'test_notify_hook', p_id => :'hook'),
    'only one test call is pending at a time');
select is(send_hook_calls('404'), 'test ', 'it is sent although the hook is disabled');
select expect_json('it has one try', api('ada', 'list_hook_calls', '{"limit": 1}', :'hook'),
    '{"calls": [{"reason": "test", "outcome": "failed", "tries": 1, "error": "404"}]}');
select api('ada', 'test_notify_hook', p_id => :'hook'), send_hook_calls(), advance_clock('5 seconds');
select is(send_hook_calls(), 'created d', 'a successful test enables the hook');

select add_todos('e'), send_hook_calls('503');
select expect_json('a new secret does not hide a failure', api('ada', 'rotate_notify_hook', p_id => :'hook'),
    '{"hook": {"status": "failing", "last_error": "503"}}');

select count(*) from claim_next('agent', 'w', p_limit => 100);
select advance_clock('5 seconds'), send_hook_calls(), send_hook_calls(), add_todos('f');
select count(*), advance_clock('15 seconds') from take_hook_calls();
select count(*), advance_clock('15 seconds') from take_hook_calls();
select count(*), advance_clock('15 seconds') from take_hook_calls();
select send_hook_calls(), advance_clock('30 seconds');
select is(send_hook_calls(), 'missed f', 'a call is also missed if the server died during its last try');
