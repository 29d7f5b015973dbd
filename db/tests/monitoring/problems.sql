-- What needs attention, and in which order.
call set_up();
create temp view problems as select * from jsonb_to_recordset(api('ada', 'list_problems')->'problems')
    p (kind text, policy jsonb, errors jsonb);

select expect('maintenance that has never run is late', 'select kind from problems', 'maintenance_late');
select outcome_of(format('select %I()', job)) is null from due_jobs() job;
select add_todos('a b c asks slow ready unwanted');
select api('ada', 'cancel', '{}', id_of('unwanted'));
select is_empty('table problems', 'fresh work and canceled todos need no attention');

select api('ada', 'update_endpoint', '{"endpoint": "agent", "max_claim_seconds": 200}');
select claim_next('agent', 'w', p_limit => 5);
select create_todo('agent', 'inbox', 'next', p_after => array[id_of('a')]);
select fail('agent', id_of(title), 'w', result::jsonb, p_retry => false)
from (values ('a', '"full"'), ('b', '{"error": "timeout"}'), ('c', '"timeout"')) failures (title, result);
select ask('agent', id_of('asks'), 'w', 'Merge?'), pause_queue('agent', 'reviews', null, 'deploy');
select * from add_webhook('github') \gset
select api('ada', 'update_webhook', '{"quarantine": true}', :'webhook');
select receive_delivery(:'token', '{}', '{}'), refuse_delivery(:'token', 'bad_signature');
select add_notify_hook(), add_todos('calls'), send_hook_calls('HTTP 500');
select advance_clock('161 seconds');

select expect('problems are ranked', 'select kind from problems',
    'question; stalled; long_claim; dead_letters; blocked; hook_failing; deliveries_refused; quarantine; paused');
select is(errors, '[{"error": "timeout", "count": 2}, {"error": "full", "count": 1}]', 'errors are grouped')
from problems where kind = 'dead_letters';
select expect_json('a queue has its own problems', api('ada', 'list_problems', '{"queue": "reviews"}'),
    '{"total": 1, "problems": [{"pause_reason": "deploy"}]}');

select advance_clock('8 days'), claim('agent', id_of('calls'), 'w');
select expect('old failures are left out, and a queue that is claimed from has a backlog',
    $$ select kind from problems where kind in ('dead_letters', 'deliveries_refused', 'stalled', 'backlog') $$,
    'backlog');
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 1, "window": {"period": "day"}}');
select admit_claim('agent', 'inbox');
select expect('a budget explains the backlog',
    $$ select kind, policy->'max_claims_per_window' from problems where kind in ('backlog', 'window_exhausted') $$,
    'window_exhausted, 1');
select aggregate_statistics(), clear_admission_policy('agent', 'inbox');
select expect_json('the history remembers it',
    api('ada', 'get_admission_policy', '{"endpoint": "agent", "queue": "inbox"}'), '{"windows": [{"used_up": true}]}');
select revoke_endpoint('agent');
select expect('a revoked endpoint has no problems', 'select kind from problems', 'maintenance_late');

select create_endpoint('third', p_human => 'eve'), add_todos('real', 'inbox', 'third');
select fail('third', id, 'w', '"Broken"', p_retry => false) from claim_next('third', 'w');
select count(run('cancel', jsonb_build_object('id', (create_todo('third', 'inbox', 'x')).id)))
from generate_series(1, 150);
select expect_json('canceled todos do not hide an older dead letter', run('list_problems', p_as => 'eve'),
    '{"problems": [{"kind": "dead_letters", "count": 1}]}');
select run('cancel', jsonb_build_object('id', id_of('real')));
select doesnt_match(run('list_problems', p_as => 'eve')::text, 'dead_letters', 'canceling it ends the problem');
select advance_clock('1 hour'), retry('third', id_of('real'));
select doesnt_match(run('list_problems', p_as => 'eve')::text, '"stalled"', 'a todo that just came back is not late');
