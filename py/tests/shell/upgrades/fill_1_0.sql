-- Uses a database of version 1.0, through its public functions and with a stopped clock. Titles say what to expect.
-- The endpoint "agent" exists already. The table kept has the secrets that callers would have kept.
set search_path = switchboard, public;

create table public.kept (name text primary key, value text not null);

create procedure public.set_clock(p_time timestamptz)
language plpgsql
as $$
begin
    execute format('create or replace function switchboard_private.now() returns timestamptz language sql as %L',
                   format('select %L::timestamptz', p_time));
end $$;

create function public.id_of(p_title text) returns uuid
language sql
as $$ select id from switchboard.todos where title = p_title $$;

create function pg_temp.claimed(p_endpoint text, p_queue text, p_title text, p_max_attempts integer = 5) returns uuid
language sql
as $$
    insert into kept
    select p_title, c.lease_token
    from create_todo(p_endpoint, p_queue, p_title, p_max_attempts => p_max_attempts) t,
         claim(p_endpoint, t.id, 'worker', 3600) c;
    select id_of(p_title);
$$;

create function pg_temp.on_todo(p_operation text, p_title text, p_arguments jsonb = '{}') returns jsonb
language sql
as $$ select run(p_operation, p_arguments || jsonb_build_object('id', id_of(p_title))) $$;


-- Two days earlier: what retention deletes.

call set_clock('2030-01-05 12:00Z');
select create_human('ada');
insert into kept
select slug, credential from (values ('main', '{work,removed}'::text[]), ('brief', '{work}'), ('revoked', '{work}'),
    ('limited', '{window,flight,paused,full}'), ('hooked', '{work,deferred}'), ('waiting', '{work}')) e (name, queues),
    vend_endpoint('ada', name, queues);
select update_endpoint('brief', p_retention_days => 1);

select pg_temp.claimed('brief', 'work', title) from unnest('{pruned done, pruned dead letter}'::text[]) title;
select create_todo('main', 'work', 'after a pruned todo', p_after => array[id_of('pruned done')]);
select create_todo('main', 'work', 'discarded after a pruned dead letter',
                   p_after => array[id_of('pruned dead letter')]);
select complete('brief', id_of('pruned done'), 'worker');
select fail('brief', id_of('pruned dead letter'), 'worker', p_retry => false);
select pg_temp.on_todo('discard', 'discarded after a pruned dead letter');

select set_admission_policy('limited', 'window', '{"max_claims_per_window": 3, "window": {"period": "day"}}');
select complete('limited', pg_temp.claimed('limited', 'window', 'in an earlier window'), 'worker');
select pg_temp.claimed('main', 'work', title, attempts)
from (values ('expired once', 5), ('dead letter by expiry', 1)) t (title, attempts);


-- Ten minutes earlier: hooks, and a queue that is nudged.

call set_clock('2030-01-07 11:50Z');
select prune(), reap_expired();
select run('create_notify_hook',
    '{"endpoint": "hooked", "url": "https://example.com/", "types": ["todo.ready", "todo.question"]}',
    (select encrypted_secret from list_secrets() limit 1));
select create_todo('hooked', 'work', 'nudged');
select finish_hook_call('hooked', id, try) from take_hook_calls();
select pause_queue('hooked', 'deferred', '2030-01-07 12:10Z');
select create_todo('hooked', 'deferred', 'deferred');
select pg_temp.claimed('main', 'work', 'lease about to be noticed');
select heartbeat('main', id_of('lease about to be noticed'), 'worker', 60);
select complete('main', pg_temp.claimed('main', 'work', 'done'), 'worker', '{"summary": "Größe ✓"}');

call set_clock('2030-01-07 12:00Z');
select sweep_stalled();
select take_doorbell('hooked', gen_random_uuid(), null);
select ask('hooked', pg_temp.claimed('hooked', 'work', 'question for a hook'), 'worker', 'Continue?');


-- Todos in every status

select create_todo('main', 'work', 'pending', to_jsonb(repeat('large', 10000)), 'key', 'a kind', 'a source');
select create_todo('main', 'work', 'assigned', p_assignee => 'ada');
select create_todo('main', 'work', 'scheduled', p_available_at => '2030-01-07 13:00Z');
select create_todo('main', 'removed', 'in a removed queue');
select heartbeat('main', pg_temp.claimed('main', 'work', 'claimed'), 'worker', p_progress => 'half');
select release('main', pg_temp.claimed('main', 'work', 'released'), 'worker', null, '2030-01-07 13:00Z', 'later');
select fail('main', pg_temp.claimed('main', 'work', 'retrying'), 'worker', '{"error": "timeout"}');
select fail('main', pg_temp.claimed('main', 'work', 'dead letter', 1), 'worker', '{"error": "timeout"}');
select fail('main', pg_temp.claimed('main', 'work', 'forged', 1), 'worker', '{"error": "discarded"}');
select pg_temp.claimed('main', 'work', 'overridden');
select pg_temp.on_todo('complete', 'overridden', '{"force": true}');
select ask('main', pg_temp.claimed('main', 'work', title), 'worker', 'Continue?', p_choices => '{yes,no}')
from unnest('{open question, answered question, discarded question}'::text[]) title;
select answer('main', id_of('answered question'), 'yes');

select create_todo('main', 'work', 'discarded while pending');
select create_todo('main', 'work', 'discarded while scheduled', p_available_at => '2030-01-07 13:00Z');
select fail('main', pg_temp.claimed('main', 'work', 'discarded while retrying'), 'worker');
select fail('main', pg_temp.claimed('main', 'work', 'discarded dead letter', 1), 'worker', '{"error": "timeout"}');

select pg_temp.claimed('revoked', 'work', 'revoked while claimed');
select ask('revoked', pg_temp.claimed('revoked', 'work', 'revoked question'), 'worker', 'Continue?');
select create_todo('revoked', 'work', 'revoked while blocked', p_after => array[id_of('claimed')]);
select revoke_endpoint('revoked');


-- Dependencies

select create_todo(endpoint, 'work', title, p_available_at => start, p_after => array(select id_of(unnest(after))))
from (values ('main', 'after a done todo', '{done}'::text[], null::timestamptz),
             ('main', 'after a done and a claimed todo', '{done,claimed}', null),
             ('main', 'after a claimed todo, and scheduled', '{claimed}', '2030-01-07 13:00Z'),
             ('main', 'after a dead letter', '{dead letter}', null),
             ('main', 'discarded while blocked', '{claimed}', null),
             ('brief', 'after a todo of another endpoint', '{claimed}', null)) t (endpoint, title, after, start);
select pg_temp.claimed('main', 'work', 'done after its dependent was discarded');
select create_todo('main', 'work', 'discarded before its dependency was met',
                   p_after => array[id_of('done after its dependent was discarded')]);
select pg_temp.on_todo('discard', title) from todos where title like 'discarded%' and title not like '%pruned%';
select complete('main', id_of('done after its dependent was discarded'), 'worker');


-- Budgets. One of the two claims in the window is in the statistics, and the other is not yet.

select set_admission_policy('limited', 'flight', '{"max_in_flight": 1}');
select set_admission_policy('limited', 'full',
    '{"max_claims_per_window": 1, "window": {"period": "week", "weekday": "Sun", "tz": "Europe/Berlin"}}');
select pause_queue('limited', 'paused', null, 'Outage');
select pg_temp.claimed('limited', queue, 'claimed in ' || queue) from unnest('{window,flight,full}'::text[]) queue;
select aggregate_statistics(), refresh_scan_hints();
select admit_claim('limited', 'window');
select create_todo('limited', queue, 'waits in ' || queue) from unnest('{window,window,flight,paused,full}'::text[]) queue;


-- Webhooks

insert into kept
select name, split_part(run('create_webhook', '{"endpoint": "main", "queue": "work", "source_type": "generic",
    "dedupe_hours": 24, "ignore_actors": ["bot"], "ignore_fields": ["draft=true"]}')->>'path', '/webhooks/w/', 2)
from unnest('{routed webhook, quarantined webhook}'::text[]) name;
select run('add_webhook_route', jsonb_build_object('id', w.id, 'target', 'brief')),
       receive_delivery(value, '{"title": "delivered"}', '{"x-delivery-id": "1"}'),
       receive_delivery(value, '{"draft": true}', '{"x-delivery-id": "2"}'),
       refuse_delivery(value, 'bad_signature')
from kept, find_webhook(value) w where name = 'routed webhook';
select run('update_webhook', jsonb_build_object('id', w.id, 'quarantine', true)),
       receive_delivery(value, '{"title": "quarantined"}', '{"x-delivery-id": "3"}')
from kept, find_webhook(value) w where name = 'quarantined webhook';
select update_endpoint('main', p_queues => '{work}');


-- Access, a waiting MCP call, and the user's own objects

insert into kept values ('token', run('create_token', p_as => 'ada')->>'token');
insert into kept select 'session', sign_in(value) from kept where name = 'token';
select run('add_identity', '{"human": "ada", "issuer": "https://example.com", "account": "1"}');
insert into kept select 'task', open_task(value, '{"wait_seconds": 86400}')->>'taskId' from kept where name = 'waiting';

create view public.open_todos as select id, title, status from switchboard.todos where finished_at is null;
create view public.budgets as select * from switchboard.admission_status('limited');
create publication everything for all tables;
