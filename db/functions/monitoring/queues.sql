-- The numbers of each queue, now and over time. Open boards read them every second, so a read counts at most 1,000
-- todos of each status. Larger numbers come from the table queue_counts, which aggregate_statistics fills.

create or replace function switchboard_private.op_list_queues(p_request request) returns jsonb
language plpgsql
set plan_cache_mode = force_generic_plan
as $$
begin
    return jsonb_build_object('queues', array(
        select '{"pending": 0, "scheduled": 0, "blocked": 0, "claimed": 0, "retrying": 0, "dead_letters": 0}'
            || q.counts || jsonb_build_object(
                'endpoint', e.slug, 'endpoint_id', e.id, 'queue', q.queue,
                'oldest_pending_at', oldest_pending_at(e, q.queue), 'budget_status', coalesce(b.status, 'open'),
                'next_eligible_at', b.next_eligible_at, 'pause_reason', b.pause_reason, 'used', b.used,
                'max_claims_per_window', b.max_claims_per_window, 'max_in_flight', b.max_in_flight)
        from endpoints e
        cross join lateral (
            select c.queue, jsonb_object_agg(replace(s::text, 'dead_letter', 'dead_letters'), c.count) as counts
            from unnest(enum_range('pending'::todo_status, 'dead_letter')) s, current_counts(e, s) c
            where c.count > 0 or c.queue = any (e.queues) group by c.queue) q
        left join lateral (select * from read_budget(e.id, q.queue, p_limits_only => true)
                           where q.queue = any (e.limited_queues) offset 0) b on true
        where e.id = any (p_request.endpoint_ids)
        order by e.slug, q.queue collate "C"));
end $$;


create or replace function switchboard_private.current_counts(p_endpoint endpoints, p_status todo_status)
returns table (queue text, count bigint)
language plpgsql stable
set enable_bitmapscan = off
as $$
declare
    v_limit constant integer := 1000;
begin
    if p_status = 'pending' then  -- only this index is ordered by queue, so that each queue has its own limit
        return query
        with stored as (select * from queue_counts s where s.endpoint_id = p_endpoint.id and s.status = p_status)
        select q.name, case when counted < q.enough then counted else greatest(counted, q.stored) end
        from (select coalesce(granted, s.queue), s.count,  -- for a long queue, only check that it has not been emptied
                     case when s.count >= v_limit then 100 else v_limit end
              from unnest(p_endpoint.queues || '{quarantine}') granted
              full join stored s on s.queue = granted) q (name, stored, enough),
             count_pending(p_endpoint, q.name, q.enough) counted;
        return;
    end if;
    return query
    with counted as (
        select t.queue, count(*) from (select * from queues_of_todos(p_endpoint.id, p_status) limit v_limit) t
        group by t.queue)
    select c.queue, max(c.count)
    from (table counted
          union all
          select s.queue, s.count from queue_counts s
          where s.endpoint_id = p_endpoint.id and s.status = p_status
            and (select sum(counted.count) from counted) = v_limit) c
    group by c.queue;
end $$;


-- One row for each todo with a status other than done. Each branch matches one partial index.
create or replace function switchboard_private.queues_of_todos(p_endpoint_id uuid, p_status todo_status)
returns table (queue text)
language sql stable
as $$
    select t.queue from todos t where p_status = 'pending' and t.endpoint_id = p_endpoint_id and t.status = 'pending'
    union all
    select t.queue from todos t where t.endpoint_id = p_endpoint_id and t.status = p_status and t.due_at is not null
    union all
    select t.queue from todos t
    where t.endpoint_id = p_endpoint_id and t.status = p_status and t.finished_at is not null
$$;


create or replace function switchboard_private.oldest_pending_todo(p_endpoint endpoints, p_queue text)
returns table (id uuid, waiting_since timestamptz)
language sql stable
as $$
    select first.id, first.pending_since from unnest(array[''] || p_endpoint.assignees) a,
    lateral (select * from pending_todos(p_endpoint.id, p_queue, a) limit 1) first
    order by first.pending_since limit 1
$$;


create or replace function switchboard_private.oldest_pending_at(p_endpoint endpoints, p_queue text)
returns timestamptz
language plpgsql stable
as $$
begin
    return (select t.waiting_since from oldest_pending_todo(p_endpoint, p_queue) t);
end $$;


-- For aggregate_statistics: counts all queues, and adds the number of pending todos to the statistics.
create or replace function switchboard_private.store_counts() returns void
language plpgsql
set enable_bitmapscan = off
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    if exists (select from queue_counts c where c.counted_at between v_now - interval '25 seconds' and v_now) then
        return;  -- the job runs more often while it catches up
    end if;
    with deleted as (
        delete from queue_counts returning endpoint_id, queue, status, 0 as count  -- a queue may have become empty
    ), inserted as (
        insert into queue_counts (endpoint_id, status, queue, count, counted_at)
        select e.id, s, c.queue, c.count, v_now
        from endpoints e, unnest(enum_range('pending'::todo_status, 'dead_letter')) s,
             lateral (select t.queue, count(*) from queues_of_todos(e.id, s) t group by t.queue) c
        returning endpoint_id, queue, status, count)
    insert into queue_statistics (endpoint_id, span, minute, queue, pending)
    select c.endpoint_id, span, date_bin(span, v_now, 'epoch'), c.queue, max(c.count)
    from (table deleted union all table inserted) c, unnest(statistics_spans()) span
    where c.status = 'pending' group by c.endpoint_id, span, c.queue
    on conflict (endpoint_id, span, minute, queue) do update set pending = excluded.pending;
end $$;


create or replace function switchboard_private.op_get_statistics(p_request request) returns jsonb
language plpgsql
set plan_cache_mode = force_generic_plan
as $$
declare
    v_period text        := coalesce(p_request.arguments->>'period', 'hour');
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
            'period', v_period, 'intervals', array(select to_jsonb(i) from intervals i order by i.start),
            'throughput', array(select to_jsonb(t) from throughput t order by t.endpoint, t.queue)));
end $$;


create or replace function switchboard_private.op_list_claims(p_request request) returns jsonb
language plpgsql
set plan_cache_mode = force_generic_plan
as $$
begin
    return jsonb_build_object('claims', array(
        select jsonb_build_object(
            'id', t.id, 'endpoint', e.slug, 'queue', t.queue, 'title', t.title, 'owner', t.owner,
            'progress', shorten(t.progress, 200), 'claimed_at', t.claimed_at, 'lease_expires_at', t.due_at)
        from endpoints e, first_due_todos(e.id, 'claimed') t
        where e.id = any (p_request.endpoint_ids) and t.queue = coalesce(p_request.arguments->>'queue', t.queue)
        order by t.claimed_at, t.id limit page_size(p_request)));
end $$;


create or replace function switchboard_private.first_due_todos(p_endpoint_id uuid, p_status todo_status)
returns setof todos
language sql stable
as $$
    select * from todos t where t.endpoint_id = p_endpoint_id and t.status = p_status and t.due_at is not null
    order by t.due_at limit 1000
$$;
