-- Foreign, unknown and malformed ids get the same answer (SPEC-0003, "Endpoint Ownership").
-- The cases come from the register, so a new operation is tested without being named here.
call set_up();
select update_endpoint('other',
    p_operations => array(select name from operations where access in ('default', 'by_name')));

-- Ada has one of everything.
select * from add_webhook('github') \gset
select receive_delivery(:'token', '{}', '{}'), refuse_delivery(:'token', 'bad_signature'), add_todos('a'),
       set_admission_policy('agent', 'inbox', '{"max_in_flight": 9}'), create_endpoint('second'),
       api('ada', 'add_webhook_route', '{"target": "second"}', :'webhook');
select set_schedule('agent', 'nightly', '@daily', 'inbox', 'x');
select ask('agent', (claim('agent', id, 'w')).id, 'w', 'Why?') from create_todo('agent', 'inbox', 'question');
select lease_token, endpoint_id from claim('agent', id_of('a'), 'other') \gset
select advance_clock('3 minutes'), aggregate_statistics();  -- a stalled queue, and totals
select sign_in(credential) from callers where name = 'ada';
create temp table ids (resource, id) as values
    ('todo', id_of('a')), ('webhook', :'webhook'), ('hook', add_notify_hook()), ('event', (select id from events)),
    ('token', (api('ada', 'create_token')->>'id')::uuid),
    ('session', (api('ada', 'list_sessions') #>> '{sessions,0,id}')::uuid);

-- One row for each argument that names something of Ada's, with valid values for the other required arguments.
create temp table cases as
select o.name, o.access, named.key, named.value, (
    select coalesce(jsonb_object_agg(key, value), '{}')
    from jsonb_each(jsonb_build_object('lease_token', :'lease_token') || '{"queue": "inbox", "queues": ["inbox"],
        "name": "nightly", "cron": "@daily",
        "title": "x", "policy": {"max_in_flight": 1}, "source_type": "github", "target": "second", "slug": "x",
        "question": "x", "answer": "x", "url": "https://example.com/", "action": "retry", "all_matching": true,
        "concurrency_key": "x", "priority": "high"}')
    where key = any (o.required)
       or (key in ('lease_token', 'all_matching') and o.arguments ? key)) as arguments
from operations o
left join ids on resource = coalesce(substring(o.name from 'webhook|hook|event|token|session'), 'todo'),
lateral (values ('id', id::text), ('endpoint', 'agent'), ('endpoint', :'endpoint_id'), ('human', 'ada'))
    named (key, value)
where o.access <> 'administrator' and o.arguments ? named.key;

select is(array_agg(answer #>> '{error,code}'), '{not_found}', format('%s by %s with a foreign %s', name, caller, key))
from (select distinct name, key, caller, api(caller, name, arguments || jsonb_build_object(key, given)) as answer
      from cases, unnest('{bob,other}'::text[]) caller, unnest(array[value, gen_random_uuid()::text, ''' or 1=1']) given
      where caller = 'bob' or (key = 'id' and access <> 'operator')) answers
group by name, key, caller;
select expect_error('an agent cannot name an endpoint in ' || name,
    api('other', name, arguments || jsonb_build_object(key, value)), 'invalid_argument: endpoint')
from cases where value = 'agent' and access <> 'operator';

select is(api(caller, name)::text ~ concat_ws('|', '"agent"', '"ada"', :'endpoint_id', ids.id), caller = 'ada',
          format('%s by %s shows Ada''s rows only to her', name, caller))
from operations, ids, unnest('{ada,bob,other}'::text[]) caller
where name ~ '^(list_|get_|admission_status|whoami)' and access <> 'administrator' and required = '{}'
  and resource = case name when 'list_sessions' then 'session' else 'token' end;

-- The functions in SQL
select expect(query, 'select ' || query, outcome) from (values
    ($$ get_todo(%L, %L) $$, 'not_found'),          ($$ todo_history(%L, %L) $$, 'not_found'),
    ($$ claim(%L, %L, 'other') $$, 'not_found'),    ($$ heartbeat(%L, %L, 'other') $$, 'not_found'),
    ($$ complete(%L, %L, 'other') $$, 'not_found'), ($$ complete_and_claim_next(%L, %L, 'other') $$, 'not_found'),
    ($$ fail(%L, %L, 'other') $$, 'not_found'),     ($$ release(%L, %L, 'other') $$, 'not_found'),
    ($$ retry(%L, %L) $$, 'not_found'),
    ($$ outcome from complete_batch(%L, 'other', '{%s}') $$, 'not_found'),
    ($$ list_todos(%L) $$, ''),                     ($$ claim_next(%L, 'w', '{inbox}') $$, ''),
    ($$ admission_status(%L) $$, ''),               ($$ ring(%L) $$, '')) calls (template, outcome),
unnest(array['other', gen_random_uuid()::text, 'not an id', '', null]) endpoint,
format(template, endpoint, id_of('a')) query;
select expect(query, 'select ' || query, 'not_found') from unnest(array[
    $$ create_todo('?', 'inbox', 'x') $$, $$ create_todos('?', '[]') $$, $$ retry_failed('?', 'inbox') $$,
    $$ admit_claim('?', 'inbox') $$, $$ get_todo('agent', null) $$,
    $$ claim('agent', gen_random_uuid(), 'w') $$]) query;

-- The same calls by Ada find their target, so the cases above were refused only because of the caller.
select matches(coalesce(api('ada', name, arguments || jsonb_build_object(key, value)) #>> '{error,code}', 'ok'),
               '^(ok|conflict)$', name || ' works for the owner')
from (select * from cases where (name, value) <> ('delete_schedule', 'agent')  -- it can be deleted only once
      order by name ~ '^(delete|revoke)', name) deletions_last;
