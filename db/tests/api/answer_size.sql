-- Answers to agents stay under 32 KiB, say what was cut, and can be read in pieces.
call set_up();
create temp table answers (operation text, answer jsonb);
create function tests.measure(p_operation text, p_arguments jsonb, p_id uuid = null, p_token text = null) returns jsonb
language sql as $$ insert into answers values ($1, api('agent', $1, $2, $3, $4)) returning answer $$;

create function tests.read_pieces(p_operation text, p_arguments jsonb, p_id uuid) returns text language sql as $$
    with recursive pieces (piece) as (
        select jsonb '{"next_offset": 0}'
        union all
        select measure($1, $2 || jsonb_build_object('offset', piece->'next_offset'), $3)
        from pieces where piece->'next_offset' <> 'null')
    select string_agg(piece->>'text', '') from pieces
$$;

-- Every field is as long as it can be. A control character takes six bytes in JSON.
select to_jsonb(repeat(E'é"\\😀\x01', 5000)) as large, repeat(E'\x01', 2000) as long \gset
select create_endpoint('second'), add_todos(repeat('x ', 50) || 'x', 'inbox', 'second');
select array_agg((complete('second', id, 'w')).id) as after from claim_next('second', 'w', p_limit => 51) \gset
select count(create_todo('agent', 'inbox', :'long', :'large', left(:'long', 511) || n, left(:'long', 128),
                         left(:'long', 128), p_after => :'after')) from generate_series(1, 6) n;
select count((claim('agent', id, 'w'), ask('agent', id, 'w', message), answer('agent', id, message)))
from list_todos('agent'), repeat('x', 1950) message, generate_series(1, 2);
select count((heartbeat('agent', id, 'w', p_progress => :'long'), fail('agent', id, 'w', :'large')))
from claim_next('agent', 'w', p_limit => 6);
select advance_clock('1 minute');
select t->>'id' as id, t->>'lease_token' as token, t as todo
from jsonb_extract_path(measure('claim_next', '{}'), 'todo') t \gset
select expect_json('what was cut is marked', :'todo',
    '{"payload_truncated": true, "previous": {"result_truncated": true, "progress_truncated": true}}');
select ok(read_pieces('get_todo', jsonb_build_object('field', field), :'id')::jsonb = :'large', field || ' in pieces')
from unnest('{payload,result}'::text[]) field;
select measure('heartbeat', jsonb_build_object('progress', :'long'), :'id', :'token'),
       measure('complete', jsonb_build_object('result', :'large', 'claim_next', true), :'id', :'token'),
       measure('get_todo', '{}', :'id');

with recursive pages (arguments, page) as (
    select a, measure('list_todos', a) from jsonb_array_elements('[{}, {"limit": 2}, {"include_payload": true}]') a
    union all
    select arguments, measure('list_todos', arguments || jsonb_build_object('before', page->'next_before'))
    from pages where page->>'next_before' is not null)
select is(array[count(id), count(distinct id)], '{6,6}', 'pages have each todo once: ' || arguments::text)
from pages left join jsonb_path_query(page, '$.todos.id') id on true group by arguments;

select receive_delivery(token, convert_to(:'large', 'UTF8'), jsonb_build_object('x-large', :'large'))
from add_webhook('generic');
select ok(read_pieces('read_event', '{}', (select id from events)) = :'large', 'an event in pieces');

select update_endpoint('agent', array(select lpad(n::text, 63, 'q') from generate_series(1, 32) n));
select t.id, t.lease_token as token
from create_todo('agent', lpad('1', 63, 'q'), :'long', '{}', left(:'long', 512)) c, claim('agent', c.id, 'agent') t,
     heartbeat('agent', t.id, 'agent', p_progress => :'long') \gset
select add_todos('x', queue), pause_queue('agent', queue, '2031-01-01Z', repeat('😀', 999)),
       set_admission_policy('agent', queue, '{"max_in_flight": 10000, "max_claims_per_window": 1000000,
           "window": {"period": "week", "weekday": "Mon", "tz": "America/Argentina/Buenos_Aires"}}')
from generate_series(1, 32) n, lpad(n::text, 63, 'q') queue;
select measure('claim_next', '{}'), measure('admission_status', '{}'), measure('list_todos', '{}'),
       measure('complete', '{"claim_next": true}', :'id', :'token');

select update_endpoint('agent', p_operations => '{list_webhooks,list_notify_hooks}', p_max_webhooks => 50);
select count(run('create_webhook', jsonb_build_object('endpoint', 'agent', 'queue', lpad('1', 63, 'q'),
    'source_type', 'generic', 'ignore_fields', array[left(:'long', 200)]))) from generate_series(1, 49);
select count(run('create_notify_hook', jsonb_build_object('endpoint', 'agent', 'url', rpad('https://a/', 2000, '"'),
    'queues', e.queues), 'secret'))
from switchboard_private.endpoints e, generate_series(1, 5) where e.slug = 'agent';
select ok(measure(operation, '{}') ? 'omitted_fields' and not api('ada', operation) ? 'omitted_fields',
          operation || ' omits long fields, but only for agents')
from unnest('{list_webhooks,list_notify_hooks}'::text[]) operation;

select is_empty($$ select * from answers where answer ? 'error' $$, 'every call succeeded');
select cmp_ok(max(octet_length(answer::text)), '<', 32768, operation || ' stays under 32 KiB')
from answers group by operation;
