-- Setting budgets, pausing, and the audit log (SPEC-0030).
call set_up();

select expect(policy, format($$ select set_admission_policy('agent', 'inbox', %L) $$, policy),
              'invalid_argument: ' || field)
from (values
    ('{}', 'policy'), ('7', 'policy'), ('{"max_claims_per_window": 1}', 'policy'), ('{"limit": 1}', 'limit'),
    ('{"max_in_flight": -1}', 'max_in_flight'), ('{"max_in_flight": 10001}', 'max_in_flight'),
    ('{"max_in_flight": 1.5}', 'max_in_flight'), ('{"max_claims_per_window": 1000001}', 'max_claims_per_window'),
    ('{"max_claims_per_window": 1, "window": {"period": "month"}}', 'period'),
    ('{"max_claims_per_window": 1, "window": {"period": "week"}}', 'weekday'),
    ('{"max_claims_per_window": 1, "window": {"period": "day", "weekday": "Mon"}}', 'weekday'),
    ('{"max_claims_per_window": 1, "window": {"period": "day", "start": "24:00"}}', 'start'),
    ('{"max_claims_per_window": 1, "window": {"period": "day", "tz": "Mars/Base"}}', 'tz')) cases (policy, field);
select expect('the queue must be granted', $$ select pause_queue('agent', 'ungranted') $$, 'forbidden: queue');
select is_empty($$ select admission_status('agent') $$, 'queues have no budget at first');

\set budget '{"queue": "inbox", "policy": {"max_in_flight": 3}}'
select expect_error('an agent cannot set its own budget', api('agent', 'set_admission_policy', :'budget'), 'forbidden');
select update_endpoint('agent', p_operations => '{claim_next,set_admission_policy}');
select api('agent', 'set_admission_policy', :'budget'), advance_clock('1 second');
select expect_json('unless that is granted; the right to claim includes reading it', api('agent', 'admission_status'),
    '{"queues": [{"queue": "inbox", "max_in_flight": 3}]}');
select set_admission_policy('agent', 'inbox', '{"max_in_flight": 4}'), advance_clock('1 second');
select api('ada', 'clear_admission_policy', '{"endpoint": "agent", "queue": "inbox"}');
select expect('the audit log outlives the budget', $$
    select split_part(a->>'actor', ' ', 1), a #> '{before,policy,max_in_flight}',
           a #> '{after,policy,max_in_flight}'
    from jsonb_array_elements(run('get_admission_policy', '{"endpoint": "agent", "queue": "inbox"}')->'audit') a $$,
    'operator:ada, 4, null; administrator:postgres, 3, 4; agent:agent, null, 3');

select set_admission_policy('agent', 'inbox', '{"max_in_flight": 4}');
select expect('a policy is replaced as a whole', $$ select max_in_flight, window_resets_at::text
    from set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 5,
        "window": {"period": "week", "weekday": "Fri", "start": "09:30", "tz": "Asia/Tokyo"}}') $$,
    'null, 2030-01-11 00:30:00+00');

select add_todos('a b');
select claim('agent', id_of('a'), 'w');
select pause_queue('agent', 'inbox', p_reason => 'deploy');
select expect_json('workers see the reason for a pause', api('agent', 'claim_next'),
    '{"deferred": [{"reason": "paused", "pause_reason": "deploy", "next_eligible_at": null}]}');
select expect_json('so do operators', api('ada', 'list_queues'),
    '{"queues": [{"queue": "inbox", "budget_status": "paused", "pause_reason": "deploy"}]}');
select is((complete('agent', id_of('a'), 'w')).state, 'done', 'running work can finish');
select expect('a pause keeps the budget',
    $$ select status, remaining, pause_reason from resume_queue('agent', 'inbox') $$, 'open, 4, null');
select expect('a pause ends in the future', $$ select pause_queue('agent', 'inbox', clock()) $$,
    'invalid_argument: until');
select pause_queue('agent', 'inbox', clock() + '1 hour');
select expect('clearing the budget keeps the pause', $$ select status, next_eligible_at - clock(), exact
    from clear_admission_policy('agent', 'inbox') $$, 'paused, 01:00:00, true');
select reopen_admission();
select expect('so does maintenance', $$ select claim('agent', id_of('b'), 'w') $$, 'deferred');
select advance_clock('1 hour');
select expect('a pause ends by itself', $$ select title from claim_next('agent', 'w') $$, 'b');

select update_endpoint('other', p_operations => '{pause_queue}');
select expect_error(description,
    api('other', 'pause_queue', jsonb_build_object('queue', 'inbox', 'until', clock() + duration)), error)
from (values ('an agent pauses its queue', interval '2 hours', ''), ('it cannot shorten a pause', '1 hour', 'conflict'),
             ('or pause without an end', null, 'invalid_argument: until')) cases (description, duration, error);
