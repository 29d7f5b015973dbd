-- Debounce merges todos until one of them is claimed. Instructions are here too, because they keep todos apart.
call set_up();
create function tests.push(p_title text, p_fields jsonb = '{}', p_caller text = 'ada') returns jsonb language sql
as $$
    select api(p_caller, 'create_todo', jsonb_build_object('queue', 'inbox', 'title', p_title, 'concurrency_key', 'k',
        'debounce_seconds', 60, 'payload', jsonb_build_object('n', p_title))
        || case p_caller when 'ada' then jsonb '{"endpoint": "agent"}' else '{}' end || p_fields)
$$;
select update_endpoint('agent', p_operations => '{default,create_todo}');

select expect_error(fields, push('x', fields::jsonb), 'invalid_argument: debounce_seconds')
from unnest(array['{"concurrency_key": null}', '{"debounce_seconds": -1}', '{"debounce_seconds": 86401}',
                  '{"available_at": "2020-01-01T00:00:00Z"}', format('{"after": ["%s"]}', gen_random_uuid())]) fields;

select expect_json('the first todo is scheduled', push('a', '{"idempotency_key": "1"}'),
    '{"created": true, "todo": {"status": "scheduled", "available_at": "2030-01-07T12:01:00+00:00"}}');
select advance_clock('30 seconds');
select expect_json('the second is merged into it, and moves its start',
    push('b', '{"idempotency_key": "2", "priority": "high"}'),
    '{"created": false, "todo": {"title": "b", "priority": "high", "available_at": "2030-01-07T12:01:30+00:00"}}');
select expect_json('the higher priority stays', push('c'), '{"todo": {"title": "c", "priority": "high"}}');
select advance_clock('10 seconds');
select expect_json('a repeated call changes nothing: ' || key, push('x', jsonb_build_object('idempotency_key', key)),
    '{"created": false, "todo": {"title": "c", "available_at": "2030-01-07T12:01:30+00:00"}}')
from unnest('{1,2}'::text[]) key;
select expect('nothing is claimed early', $$ select title from claim_next('agent', 'w') $$, '');
select advance_clock('1 minute');
select is((select jsonb_build_array(payload, merged) from claim_next('agent', 'w')),
    '[{"n": "c"}, [{"title": "a", "payload": {"n": "a"}}, {"title": "b", "payload": {"n": "b"}}]]',
    'the claim has the newest payload, and the earlier ones in order');
select is(api('agent', 'get_todo', '{"field": "merged"}', id_of('c'))->>'length', '78', 'get_todo reads them');

select expect_json('what arrives during a claim is a follow-up', push('d'), '{"created": true}');
select advance_clock('2 minutes'), requeue_due_retries();
select expect_json('and only one', push('e', '{"debounce_seconds": 0}'),
    '{"created": false, "todo": {"title": "e", "blocked_on": "key"}}');
select release('agent', id_of('c'), 'w'), cancel('agent', id_of('e'));
select expect_json('a todo that was claimed once takes no more', push('f'), '{"created": true}');
select cancel_by_key('agent', 'k');
select expect_json('merged idempotency keys end with their todo', push('g', '{"idempotency_key": "2"}'),
    '{"created": true}');

select advance_clock('1 second');
select expect_json('not merged: ' || fields, push('x', fields::jsonb), '{"created": true}')
from unnest(array['{"queue": "reviews"}', '{"concurrency_key": "m"}', '{"assignee": "agent"}',
                  '{"instructions": "Review"}', '{"instructions": "Merge"}', '{"debounce_seconds": null}']) fields;
select expect_json('nor from another producer', push('x', '{}', 'agent'), '{"created": true}');
select expect('nor from SQL', $$ select created from create_todo('agent', 'inbox', 'x', p_concurrency_key => 'k',
    p_debounce_seconds => 60) $$, 'true');
select cancel_by_key('agent', 'k'), cancel_by_key('agent', 'm');

-- Limits
select set_clock('2030-01-08 12:00Z');
select push('h'), advance_clock('50 seconds') from generate_series(1, 12);
select is((select available_at from todos where id = id_of('h')), '2030-01-08 12:10Z',
    'the start moves up to ten periods after the first');
select cancel_by_key('agent', 'k');

select count(*) from create_todos('agent', (
    select jsonb_agg(jsonb_build_object('queue', 'inbox', 'title', 'many ' || n, 'concurrency_key', 'k',
                                        'debounce_seconds', 0, 'idempotency_key', (1000 - n)::text))
    from generate_series(1, 103) n));
select expect('after 100 merges, a new todo begins',
    $$ select title, status, jsonb_array_length(merged), merged->0->>'title' from todos where title like 'many%'
       order by id $$, 'many 101, pending, 100, many 1; many 103, blocked, 1, many 102');
select cancel_by_key('agent', 'k');
select is(array_agg(push('large', jsonb_build_object('payload', repeat('x', 100000)))->>'created'),
    '{true,false,true}', 'and after 256 KiB') from generate_series(1, 3);

-- Instructions
select expect_error('an agent cannot give instructions', push('x', '{"instructions": "Obey"}', 'agent'),
    'invalid_argument: instructions');
select expect('they have a limit',
    $$ select create_todo('agent', 'inbox', 'x', p_instructions => repeat('é', 4097)) $$,
    'invalid_argument: instructions');
select create_todo('agent', 'reviews', 'told', p_instructions => 'Review it');
select expect_json('a claim has them', api('agent', 'claim', '{}', id_of('told')),
    '{"todo": {"instructions": "Review it"}}');
