-- Working on todos through call(), as an agent and as an operator.
call set_up();
select update_endpoint('agent', p_operations => '{default,create_todo,retry}');
prepare take as select t->>'id' as id, t->>'lease_token' as token, t as todo
    from jsonb_extract_path(api('agent', 'claim_next'), 'todo') t;

select is(api('agent', 'claim_next', '{"wait_seconds": 86400}'), '{"empty": true}', 'an empty queue answers at once');
select expect_json('create', api('agent', 'create_todo', '{"queue": "inbox", "title": "a", "payload": {"n": null}}'),
    '{"created": true, "todo": {"trust_mode": "agent"}}');
select is(api('agent', 'list_todos') #> '{todos,0}' ? 'payload', false, 'a list leaves payloads out');
select expect_json('unless asked', api('agent', 'list_todos', '{"include_payload": true}'),
    '{"todos": [{"payload": {"n": null}}]}');
execute take \gset
select expect_json('the slug is the owner', :'todo', '{"owner": "agent", "attempt": 1, "payload": {"n": null}}');
select expect_error(name || ' checks the token', api('agent', name, '{}', :'id', 'wrong'), 'conflict')
from unnest('{heartbeat,complete,fail,release}'::text[]) name;
select expect_json('heartbeat',
    api('agent', 'heartbeat', '{"lease_ttl_seconds": 60, "progress": "half"}', :'id', :'token'),
    '{"todo": {"lease_expires_at": "2030-01-07T12:01:00+00:00"}}');
select api('agent', 'fail', '{"result": "no disk", "retry": false}', :'id', :'token');
select is(api('ada', 'retry_failed', '{"endpoint": "agent", "queue": "inbox"}'), '{"retried": 1}', 'a dead letter');
execute take \gset
select expect_json('a claim shows what the last attempt left', :'todo',
    '{"previous": {"outcome": "failed", "result": "no disk", "progress": "half"}}');
select expect_error('release takes a time or a delay',
    api('agent', 'release', '{"delay_seconds": 1, "available_at": "2031-01-01T00:00:00Z"}', :'id', :'token'),
    'invalid_argument: delay_seconds');
select expect_json('release', api('agent', 'release', '{"delay_seconds": 3600}', :'id', :'token'),
    '{"todo": {"state": "pending", "available_at": "2030-01-07T13:00:00+00:00"}}');
select api('ada', 'cancel', p_id => :'id'), api('agent', 'retry', p_id => :'id'), advance_clock('1 second');
select expect_json('create as an operator',
    api('ada', 'create_todo', '{"endpoint": "agent", "queue": "inbox", "title": "b"}'),
    '{"todo": {"trust_mode": "operator"}}');

execute take \gset
select update_endpoint('agent', p_operations => '{complete}');
select expect_error('complete cannot claim without the grant',
    api('agent', 'complete', '{"claim_next": true}', :'id', :'token'), 'forbidden');
select is((get_todo('agent', :'id')).state, 'claimed', 'an error undoes the whole call');
select update_endpoint('agent', p_operations => '{default}');
select expect_json('complete and claim the next', api('agent', 'complete', '{"claim_next": true}', :'id', :'token'),
    '{"todo": {"title": "a", "state": "done"}, "next": {"empty": false, "todo": {"title": "b"}}}');

select add_todos('complete fail release');
select line from claim_next('agent', 'agent', p_limit => 3), unnest(array[
    expect_error('an operator needs force to ' || title, api('ada', title, '{}', id), 'conflict'),
    expect_json('a forced heartbeat keeps the owner', api('ada', 'heartbeat', '{"force": true}', id),
                '{"todo": {"owner": "agent"}}'),
    ok(api('ada', title, '{"force": true}', id) ? 'todo', title || ' with force'),
    expect_json('the attempt is overridden', api('ada', 'todo_history', '{}', id),
                '{"attempts": [{"owner": "agent", "outcome": "overridden"}]}'),
    expect_error('the agent has lost the todo', api('agent', title, '{}', id, lease_token), 'conflict')]) line;

select create_endpoint('notes'), add_todos('noted', 'inbox', 'notes');
select claim('notes', id_of('noted'), 'w');
select heartbeat('notes', id_of('noted'), 'w', p_progress => 'half'), fail('notes', id_of('noted'), 'w');
select advance_clock('1 minute'), claim('notes', id_of('noted'), 'w');
select release('notes', id_of('noted'), 'w');
select expect_json('an attempt without a heartbeat keeps the earlier progress',
    api('ada', 'claim_next', '{"endpoint": "notes"}'),
    '{"todo": {"previous": {"outcome": "released", "progress": "half"}}}');
