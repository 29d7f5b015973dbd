-- Ignoring deliveries by actor, event type or field.
call set_up();
select update_endpoint('agent', p_max_webhooks => 50);

select is((answer->>'ignored', answer->>'created')::text, (rule, (rule is null)::integer)::text, sender || ' ' || body)
from (values
    ('github',  '{"sender": {"login": "Review-Bot"}}',            'actor review-bot'),
    ('github',  '{"sender": {"login": "review-bot2"}}',           null),
    ('gitea',   '{"sender": {"login": "review-bot"}}',            'actor review-bot'),
    ('slack',   '{"event": {"user": "U1", "bot_id": "B1"}}',      'actor B1'),
    ('slack',   '{"event": {"message": {"bot_id": "B1"}}}',       'actor B1'),
    ('generic', '{"actor": "review-bot"}',                        'actor review-bot'),
    ('stripe',  '{"type": "invoice.paid"}',                       'event invoice.paid'),
    ('github',  '{"action": "labeled"}',                          'event issues.labeled'),
    ('github',  '{"action": "opened"}',                           null),
    ('generic', '{"items": [{"draft": true}]}',                   'field items.0.draft=true'),
    ('generic', '{"items": [{"draft": false}], "app": null}',     null),
    ('generic', '{"app": {}}',                                    'field app'),
    ('generic', 'not JSON',                                       null)
) cases (sender, body, rule),
api('ada', 'create_webhook', jsonb_build_object('source_type', sender) || '{"endpoint": "agent", "queue": "inbox",
    "ignore_actors": ["review-bot", "B1"], "ignore_events": ["invoice.paid", "issues.labeled"],
    "ignore_fields": ["items.0.draft=true", "app"]}') created,
receive_delivery(split_part(created->>'path', '/w/', 2), body::bytea, '{"x-github-event": "issues"}') answer;

select aggregate_statistics();
select expect('ignored deliveries make no todo', 'select count(*) from todos', '4');
select expect('they are counted', $$ select sum(value) from metrics('totals') where labels->>'verdict' = 'ignored' $$,
    '9');

select * from add_webhook('generic') \gset
select api('ada', 'update_webhook', '{"ignore_actors": ["bot"]}', :'webhook');
select api('ada', 'update_webhook', '{"ignore_actors": [], "ignore_events": ["star"]}', :'webhook');
select is(receive_delivery(:'token', '{"actor": "bot"}', '{}')->'created', '0', 'an empty list changes nothing');
select expect_json('an operator sees what happened', api('ada', 'get_webhook', p_id => :'webhook')->'webhook',
    '{"ignored": 1, "last_ignored_rule": "actor bot"}');
select is(api('ada', 'update_webhook', '{"ignore_actors": ["none"]}', :'webhook') #> '{webhook,ignore_actors}', '[]',
    '"none" clears a list');
select expect_error('the board would save a rule with a line break as two rules',
    api('ada', 'update_webhook', '{"ignore_fields": ["a=b\nc"]}', :'webhook'), 'invalid_argument: ignore_fields');
select expect_error('an empty path would match every body',
    api('ada', 'update_webhook', '{"ignore_fields": [""]}', :'webhook'), 'invalid_argument: ignore_fields');
