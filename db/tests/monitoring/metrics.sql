-- The samples of /metrics.
call set_up();

-- The samples of a metric that are not zero, as in "inbox pending 2; reviews pending 1".
create function tests.samples(p_name text) returns text language sql as $$
    select string_agg(line, '; ' order by line collate "C")
    from unnest('{queues,totals,admission,notifications,maintenance}'::text[]) collector, metrics(collector) m,
         concat_ws(' ', (select string_agg(l.value, ' ' order by l.key) from jsonb_each_text(labels) l), m.value) line
    where name = p_name and m.value <> 0
$$;

select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 7, "window": {"period": "day"}}');
select add_todos('a b c d e f g'), add_todos('h', 'inbox', 'other');
select claim_next('agent', 'w', null, 60, 6);
select complete('agent', id_of('a'), 'w'), fail('agent', id_of('b'), 'w'),
       fail('agent', id_of('c'), 'w', p_retry => false), heartbeat('agent', id_of('d'), 'w', 3600),
       release('agent', id_of('e'), 'w', p_available_at => clock() + '1 day');
select advance_clock('10 minutes'), reap_expired(), claim('agent', id_of('f'), 'w');
select add_notify_hook('other'), sweep_stalled(), send_hook_calls();
select token from add_webhook('github') \gset
select receive_delivery(:'token', '{}', '{}'), refuse_delivery(:'token', 'bad_signature') from generate_series(1, 3);
select requeue_due_retries(), claim_next('agent', 'w');  -- b is pending again, but the budget is used up
select fail('agent', id_of('d'), 'w'), aggregate_statistics();

select is(samples(name), expected, name) from (values
    ('queue_todos', 'inbox claimed 1; inbox dead_letter 1; inbox pending 4; inbox retrying 1; inbox scheduled 1'),
    ('queue_oldest_pending_seconds', 'inbox 602'),
    ('queue_stalled', 'inbox 1'),
    ('queue_stall_nudges_total', 'inbox 1'),
    ('queue_stall_ledger_rows', '1'),
    ('todos_created_total', 'inbox 9'),
    ('todos_claimed_total', 'inbox 7'),
    ('todos_completed_total', 'done inbox 1; failed inbox 3; released inbox 1'),
    ('todo_leases_expired_total', 'inbox 1'),
    ('todo_attempts_total', '1 inbox 6; 2 inbox 1'),
    ('webhook_deliveries_total', 'github signed accepted 1; github signed duplicate 2; github signed refused 3'),
    ('notify_hook_notifications_total', 'delivered stalled 1'),
    ('admission_policies', 'inbox window_exhausted 1'),
    ('admission_deferred_todos', 'inbox window_exhausted 3'),
    ('admission_charged_total', 'inbox 7'),
    ('admission_refusals_total', 'inbox window_exhausted 1')) metrics (name, expected);
select expect_json('operators can list the totals', api('ada', 'list_totals', '{"queue": "inbox"}'),
    '{"totals": [{"endpoint": "agent", "counter": "delivery:github:refused", "total": 3}]}');
select is(api('ada', 'list_totals', '{"queue": "reviews"}'), '{"totals": []}', 'and choose a queue');

-- Many queues
select create_endpoint('old' || n, array['z' || n]), add_todos('a', 'z' || n, 'old' || n) from generate_series(1, 60) n;
select aggregate_statistics();
create temp table before as select * from metrics('totals');
select create_endpoint('new', '{a}'), add_todos('a b c', 'a', 'new');
select revoke_endpoint('old' || n) from generate_series(1, 30) n;
select advance_clock('40 days'), prune(), aggregate_statistics();
select is(count(distinct labels->>'queue'), 49::bigint, 'there are 49 queue labels, and one is kept for quarantine')
from unnest('{queues,totals,admission,notifications}'::text[]) collector, metrics(collector);
select is(sum(value)::integer, 72, 'they include every todo') from metrics('totals') where name = 'todos_created_total';
select is_empty($$ select * from before b left join metrics('totals') m using (name, labels)
    where coalesce(m.value, 0) < b.value $$, 'no counter falls when queues come and go');
