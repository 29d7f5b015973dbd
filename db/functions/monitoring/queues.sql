-- The numbers of each queue, now and over time. Open boards read them every second, so a read counts at most 1,000
-- todos per queue and status. Larger numbers come from queue_counts, which aggregate_statistics fills.

create or replace function switchboard_private.op_list_queues(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'queues', array(
        select c.counts || jsonb_build_object(
            'endpoint', e.slug, 'endpoint_id', e.id, 'queue', q.name,
            'oldest_pending_at', oldest_pending_at(e.id, q.name), 'budget_status', b.status,
            'next_eligible_at', b.next_eligible_at, 'pause_reason', b.pause_reason, 'used', b.used,
            'max_claims_per_window', b.max_claims_per_window, 'max_in_flight', b.max_in_flight)
        from endpoints e join queues q on q.endpoint_id = e.id, read_budget(e.id, q.name, p_limits_only => true) b,
        lateral (select jsonb_object_agg(replace(s::text, 'dead_letter', 'dead_letters'), count) as counts, sum(count)
                 from counted_statuses() s, current_count(e.id, q.name, s) count) c
        where e.id = any (p_request.endpoint_ids) and (c.sum > 0 or q.name = any (e.queues))
          and matches_filter(p_request, 'queue', q.name)))
$$;


create or replace function switchboard_private.counted_statuses() returns setof todo_status
language sql immutable
as $$ select unnest('{pending,scheduled,blocked,claimed,retrying,dead_letter}'::todo_status[]) $$;


create or replace function switchboard_private.current_count(p_endpoint_id uuid, p_queue text, p_status todo_status)
returns bigint
language plpgsql stable
as $$
declare
    v_count integer := count_todos(p_endpoint_id, p_queue, p_status, 1000);
begin
    if v_count < 1000 then
        return v_count;
    end if;
    return greatest(v_count, (select c.count from queue_counts c
                              where c.endpoint_id = p_endpoint_id and c.queue = p_queue and c.status = p_status));
end $$;


-- A todo that comes back keeps its place in the queue, so the first one need not have waited longest.
create or replace function switchboard_private.oldest_pending_at(p_endpoint_id uuid, p_queue text) returns timestamptz
language plpgsql stable
as $$
begin
    return (select min(t.pending_since)
            from (select * from oldest_todos(p_endpoint_id, p_queue, 'pending') limit 20) t);
end $$;


-- For aggregate_statistics: counts all queues, and adds the number of pending todos to the statistics.
create or replace function switchboard_private.store_counts() returns void
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    if exists (select from queue_counts c where c.counted_at between v_now - interval '25 seconds' and v_now) then
        return;  -- the job runs more often while it catches up
    end if;
    with counted as (
        insert into queue_counts (endpoint_id, queue, status, count, counted_at)
        select q.endpoint_id, q.name, s, count, v_now
        from queues q, counted_statuses() s, count_todos(q.endpoint_id, q.name, s, p_limit => null) count
        where count > 0 or (q.endpoint_id, q.name, s) in (select endpoint_id, queue, status from queue_counts)
        on conflict (endpoint_id, queue, status) do update set count = excluded.count, counted_at = v_now
        returning *)
    insert into queue_statistics (endpoint_id, span, minute, queue, pending)
    select c.endpoint_id, span, date_bin(span, v_now, 'epoch'), c.queue, c.count
    from counted c, unnest(statistics_spans()) span where c.status = 'pending'
    on conflict (endpoint_id, span, minute, queue) do update set pending = excluded.pending;
    delete from queue_counts c where c.count = 0;
end $$;


create or replace function switchboard_private.op_get_statistics(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_period text        := checked_choice('period', coalesce(p_request.arguments->>'period', 'hour'),
                                           '{hour,day,week}');
    v_step   interval    := case v_period when 'hour' then '1 minute' when 'day' then '1 hour' else '4 hours' end;
    v_last   timestamptz := date_bin(v_step, switchboard_private.now(), 'epoch');
    v_first  timestamptz := v_last + v_step - ('1 ' || v_period)::interval;
begin
    return (
        with per_queue as (
            select s.endpoint_id, s.queue, date_bin(v_step, s.minute, 'epoch') as start,
                   sum(s.created) as created, sum(s.claimed) as claimed, sum(s.completed) as completed,
                   sum(s.failed + s.expired) as failed, max(s.pending) as pending,
                   sum(s.seconds_waited) as waited, sum(s.seconds_worked) as worked
            from queue_statistics s
            where s.endpoint_id = any (p_request.endpoint_ids) and s.span = least(v_step, '1 hour')
              and s.minute >= v_first and s.queue = coalesce(p_request.arguments->>'queue', s.queue)
            group by 1, 2, 3
        ), intervals as (
            select start, coalesce(sum(created), 0) as created, coalesce(sum(claimed), 0) as claimed,
                   coalesce(sum(completed), 0) as completed, coalesce(sum(failed), 0) as failed,
                   coalesce(sum(pending), 0) as pending, round(coalesce(sum(waited), 0)::numeric, 3) as seconds_waited,
                   round(coalesce(sum(worked), 0)::numeric, 3) as seconds_worked
            from generate_series(v_first, v_last, v_step) start left join per_queue using (start) group by start
        ), throughput as (
            select endpoint_slug(endpoint_id) as endpoint, queue, sum(completed) as completed,
                   array_agg(coalesce(completed, 0) order by start) as by_interval
            from (select distinct endpoint_id, queue from per_queue) q
            cross join generate_series(v_first, v_last, v_step) start
            left join per_queue using (endpoint_id, queue, start) group by endpoint_id, queue)
        select jsonb_build_object(
            'period', v_period, 'intervals', array(select to_jsonb(i) from intervals i order by i.start))
            || first_items('throughput', array(select to_jsonb(t) from throughput t order by t.endpoint, t.queue)));
end $$;


create or replace function switchboard_private.op_list_claims(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'claims', array(
        select jsonb_build_object(
            'id', t.id, 'endpoint', e.slug, 'queue', t.queue, 'title', t.title, 'owner', t.owner,
            'progress', shorten(t.progress, 200), 'claimed_at', t.claimed_at, 'lease_expires_at', t.due_at,
            'cancel_requested', t.cancel_requested)
        from endpoints e, unnest(all_queues(e.id)) q, lateral (select * from claimed_todos(e.id, q) limit 1000) t
        where e.id = any (p_request.endpoint_ids) and matches_filter(p_request, 'queue', q)
          and follows_before(p_request, 'claims', jsonb_build_object('claimed_at', t.claimed_at, 'id', t.id))
        order by t.claimed_at, t.id limit page_size(p_request) + 1), page_size(p_request))
$$;
