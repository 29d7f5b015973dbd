-- Gives the owner of an endpoint rows in every table. Runs on their shard, as a string.Template.

select bind_login('$slug', '$login');
select run('add_identity', '{"human": "$person", "issuer": "https://example.com", "account": "$person"}');
select call(call(sign_in(null, 'https://example.com', '$person'), 'create_token')->>'token', 'create_token');
select run('create_notify_hook', '{"endpoint": "$slug", "url": "https://example.com/hook"}', '\x00ff');
select receive_delivery(token, convert_to('{"text": "a\tb\\ ü"}', 'UTF8'), '{}'), refuse_delivery(token, 'invalid_signature')
from run('create_webhook', '{"endpoint": "$slug", "queue": "inbox", "source_type": "open"}') webhook,
     split_part(webhook->>'path', '/', -1) token;

select set_admission_policy('$slug', 'inbox', '{"max_claims_per_window": 3, "window": {"period": "day", "tz": "UTC"}}');
select create_todo('$slug', 'inbox', 'Todo ' || n, '{"n": 1e400}', 'key-' || n) from generate_series(1, 5) n;
select fail('$slug', id, 'worker') from claim_next('$slug', 'worker');
select complete('$slug', id, 'worker') from claim_next('$slug', 'worker');
select create_todo('$slug', 'inbox', 'Blocked', p_after => array[id]) from create_todo('$slug', 'inbox', 'First');
select set_schedule('$slug', 'yearly', '@yearly', 'inbox', 'Yearly', 'Europe/Berlin', '[1]', 'Do it.', 'high');
select create_todo('$slug', 'inbox', 'Merged', '{}', 'push-' || n, p_concurrency_key => 'pr', p_debounce_seconds => 0)
from generate_series(1, 2) n;
select aggregate_statistics();
select create_todo('$slug', 'reviews', 'Not counted yet', '{}', 'reused');

-- These rows would need time to pass, or a running server.
set search_path = switchboard_private;
create temp view endpoint as select id from endpoints where slug = '$slug';
insert into admission_windows select id, 'other', now(), 1 from endpoint;
insert into doorbell_rings select id, id, 0, 1, now() from endpoint;
insert into doorbell_streams select id, id, '{1}', now() from endpoint;
insert into loop_checks select id, 'other', now(), 1 from endpoint;
insert into queue_counts select id, 'done', 'other', 1, now() from endpoint;
insert into scan_hints select id, now(), '-infinity', '{}' from endpoint;
insert into tasks select id, id, 'working', '{}', null, now(), now(), null, 'infinity', 'infinity' from endpoint;
