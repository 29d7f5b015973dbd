-- Authentication, grants and the names and types of arguments. test_register.py checks their limits.
call set_up();

select expect_error('an invalid credential', call(credential, 'list_todos'), 'unauthenticated')
from unnest(array['sbk_unknown', '', null]) credential;
select expect_error('an unknown operation', api('agent', 'unknown'), 'forbidden');
select is(api('agent', name), api('agent', 'unknown'), name || ' looks unknown to an agent')
from operations where access <> 'default';
select expect_error(name || ' is not for operators', api('ada', name), 'forbidden')
from unnest('{bind_login,unbind_login,create_human,list_humans}'::text[]) name;
select expect('run as a person has only their rights',
    $$ select run('get_endpoint', '{"endpoint": "agent"}', p_as => 'bob') $$, 'not_found');
select expect('the person must exist', $$ select run('list_endpoints', p_as => 'nobody') $$, 'not_found');
select expect('arguments are an object', $$ select run('list_todos', '[1]') $$, 'invalid_argument: arguments');

select expect_error(operation || arguments, api('agent', operation, arguments::jsonb), 'invalid_argument: ' || field)
from (values
    ('claim',      '{}',                                          'id'),
    ('complete',   '{"id": "x"}',                                 'lease_token'),
    ('complete',   '{"id": "x", "lease_token": ""}',              'lease_token'),
    ('complete',   '{"id": "x", "force": true}',                  'force'),
    ('claim_next', '{"queue": "inbox"}',                          'queue'),
    ('claim_next', '{"queues": [null]}',                          'queues'),
    ('claim_next', '{"wait_seconds": -1}',                        'wait_seconds'),
    ('claim_next', '{"wait_seconds": 86401}',                     'wait_seconds'),
    ('claim_next', '{"wait_seconds": -1e100}',                    'wait_seconds'),
    ('list_todos', '{"state": "finished"}',                       'state'),
    ('release',    '{"available_at": "2030-02-30T00:00:00Z"}',    'available_at'),
    ('release',    '{"available_at": "2030-02-01T00:00:00"}',     'available_at')) cases (operation, arguments, field);

select is_empty($$
    select name, key, wrong from operations, jsonb_each_text(arguments),
        unnest(array['1.5', '"x"', 'true', '[[]]', '{"a": 1}', '[1e131000]']) samples (wrong)
    where case when value <> 'any' and (jsonb_typeof(wrong::jsonb) <> value or value = 'array') then
        outcome_of(format('select run(%L, ''{"%s": %s}'')', name, key, wrong)) <> 'invalid_argument: ' || key
    end $$, 'a value of the wrong type is named, for every argument of every operation');

select expect('a huge number is not a name', $$ select run('list_todos', '{"queue": 1e131000}') $$,
    'invalid_argument: queue');
select expect('nor is it in range',
    $$ select run('update_endpoint', '{"endpoint": "agent", "max_webhooks": 1e131000}') $$,
    'invalid_argument: max_webhooks');

select add_todos('a b c d');
select expect_json(empty || ' counts as left out', api('agent', 'claim_next',
    jsonb_build_object('queues', empty::jsonb, 'lease_ttl_seconds', empty::jsonb)), '{"empty": false}')
from unnest(array['null', '""', '[]']) empty;
select expect_json('a very long lease is cut', api('agent', 'claim_next', '{"lease_ttl_seconds": 1e30}'),
    '{"todo": {"lease_expires_at": "2030-01-08T12:00:04+00:00"}}');
select is((get_todo('agent', (answer #>> '{todo,id}')::uuid)).payload, payload, 'a payload is kept: ' || payload::text)
from jsonb_array_elements('["", [], false, {"a": null}]') payload,
run('create_todo', jsonb_build_object('endpoint', 'agent', 'queue', 'inbox', 'title', 'x', 'payload', payload)) answer;
