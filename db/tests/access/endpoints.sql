-- People, endpoints, credentials and operator tokens.
call set_up();

select expect(query, 'select ' || query, outcome) from (values
    ($$ name from create_human('Zoë Li') $$,                         'Zoë Li'),
    ($$ create_human('ada') $$,                                      'conflict'),
    ($$ create_human('a/b') $$,                                      'invalid_argument: name'),
    ($$ create_human(null) $$,                                       'invalid_argument: name'),
    ($$ update_endpoint('nobody') $$,                                'not_found'),
    ($$ revoke_endpoint(null) $$,                                    'not_found'),
    ($$ update_endpoint('agent', p_expires_at => '20000-01-01') $$,  'invalid_argument: expires_at'),
    ($$ update_endpoint('agent', p_max_webhooks => 51) $$,           'invalid_argument: max_webhooks'),
    ($$ vend_endpoint('nobody', 'x', '{q}') $$,                      'not_found'),
    ($$ vend_endpoint('bob', 'agent', '{q}') $$,                     'conflict'),
    ($$ vend_endpoint('ada', 'a b', '{q}') $$,                       'invalid_argument: slug'),
    ($$ vend_endpoint('ada', gen_random_uuid()::text, '{q}') $$,     'invalid_argument: slug'),
    ($$ vend_endpoint('ada', 'x', '{}') $$,                          'invalid_argument: queues'),
    ($$ vend_endpoint('ada', 'x', '{quarantine}') $$,                'invalid_argument: queues'),
    ($$ vend_endpoint('ada', 'x', array[repeat('q', 64)]) $$,        'invalid_argument: queue'),
    ($$ vend_endpoint('ada', 'x', '{q}', '{vend_endpoint}') $$,      'invalid_argument: operations'),
    ($$ update_endpoint('agent', p_expires_at => clock()) $$,        'invalid_argument: expires_at'),
    ($$ update_endpoint('agent', array(select generate_series(1, 33)::text)) $$, 'invalid_argument: queues')
) cases (query, outcome);
select expect_json('people are listed', run('list_humans'), '{"humans": [{"name": "ada"}, {"name": "bob"}]}');

select * from vend_endpoint('ada', 'new', '{inbox,reviews}', '{claim,create_webhook}', true) \gset
select matches(:'credential'::text, '^sbk_[A-Za-z0-9_-]{40,}$', 'the form of a credential');
select is(authenticate(:'credential', 'new') - 'person_id', jsonb_build_object('id', :'endpoint_id') ||
    '{"name": "new", "kind": "endpoint", "channels": true,
      "operations": ["admission_status", "claim", "create_webhook"]}',
    'a credential identifies its endpoint and its grant');
select create_endpoint('ada');
select is(authenticate(credential, 'ada'), null, name || ' cannot sign in to another endpoint') from callers;
set local bytea_output = escape;
select doesnt_match(string_agg(outcome_of(format('table switchboard_private.%I', tablename)), ''), :'credential',
    'no table contains it') from pg_tables where schemaname = 'switchboard_private';
select rotate_credential(:'endpoint_id') as rotated \gset
select is(authenticate(:'credential', 'new'), null, 'a rotated credential stops working');
select isnt(authenticate(:'rotated', 'new'), null, 'the new one works');
select is(authenticate(:'rotated'), null, 'an agent is not an operator');
select api('ada', 'rotate_credential', '{"endpoint": "new", "grace_seconds": 300}');
select isnt(authenticate(:'rotated', 'new'), null, 'an old credential works during the grace period');
select is(run('get_endpoint', '{"endpoint": "new"}') #>> '{endpoint,connected}', 'true', 'its agent is connected');
select advance_clock('5 minutes');
select is(authenticate(:'rotated', 'new'), null, 'it stops working afterwards');
select is(run('get_endpoint', '{"endpoint": "new"}') #>> '{endpoint,connected}', 'false', 'a silent agent is not');

select add_todos('review', 'reviews', 'new'), update_endpoint('new', '{inbox}');
select expect_json('an update keeps the other settings', api('ada', 'get_endpoint', '{"endpoint": "new"}'),
    '{"endpoint": {"channels": true, "operations": ["create_webhook"], "retention_rows": 500000}}');
select is_empty($$ select claim_next('new', 'w') $$, 'a queue that left the grant is not claimed');

-- Expiry and revocation
select add_todos('a'), update_endpoint('agent', p_expires_at => clock() + '1 hour'), advance_clock('1 hour');
select expect_error('an expired endpoint cannot call', api('agent', 'list_todos'), 'unauthenticated');
select is_empty($$ select claim_next('agent', 'w') $$, 'or claim');
select expect('or get a credential that would not work', $$ select rotate_credential('agent') $$, 'conflict');
select is(retire_endpoints(), 1, 'maintenance ends its todos');
select update_endpoint('agent', p_expires_at => 'infinity'), retry('agent', id_of('a'));
select expect_json('the expiry can be removed', api('agent', 'claim_next'), '{"todo": {"title": "a"}}');

select count(create_todo('agent', 'inbox', 'x')) from generate_series(1, 1004);
select revoke_endpoint('agent');
select expect_error('a revoked endpoint cannot call', api('agent', 'list_todos'), 'unauthenticated');
select is_empty($$ select claim_next('agent', 'w') $$, 'or claim what is left');
select is(retire_endpoints(), 5, 'revoking ends 1,000 todos, and maintenance the rest');
select expect('the running attempt is recorded', 'select outcome from attempts', 'revoked');
select expect('revoking is final:' || query, 'select ' || query, 'conflict') from unnest(array[
    $$ create_todo('agent', 'inbox', 'x') $$, $$ retry('agent', id_of('a')) $$, $$ retry_failed('agent', 'inbox') $$,
    $$ rotate_credential('agent') $$, $$ update_endpoint('agent', p_expires_at => 'infinity') $$]) query;
select expect_json('changes are in the audit log', api('ada', 'list_audit'), '{"audit": [{"operation": "vend_endpoint"},
    {"operation": "rotate_credential"}, {"operation": "update_endpoint"}, {"operation": "revoke_endpoint"}]}');

-- Operator tokens
select t->>'id' as id, t->>'token' as token from api('bob', 'create_token', '{"name": "laptop"}') t \gset
select matches(:'token'::text, '^sbo_[A-Za-z0-9_-]{40,}$', 'the form of a token');
select expect_json('tokens are listed', call(:'token', 'list_tokens'), '{"tokens": [{"name": "laptop"}]}');
select call(:'token', 'vend_endpoint', '{"slug": "mine", "queues": ["inbox"]}');
select api('bob', 'revoke_token', '{}', :'id');
select expect_error('a revoked token stops working', call(:'token', 'list_tokens'), 'unauthenticated');
select is(jsonb_path_query_array(api('bob', 'list_endpoints'), '$.endpoints.slug'), '["mine", "other"]',
    'operators own the endpoints that they create');
select api('bob', 'create_token', jsonb_build_object('expires_at', clock() + '1 hour'))->>'token' as token \gset
select expect_json('a token identifies its person', authenticate(:'token'), '{"name": "bob", "kind": "token"}');
select advance_clock('1 hour');
select expect_error('an expired token stops working', call(:'token', 'list_tokens'), 'unauthenticated');

select create_endpoint('limited');
select expect_json('update_endpoint limits claims and senders',
    update_endpoint('limited', p_max_claim_seconds => 60, p_webhook_source_types => '{github}'),
    '{"max_claim_seconds": 60, "webhook_source_types": ["github"]}');

-- Who the audit log names
select advance_clock('1 second'), rotate_credential('limited');
select advance_clock('1 second'), rotate_credential('limited', p_actor => 'deploy script');
select advance_clock('1 second'), run('rotate_credential', '{"endpoint": "limited"}', p_as => 'ada');
select expect_error('an operator cannot name the actor',
    api('ada', 'rotate_credential', '{"endpoint": "limited", "actor": "bob"}'), 'invalid_argument: actor');
select is(jsonb_path_query_array(api('ada', 'list_audit', '{"endpoint": "limited", "limit": 3}'), '$.audit.actor'),
    '["operator:ada (login postgres)", "deploy script", "administrator:postgres"]',
    'the operator, the given actor, or the login');
select expect('at most 100 old credentials work', $$
    select rotate_credential('limited', 60) from generate_series(1, 101) $$, 'limit_exceeded');
