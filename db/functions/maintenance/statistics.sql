-- Statistics per queue and minute, and totals that never fall.
--
-- A transition adds a row to the table activity. aggregate_statistics deletes those rows and adds them up in the same
-- statement, so nothing is lost or counted twice.
--
-- To keep claims fast, they add no row. A claim is counted with the end of its attempt, or by aggregate_statistics if
-- the attempt is still running then. todos.counted_claims records that this has happened.

create or replace function switchboard.aggregate_statistics() returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp set jit = off
as $$
declare
    v_batch constant integer := 30000;
    v_count integer;
begin
    if not start_job('aggregate_statistics') then
        return 0;
    end if;
    v_count := aggregate_activity(v_batch);
    perform check_for_loops(), store_counts();
    -- Last, because the workers of these todos have to wait until this transaction ends.
    perform count_running_claims();
    v_count := v_count + aggregate_activity(5000);
    update maintenance_jobs j set has_more = v_count >= 5000 where j.name = 'aggregate_statistics';
    return v_count;
end $$;

comment on function switchboard.aggregate_statistics is
'Maintenance: adds what has happened since the last run to the views statistics and totals. Returns the number of
records that it processed. It also looks for queues that feed themselves.';


create or replace function switchboard_private.op_list_totals(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'totals', array(
        select to_jsonb(t) - 'endpoint_id' from switchboard.totals t
        where t.endpoint_id = any (p_request.endpoint_ids)
          and t.queue = coalesce(p_request.arguments->>'queue', t.queue)))
$$;


create or replace function switchboard_private.record_activity(
    p_endpoint_id uuid, p_queue text, p_counter text, p_amount integer default 1)
returns void
language plpgsql
as $$
begin
    insert into activity (endpoint_id, happened_at, amount, queue, counter)
    values (p_endpoint_id, switchboard_private.now(), p_amount, p_queue, p_counter);
end $$;


create or replace function switchboard_private.statistics_spans() returns interval[]
language sql immutable
as $$ select '{1 minute, 1 hour}'::interval[] $$;


-- The value for activity.waited_from: null if the todo's current claim has been counted already.
create or replace function switchboard_private.uncounted_wait(p_todo todos) returns timestamptz
language sql immutable
as $$ select case when p_todo.counted_claims < p_todo.claims then p_todo.pending_since end $$;


create or replace function switchboard_private.count_running_claims() returns void
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
begin
    with counted as (
        update todos set counted_claims = claims
        where ctid = any (array(
            select running.ctid from endpoints e, lateral (
                select t.ctid from todos t
                where t.endpoint_id = e.id and t.status = 'claimed' and t.due_at is not null
                  and t.counted_claims < t.claims
                order by t.queue, t.priority, t.due_at for no key update skip locked) running
            limit 5000))
        returning endpoint_id, queue, attempt, claimed_at, pending_since)
    insert into activity (endpoint_id, amount, queue, attempt, claimed_at, waited_from)
    select endpoint_id, 1, queue, attempt, claimed_at, pending_since from counted;
exception when lock_not_available then
    null;  -- the next run counts them
end $$;


create or replace function switchboard_private.aggregate_activity(p_limit integer) returns integer
language sql
as $$
    with taken as (
        delete from activity where ctid = any (array(select ctid from activity limit p_limit)) returning *
    ), sums as (
        select endpoint_id, queue, counter, date_bin('1 minute', happened_at, 'epoch') as minute,
               sum(amount) as amount, sum(amount * date_part('epoch', duration)) as seconds, max(happened_at) as last_at
        from (select endpoint_id, queue, counter, happened_at, amount, happened_at - claimed_at as duration
              from taken where counter is not null
              union all
              select endpoint_id, queue, 'claimed', claimed_at, amount, claimed_at - waited_from
              from taken where waited_from is not null
              union all
              select endpoint_id, queue, 'charged', claimed_at, amount, null
              from taken where waited_from is not null
                and (endpoint_id, queue) in (select endpoint_id, name from queues q where policy_json(q) is not null)
              union all
              select endpoint_id, queue, 'attempt:' || case when attempt < 5 then attempt::text else '5+' end,
                     claimed_at, amount, null
              from taken where waited_from is not null) facts
        group by endpoint_id, queue, counter, minute
    ), totals as (
        insert into queue_totals as t (endpoint_id, queue, counter, total, last_at)
        select endpoint_id, queue, counter, sum(amount), max(last_at) from sums group by endpoint_id, queue, counter
        on conflict (endpoint_id, queue, counter) do update
        set total = t.total + excluded.total, last_at = greatest(t.last_at, excluded.last_at)
    ), minutes as (
        insert into queue_statistics as s (endpoint_id, span, minute, queue, created, claimed, completed, failed,
                                           expired, refused, seconds_waited, seconds_worked)
        select endpoint_id, span, date_bin(span, minute, 'epoch') as start, queue,
               coalesce(sum(amount) filter (where counter = 'created'), 0),
               coalesce(sum(amount) filter (where counter = 'claimed'), 0),
               coalesce(sum(amount) filter (where counter = 'completed'), 0),
               coalesce(sum(amount) filter (where counter = 'failed'), 0),
               coalesce(sum(amount) filter (where counter = 'expired'), 0),
               coalesce(sum(amount) filter (where counter like 'refused:%'), 0),
               coalesce(sum(seconds) filter (where counter = 'claimed'), 0),
               coalesce(sum(seconds) filter (where counter in ('completed', 'failed', 'expired')), 0)
        from sums, unnest(statistics_spans()) span group by endpoint_id, span, start, queue
        on conflict (endpoint_id, span, minute, queue) do update
        set created = s.created + excluded.created, claimed = s.claimed + excluded.claimed,
            completed = s.completed + excluded.completed, failed = s.failed + excluded.failed,
            expired = s.expired + excluded.expired, refused = s.refused + excluded.refused,
            seconds_waited = s.seconds_waited + excluded.seconds_waited,
            seconds_worked = s.seconds_worked + excluded.seconds_worked
    )
    select count(*)::integer from taken
$$;
