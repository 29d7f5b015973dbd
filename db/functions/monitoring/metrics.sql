-- The samples of /metrics. Each collector is read in a call of its own, so that one that fails does not affect the
-- others. The types and descriptions of the metrics are in py/switchboard/app/monitoring.py.

create or replace function switchboard.metrics(p_collector text)
returns table (name text, labels jsonb, value double precision)
language sql security definer
set search_path = switchboard_private, pg_temp set jit = off
as $$
    with labeled as (  -- the queues that were used first; if one left __other__, the counters there would fall
        select queue
        from (select queue, position from queue_totals
              union all select 'quarantine', 0 union all select name, null from queues) candidates
        group by queue order by min(position) nulls last, queue limit 49)
    select s.name,
           case when s.labels->>'queue' not in (table labeled) then s.labels || '{"queue": "__other__"}'
                else s.labels end,
           case when s.name like '%seconds' then max(s.value) else sum(s.value) end::double precision
    from collect_samples(p_collector) s group by 1, 2 order by 1, 2
$$;

comment on function switchboard.metrics is
'Returns the samples that /metrics shows for one collector: queues, totals, admission, notifications or maintenance.
Queues with the same name are added up over all endpoints.';


-- STABLE, so that it sees the same totals as its caller. Done todos are not read.
create or replace function switchboard_private.collect_samples(p_collector text)
returns table (name text, labels jsonb, value numeric)
language plpgsql stable
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    if p_collector = 'queues' then
        return query
        select m.* from endpoints e join queues q on q.endpoint_id = e.id, lateral (
            select 'queue_todos', jsonb_build_object('queue', q.name, 'state', s), count
            from counted_statuses() s, count_todos(e.id, q.name, s, p_limit => null) count
            where count > 0 or q.name = any (e.queues)
            union all
            select 'queue_oldest_pending_seconds', jsonb_build_object('queue', q.name),
                   extract(epoch from v_now - since)
            from oldest_pending_at(e.id, q.name) since where since is not null) m
        where e.active_until > v_now;
    elsif p_collector = 'totals' then
        return query select * from collect_totals();
    elsif p_collector = 'admission' then
        return query
        select m.* from endpoints e, limited_queues(e) q, read_budget(e.id, q, p_limits_only => true) b, lateral (
            select 'admission_policies', jsonb_build_object('queue', q, 'status', b.status), 1.0
            union all
            select 'admission_deferred_todos', jsonb_build_object('queue', q, 'reason', b.status),
                   count_todos(e.id, q, 'pending', p_limit => null)
            where b.status <> 'open') m
        where e.active_until > v_now;
    elsif p_collector = 'notifications' then
        return query
        select 'queue_stalled', jsonb_build_object('queue', q), (s.is_unattended is true)::integer::numeric
        from endpoints e cross join unnest(e.queues) q
        left join stalled_queues(array(select id from endpoints)) s on s.endpoint_id = e.id and s.queue = q
        where e.active_until > v_now
        union all select 'queue_stall_ledger_rows', '{}', count(*) from queue_notifications where nudges > 0
        union all select 'notify_hooks_failing', '{}', count(h.failing_since)
                  from endpoints e join notify_hooks h on h.endpoint_id = e.id where e.active_until > v_now;
    elsif p_collector = 'maintenance' then
        return query
        select m.name, jsonb_build_object('name', j.name), m.value from switchboard.jobs j, lateral (values
            ('maintenance_late', j.late::integer),
            ('maintenance_age_seconds', extract(epoch from v_now - j.last_run_at))) m (name, value)
        where m.value is not null;
    end if;
end $$;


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
        ('canceled',  'todos_completed_total',           array['queue', queue, 'outcome', 'canceled']),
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
