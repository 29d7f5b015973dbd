-- Managing incoming webhooks: secrets, routes and quarantine.
call set_up();
select update_endpoint('agent', p_operations => '{default,create_webhook,create_todo}', p_max_webhooks => 2);

select expect_error('an agent cannot create an open webhook',
    api('agent', 'create_webhook', '{"queue": "inbox", "source_type": "open"}'), 'forbidden');
select expect_error('the queue must be granted',
    api('agent', 'create_webhook', '{"queue": "ungranted", "source_type": "github"}'), 'forbidden: queue');
select expect('a sender that signs needs a secret',
    $$ select run('create_webhook', '{"endpoint": "agent", "queue": "inbox", "source_type": "github"}') $$,
    'invalid_argument: signing_secret');
select * from add_webhook('github') \gset
select * from add_webhook('generic') \gset generic_
select expect('the number of webhooks is limited', $$ select add_webhook('github') $$, 'limit_exceeded');
select expect_json('webhooks are listed', api('ada', 'list_webhooks'),
    '{"webhooks": [{"source_type": "github", "trust_mode": "signed"}, {"trust_mode": "token"}]}');
select doesnt_match(concat(run('list_webhooks'), run('list_audit')), 'secret|digest|' || :'token', 'without secrets');

-- Rotation
select is(run('rotate_webhook', jsonb_build_object('id', :'webhook'), 'new') - 'webhook', '{"signing_secret": null}',
    'a sender that signs gets a new secret and keeps its URL');
select split_part(api('ada', 'rotate_webhook', p_id => :'generic_webhook')->>'path', '/', 4) as new_token \gset
prepare valid as select (select string_agg(encode(s, 'escape'), ' ')
                         from find_webhook(:'token'), unnest(encrypted_secrets) s),
    exists (select from find_webhook(:'new_token')), exists (select from find_webhook(:'generic_token'));
select advance_clock('23:59:59');
select expect('old secrets and URLs work for a day', 'execute valid', 'new secret, true, true');
select ok(array(select list_fingerprints()) @> array(
    select substr(sha256(token::bytea), 1, 4) from unnest(array[:'token', :'new_token', :'generic_token']) token),
    'and they have fingerprints');
select advance_clock('1 second');
select expect('and no longer', 'execute valid', 'new, true, false');

-- Quarantine
select add_notify_hook(), api('ada', 'update_webhook', '{"quarantine": true}', :'generic_webhook');
select receive_delivery(:'new_token', '{}', '{}');
select id, event_id, idempotency_key from todos where queue = 'quarantine' \gset
select is_empty($$ select id from claim_next('agent', 'w') union all select id from list_todos('agent')
    union all select todo_id from ring('agent') union all select id from take_hook_calls() $$,
    'a todo in quarantine is not claimed, listed or announced');
select is(api('agent', 'list_todos'), '{"todos": []}', 'an agent cannot list it');
select expect_error('nor reach it with ' || operation, api('agent', operation, p_id => id::uuid), 'not_found')
from (values ('claim', :'id'), ('get_todo', :'id'), ('read_event', :'event_id')) cases (operation, id);
select expect_error('nor by its queue', api('agent', 'list_todos', '{"queue": "quarantine"}'), 'forbidden: queue');
select expect_error('nor by its key', api('agent', 'create_todo',
    jsonb_build_object('queue', 'inbox', 'title', 'a', 'idempotency_key', :'idempotency_key')), 'conflict');
select expect_json('its operator sees it', api('ada', 'list_todos'), '{"todos": [{"queue": "quarantine"}]}');
select api('ada', 'delete_webhook', p_id => :'generic_webhook');
select expect('a deleted webhook is unknown', format($$ select receive_delivery(%L, '', '{}') $$, :'new_token'),
    'not_found');
select api('ada', 'release_quarantined', p_id => :'id');
select is(send_hook_calls(), 'created generic delivery', 'a released todo is announced');
select expect('and can be claimed', $$ select queue from claim_next('agent', 'w') $$, 'inbox');
select expect_error('it is released only once', api('ada', 'release_quarantined', p_id => :'id'), 'conflict');

-- Routes (SPEC-0003, "Per-Endpoint Idempotency and Dedup")
select create_endpoint('second'), create_endpoint('unrelated', '{reviews}');
select expect_error('no route to ' || target,
    api('ada', 'add_webhook_route', jsonb_build_object('target', target), :'webhook'), 'forbidden: target')
from unnest('{other,unknown,unrelated}'::text[]) target;
select api('ada', 'add_webhook_route', '{"target": "second"}', :'webhook') from generate_series(1, 2);
select expect_json('routes are listed', api('ada', 'list_webhook_routes', p_id => :'webhook'),
    '{"routes": [{"endpoint": "second", "active": true}]}');
prepare deliver as select jsonb_path_query(receive_delivery(:'token', $1, '{}'), '$.todos[*].created');
select expect('each target gets its own todo', $$ execute deliver('1') $$, 'true; true');
select expect('a repeat creates none', $$ execute deliver('1') $$, 'false; false');
select complete('second', id, 'w') from claim_next('second', 'w');
select expect('each target finds its own duplicates', $$ execute deliver('1') $$, 'false; true');
select update_endpoint('agent', '{reviews}');
select expect('a target without the queue is skipped', $$ execute deliver('2') $$, 'true');
select api('ada', 'remove_webhook_route', '{"target": "second"}', :'webhook');
select expect('without a target, the delivery is not acknowledged', $$ execute deliver('3') $$, 'unavailable');
select run('add_webhook_route', jsonb_build_object('id', :'webhook', 'target', 'second'));
select revoke_endpoint('agent');
select expect('the webhook of a revoked endpoint delivers to nobody', $$ execute deliver('3') $$, 'unavailable');
