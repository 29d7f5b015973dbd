-- What a delivery becomes. The server checks signatures, so they are tested in py/tests.
call set_up();
select update_endpoint('agent', p_max_webhooks => 50);

select is((t.idempotency_key, t.trust_mode, t.source, t.payload, answer->'verified')::text,
          (w.webhook || ':' || delivery_id, trust, sender, body::jsonb, to_jsonb(trust = 'signed'))::text, sender)
from (values
    ('github',   'signed', '{"x-github-delivery": "1"}', '{}',                '1'),
    ('gitea',    'signed', '{"x-gitea-delivery": "2"}',  '{}',                '2'),
    ('stripe',   'signed', '{"x-delivery-id": "no"}',    '{"id": "3"}',       '3'),
    ('slack',    'signed', '{}',                         '{"event_id": "4"}', '4'),
    ('standard', 'signed', '{"webhook-id": "5"}',        '{}',                '5'),
    ('cairn',    'signed', '{}',                         '{"event_id": "6"}', '6'),
    ('generic',  'token',  '{"x-delivery-id": "7"}',     '{}',                '7'),
    ('open',     'open',   '{"webhook-id": "8"}',        '{}',                '8'),
    ('github',   'signed', '{"x-github-delivery": ""}',  '[1]',               encode(sha256('[1]'), 'hex'))
) cases (sender, trust, headers, body, delivery_id), add_webhook(sender) w,
receive_delivery(w.token, body::bytea, headers::jsonb) answer, get_todo('agent', (answer #>> '{todos,0,id}')::uuid) t;

select * from add_webhook('github') \gset
select is(receive_delivery(:'token', '{}', '{"x-github-event": "ping"}')->'todos', '[]', 'a ping makes no todo');
select is(receive_delivery(token, '{"type": "url_verification", "challenge": "c"}', '{}'), '{"challenge": "c"}',
    'Slack gets its challenge') from add_webhook('slack');
select expect('each todo has an event', 'select count(*), count(e) from todos t left join events e on e.todo_id = t.id',
    '9, 9');

-- Content
create function tests.deliver(p_token text, p_body bytea, p_headers jsonb = '{}', p_document text = null) returns todo
language sql as $$ select get_todo('agent', (receive_delivery($1, $2, $3, $4) #>> '{todos,0,id}')::uuid) $$;

select is(kind || ', ' || title, 'pull_request, a/b pull request #2 opened: Fix it', 'the title says what happened')
from deliver(:'token', '{"action": "opened", "repository": {"full_name": "a/b"},
    "pull_request": {"number": 2, "title": "Fix\\n\\u202eit"}}', '{"x-github-event": "pull_request"}');
select is((deliver(:'token', 'payload=%5B1%5D', '{}', '[1]')).payload, '[1]', 'a form has its JSON as the payload');
select is((deliver(:'token', '\xefbbbf5b315d0d0a')).payload, '[1]', 'a byte order mark is ignored');
select is((deliver(:'token', '1', jsonb_build_object('x-github-delivery', long, 'x-github-event', long))).payload, '1',
    'long headers are accepted') from repeat('é', 5000) long;
select expect_json('a body that cannot be a payload is kept as an event: ' || left(body, 20), t.payload,
    jsonb_build_object('event_id', t.event_id, 'bytes', length(body), 'content_type', 'text/plain'))
from unnest(array['', 'text', 'null', '{"a":"\u0000"}', '"\ud800"', '1e131000', '1e999999', '{"action": 1e131000}',
    repeat('[', 10000) || repeat(']', 10000), repeat('[', 500000), '"' || repeat('x', 300000) || '"']) body,
    deliver(:'token', convert_to(body, 'UTF8'), '{"content-type": "text/plain"}') t;
select expect_json('an agent reads the body', api('agent', 'read_event', '{"offset": 1}', event_id),
    '{"text": "ext", "encoding": "utf-8", "next_offset": null}') from deliver(:'token', 'text');
select expect_json('binary data is encoded', api('agent', 'read_event', p_id => event_id),
    '{"text": "AP8=", "encoding": "base64"}') from deliver(:'token', '\x00ff');

-- Repeated deliveries and replay
prepare again as select receive_delivery(:'token', 'another body', '{"x-github-delivery": "1"}')->'created';
prepare finish as select count(complete('agent', id, 'w')) from claim_next('agent', 'w', p_limit => 99);
select expect('each webhook has its own delivery ids', 'execute again', '1');
select expect('a repeat creates nothing while the todo is live', 'execute again', '0');
execute finish;
select expect('by default it creates a todo after that', 'execute again', '1');
execute finish;
select api('ada', 'update_webhook', '{"dedupe_hours": 2}', :'webhook'), advance_clock('119 minutes');
select expect('but not within dedupe_hours', 'execute again', '0');
select receive_delivery(token, '{}', '{"x-github-delivery": "1"}') from add_webhook('github');  -- does not count
execute finish;
select advance_clock('2 minutes');
select event_id as event from deliver(:'token', '[2]', '{"x-github-delivery": "1"}') \gset
select is(api('ada', 'list_events', '{"limit": 1}') #>> '{events,-1,id}', :'event', 'the newest event is listed first');
select is(api('ada', 'replay_event', p_id => :'event')->'created', 'false', 'replay does not duplicate a live todo');
execute finish;
select api('ada', 'replay_event', p_id => :'event');
select expect('replay creates it again', $$ select payload, trust_mode from claim_next('agent', 'w') $$, '[2], signed');

-- Refused deliveries
select refuse_delivery(:'token', 'oldest'), advance_clock('1 second'), refuse_delivery('unknown', 'ignored');
select is(api('ada', 'list_refused_deliveries') #>> '{refused_deliveries,0,reason}', 'oldest', 'the reason is kept');
select count(refuse_delivery(:'token', 'newer')) from generate_series(1, 1000);
select expect('only the newest 1,000 are kept',
    'select reason, count(*) from switchboard_private.refused_deliveries group by 1', 'newer, 1000');
