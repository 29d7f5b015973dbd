-- Large tables for test_plans.py. The rows are written directly, because claiming millions of todos would take hours.

-- The tests decide when statistics are taken. Autovacuum would also make sessions forget their plans.
do $$
declare
    v_table text;
begin
    for v_table in select tablename from pg_tables where schemaname = 'switchboard_private' loop
        execute format('alter table switchboard_private.%I set (autovacuum_enabled = off)', v_table);
    end loop;
end $$;


-- Adds todos to the queues in turn. They were created at even intervals, between p_age and half of p_age ago.
create function tests.load_todos(
    p_count integer, p_status switchboard_private.todo_status, p_queues text[], p_age interval, p_due_in interval,
    p_assignee text, p_trust_mode text = 'sql')
returns void
language sql set search_path = switchboard_private
as $$
    insert into todos (endpoint_id, id, created_at, pending_since, order_at, queued_at, status, attempt, max_attempts,
                       claims, counted_claims, releases, queue, assignee, claimed_at, due_at, finished_at, owner,
                       lease_token, idempotency_key, trust_mode, title, payload)
    select (select id from endpoints where slug = 'agent'), new_id(at), at, at, at,
           case when p_status = 'pending' then at end, p_status, claims, 5, claims,
           0, 0, p_queues[1 + n % cardinality(p_queues)], p_assignee, case when claims = 1 then at end,
           now() + p_due_in + n * interval '1 microsecond', case when p_status in ('done', 'dead_letter') then at end,
           case when claims = 1 then 'loader' end, case when claims = 1 then 'token' end,
           case when n % 3 > 0 then gen_random_uuid()::text end, p_trust_mode, 'Todo ' || n,
           jsonb_build_object('number', n)
    from generate_series(1, p_count) n,
    lateral (select now() - p_age * (1 - n / float8 '2' / p_count),
                    (p_status not in ('pending', 'scheduled', 'blocked'))::integer) todo (at, claims)
$$;


-- Adds todos with concurrency keys to q2, ahead of its other todos.
create function tests.load_keys(p_count integer, p_keys integer) returns void
language sql set search_path = switchboard_private
as $$
    with added as (
        insert into todos (endpoint_id, id, created_at, pending_since, order_at, queued_at, status, blocked_on,
                           max_attempts, queue, assignee, trust_mode, concurrency_key, title, payload)
        select (select id from endpoints where slug = 'agent'), new_id(at), at, at, at, case when is_first then at end,
               case when is_first then 'pending' else 'blocked' end::todo_status, case when not is_first then 'key' end,
               5, 'q2', '', 'sql', 'key ' || n % p_keys, 'Todo ' || n, '{}'
        from generate_series(1, p_count) n,
        lateral (select now() - interval '2 hours' + n * interval '1 ms', n <= p_keys) todo (at, is_first)
        returning *)
    insert into concurrency_keys (endpoint_id, key, todo_id, locked_by)
    select endpoint_id, concurrency_key, id, '1' from added where status = 'pending'
$$;


-- Gives each loaded dead letter an attempt, a ring, a delivery per webhook and a call per notify hook.
create function tests.load_history() returns void
language sql set search_path = switchboard_private
as $$
    with ended as (
        select * from todos where status = 'dead_letter' and owner = 'loader'
    ), new_attempts as (
        insert into attempts (endpoint_id, todo_id, number, attempt, owner, claimed_at, ended_at, outcome)
        select endpoint_id, id, 1, 1, owner, claimed_at, finished_at, 'failed' from ended
    ), new_rings as (
        insert into doorbell_rings (endpoint_id, todo_id, claims, rings, last_rung_at)
        select endpoint_id, id, 0, 1, created_at from ended
    ), new_calls as (
        insert into outbox (endpoint_id, id, hook_id, todo_id, queue, reason, outcome)
        select t.endpoint_id, t.id, h.id, t.id, t.queue, 'created', 'delivered' from ended t, notify_hooks h
    )
    insert into events (endpoint_id, id, webhook_id, todo_id, received_at, source_type, queue, delivery_id, headers,
                        body)
    select t.endpoint_id, t.id, w.id, t.id, t.created_at, w.source_type, t.queue, md5(t.id::text), '{}', '{}'
    from ended t, webhooks w
$$;
