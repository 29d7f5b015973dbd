-- What prune deletes. Private tables are read where a leftover row would not show in any view.
call set_up();
prepare titles as select title from todos where endpoint = 'agent' and event_id is null order by id;
prepare windows as
    select jsonb_path_query(run('get_admission_policy', '{"endpoint": "agent", "queue": "inbox"}'), '$.windows.used');

select add_notify_hook(), update_endpoint('other', p_retention_days => 90, p_retention_rows => 0);
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 99, "window": {"period": "day"}}');
select token from add_webhook('generic') \gset
select receive_delivery(:'token', '1', '{}'), add_todos('done'), add_todos('foreign', 'inbox', 'other');
select ring('agent');
select complete(slug, id, 'w') from unnest('{agent,other}'::text[]) slug, claim_next(slug, 'w', p_limit => 2);
select add_todos('dead retrying claimed late pending'), receive_delivery(:'token', '2', '{}');
select claim_next('agent', 'w', p_limit => 4);
select fail('agent', id_of('dead'), 'w', p_retry => false), fail('agent', id_of('retrying'), 'w'), send_hook_calls();

select advance_clock('6 days 23 hours');
select is(prune(), 0, 'nothing is deleted in the first week');
select advance_clock('2 hours'), prune(), complete('agent', id_of('late'), 'w');
select is_empty('table switchboard_private.outbox', 'hook calls are deleted after 7 days');
select advance_clock('22 days 22 hours');
select is(prune(), 0, 'nothing else is deleted within 30 days');
select advance_clock('2 hours'), prune();
select expect('todos are deleted 30 days after their end', 'execute titles', 'retrying; claimed; late; pending');
select expect('with their attempts and rings', $$ select (select count(*) from switchboard_private.attempts),
    (select count(*) from switchboard_private.doorbell_rings) $$, '1, 0');
select expect('an event is kept while its todo is live', $$ select encode(body, 'escape') from events $$, '2');
select is(api('ada', 'list_audit', '{"endpoint": "agent"}'), '{"audit": []}', 'the audit log has the same retention');
select is(jsonb_array_length(api('ada', 'list_audit', '{"operation": "create_token"}')->'audit'), 1,
    'entries about tokens are kept, and shown only to their owner');
select expect('a budget window outlives its todos', 'execute windows', '6');
select advance_clock('5 days'), prune();
select expect('it is deleted after 35 days', 'execute windows', '');

select update_endpoint('agent', p_retention_rows => 2), add_todos('1 2 3', 'reviews');
select case title when '2' then fail('agent', id, 'w', p_retry => false) else complete('agent', id, 'w') end
from claim_next('agent', 'w', '{reviews}', p_limit => 3);
select prune();
select expect('the row limit keeps the newest ended todos', 'execute titles', 'retrying; claimed; pending; 2; 3');
select run('cancel', jsonb_build_object('id', receive_delivery(:'token', body, '{}') #> '{todos,0,id}')),
       advance_clock('1 second')
from unnest('{3,4,5}'::bytea[]) body;
select prune();
select expect('and the newest events', $$ select encode(body, 'escape') from events order by id $$, '2; 4; 5');
select expect('each endpoint has its own retention', $$ select title from list_todos('other') $$, 'foreign');

select create_endpoint('small'), update_endpoint('small', p_retention_rows => 1);
select add_todos('slow x y', 'inbox', 'small');
select claim_next('small', 'w', p_limit => 3);
select complete_batch('small', 'w', array[id_of('x'), id_of('y')]), advance_clock('1 minute');
select fail('small', id_of('slow'), 'w', p_retry => false), prune();
select expect('an old todo that has just ended is kept', $$ select title from list_todos('small') $$, 'y; slow');

select update_endpoint('small', p_retention_days => 1), advance_clock('29 days'), prune();
select expect_json('the audit log is kept for at least 30 days', api('ada', 'list_audit', '{"endpoint": "small"}'),
    '{"audit": [{"operation": "vend_endpoint"}]}');
