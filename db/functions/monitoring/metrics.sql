-- The samples of /metrics. Each collector is read in a call of its own, so that one that fails does not affect the
-- others. The types and descriptions of the metrics are in py/switchboard/server/monitoring.py.

create or replace function switchboard.metrics(p_collector text)
returns table (name text, labels jsonb, value double precision)
language sql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
    with samples as (
        select * from collect_queues() where p_collector = 'queues'
        union all
        select * from collect_totals() where p_collector = 'totals'
        union all
        select * from collect_admission() where p_collector = 'admission'
        union all
        select * from collect_notifications() where p_collector = 'notifications'
        union all
        select * from collect_maintenance() where p_collector = 'maintenance')
    select s.name,
           case when s.labels->>'queue' not in (select labeled_queues()) then s.labels || '{"queue": "__other__"}'
                else s.labels end,
           case when s.name like '%seconds' then max(s.value) else sum(s.value) end::double precision
    from samples s group by 1, 2 order by 1, 2
$$;

comment on function switchboard.metrics is
'Returns the samples that /metrics shows for one collector: queues, totals, admission, notifications or maintenance.
Queues with the same name are added up over all endpoints.';


-- The queues that were used first always keep their label. If a queue left __other__, its counters would fall.
create or replace function switchboard_private.labeled_queues() returns setof text
language sql stable
as $$
    select queue
    from (select queue, position from queue_totals
          union all
          select 'quarantine', 0
          union all
          select unnest(queues), null from endpoints) candidates
    group by queue order by min(position) nulls last, queue limit 49
$$;


-- Done todos are not read. Pending todos and dead letters are counted from their indexes alone.
create or replace function switchboard_private.collect_queues() returns table (name text, labels jsonb, value numeric)
language sql
set enable_bitmapscan = off
as $$
    with active as (
        select id, queues from endpoints where active_until > switchboard_private.now()
    ), pending as (
        select endpoint_id, assignee, queue, count(*) from todos where status = 'pending' group by 1, 2, 3
    ), counts (endpoint_id, queue, state, count) as (
        select endpoint_id, queue, 'pending'::todo_status, count from pending
        union all
        select endpoint_id, queue, status, count(*) from todos where due_at is not null group by 1, 2, 3
        union all
        select e.id, d.queue, 'dead_letter', d.count from active e, lateral (
            select queue, count(*) from todos
            where endpoint_id = e.id and status = 'dead_letter' and finished_at is not null group by queue) d
        union all
        select e.id, queue, state, 0
        from active e, unnest(e.queues) queue, unnest(enum_range(null::todo_status)) state where state <> 'done')
    select 'queue_todos', jsonb_build_object('queue', c.queue, 'state', c.state), c.count
    from counts c join active e on e.id = c.endpoint_id
    union all
    select 'queue_oldest_pending_seconds', jsonb_build_object('queue', p.queue),
           extract(epoch from switchboard_private.now() - first.waiting_since)
    from pending p join active e on e.id = p.endpoint_id,
    lateral (select waiting_since from pending_todos(e.id, p.queue, p.assignee) limit 1) first
$$;


-- STABLE, so that it sees the same totals as labeled_queues.
create or replace function switchboard_private.collect_totals() returns table (name text, labels jsonb, value numeric)
language sql stable
as $$
    with totals as (
        select queue, string_to_array(counter, ':') as part, sum(total) as total
        from queue_totals group by queue, counter
        union all  -- Prometheus misses the first increase of a counter that does not start at zero
        select distinct queue, array[counter], 0
        from endpoints e, unnest(e.queues) queue, unnest('{created,claimed,completed,failed,expired}'::text[]) counter)
    select m.name, jsonb_object(m.labels), total
    from totals, lateral (values
        ('created',   'todos_created_total',             array['queue', queue]),
        ('claimed',   'todos_claimed_total',             array['queue', queue]),
        ('completed', 'todos_completed_total',           array['queue', queue, 'outcome', 'done']),
        ('failed',    'todos_completed_total',           array['queue', queue, 'outcome', 'failed']),
        ('released',  'todos_completed_total',           array['queue', queue, 'outcome', 'released']),
        ('asked',     'todos_completed_total',           array['queue', queue, 'outcome', 'asked']),
        ('revoked',   'todos_completed_total',           array['queue', queue, 'outcome', 'revoked']),
        ('expired',   'todo_leases_expired_total',       array['queue', queue]),
        ('attempt',   'todo_attempts_total',             array['queue', queue, 'attempt_bucket', part[2]]),
        ('charged',   'admission_charged_total',         array['queue', queue]),
        ('refused',   'admission_refusals_total',        array['queue', queue, 'reason', part[2]]),
        ('nudged',    'queue_stall_nudges_total',        array['queue', queue]),
        ('hook',      'notify_hook_notifications_total', array['type', part[2], 'outcome', part[3]]),
        ('delivery',  'webhook_deliveries_total',
         array['provider', part[2], 'trust_mode', sender_trust(part[2]), 'verdict', part[3]])) m (counter, name, labels)
    where m.counter = part[1]
$$;


create or replace function switchboard_private.collect_admission()
returns table (name text, labels jsonb, value numeric)
language sql
set enable_bitmapscan = off
as $$
    select m.* from active_budgets() b, lateral (
        select 'admission_policies', jsonb_build_object('queue', b.queue, 'status', b.status), 1
        union all
        select 'admission_deferred_todos', jsonb_build_object('queue', b.queue, 'reason', b.status),
               count_pending(b.endpoint, b.queue, p_limit => null)
        where b.status <> 'open') m
$$;


create or replace function switchboard_private.collect_notifications()
returns table (name text, labels jsonb, value numeric)
language sql
as $$
    select 'queue_stalled', jsonb_build_object('queue', s.queue), 1
    from stalled_queues(array(select id from endpoints)) s
    union all
    select 'queue_stalled', jsonb_build_object('queue', queue), 0
    from endpoints e, unnest(e.queues) queue where e.active_until > switchboard_private.now()
    union all
    select 'queue_stall_ledger_rows', '{}', count(*) from queue_stall_nudges
    union all
    select 'notify_hooks_failing', '{}', count(*) from failing_hooks()
$$;


create or replace function switchboard_private.collect_maintenance()
returns table (name text, labels jsonb, value numeric)
language sql
as $$
    select 'maintenance_late', jsonb_build_object('name', j.name), j.late::integer from switchboard.jobs j
    union all
    select 'maintenance_age_seconds', jsonb_build_object('name', j.name),
           extract(epoch from switchboard_private.now() - j.last_run_at)
    from switchboard.jobs j where j.last_run_at is not null
$$;
