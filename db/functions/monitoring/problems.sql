-- What needs a person's attention. Each function below finds some kinds of problem; op_list_problems ranks them.
-- A problem has a kind, a summary and the time when it began. Its other fields depend on the kind.

create or replace function switchboard_private.op_list_problems(p_request request) returns jsonb
language plpgsql
set plan_cache_mode = force_generic_plan set enable_bitmapscan = off
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    return (
        with problems (problem) as (
            select jsonb_build_object('kind', 'maintenance_late', 'summary', 'Maintenance is late',
                                      'since', min(j.last_run_at), 'detail', string_agg(j.name, ', ' order by j.name))
            from switchboard.jobs j where j.late having count(*) > 0
            union all
            select problem || jsonb_build_object('endpoint', e.slug)
            from endpoints e, lateral (
                select todo_problems(e, v_now) union all select queue_problems(e, v_now) union all
                select dead_letter_problems(e, v_now) union all select hook_and_webhook_problems(e, v_now)) p (problem)
            where e.id = any (p_request.endpoint_ids) and e.active_until > v_now)
        select jsonb_build_object('total', count(*),
                                  'problems', rank_problems(array_agg(problem), page_size(p_request)))
        from problems where not p_request.arguments ? 'queue' or problem->'queue' = p_request.arguments->'queue');
end $$;


create or replace function switchboard_private.todo_problems(p_endpoint endpoints, p_now timestamptz)
returns setof jsonb
language plpgsql
as $$
declare
    v_longest interval := p_endpoint.max_claim_seconds * interval '1 second';
begin
    return query
    select jsonb_build_object('kind', 'question', 'summary', t.result->'question', 'since', t.due_at, 'queue', t.queue,
        'id', t.id, 'detail', t.title, 'choices', t.result->'choices', 'question_number', t.claims)
    from todos t
    where t.endpoint_id = p_endpoint.id and has_open_question(t)
    order by t.due_at limit 200;

    return query
    select jsonb_build_object('kind', 'long_claim', 'since', t.claimed_at, 'until', t.claimed_at + v_longest,
        'summary', format(case when t.claimed_at < p_now - 0.8 * v_longest then 'A claim by %s is near its time limit'
                               else '%s has worked on one todo for over an hour' end, t.owner),
        'queue', t.queue, 'id', t.id, 'detail', t.title)
    from first_due_todos(p_endpoint.id, 'claimed') t where t.claimed_at < p_now - least('1 hour', 0.8 * v_longest);

    -- Checks the oldest blocked todos: up to 20 dependencies of each, and 2,000 in all.
    return query
    select jsonb_build_object('kind', 'blocked', 'since', min(d.created_at), 'queue', d.queue, 'count', count(*),
        'summary', count_text(count(*), 'todo is', 'todos are') || ' blocked by a dead letter',
        'id', b.id, 'detail', coalesce(b.title, 'The dead letter has been deleted.'))
    from (select t.queue, t.created_at, unnest(t.blocked_by[:20]) as id
          from first_due_todos(p_endpoint.id, 'blocked') t limit 2000) d
    left join lateral (select t.id, t.title, t.status from todos t where t.id = d.id offset 0) b on true
    where b.status = 'dead_letter' or b.id is null
    group by d.queue, d.id, b.id, b.title;
end $$;


create or replace function switchboard_private.queue_problems(p_endpoint endpoints, p_now timestamptz)
returns setof jsonb
language plpgsql
as $$
begin
    return query
    with stalled as (select * from stalled_queues(array[p_endpoint.id]))
    select jsonb_build_object('kind', 'stalled', 'summary', 'Todos are ready, but nobody claims them',
        'since', s.waiting_since, 'queue', s.queue, 'id', s.todo_id, 'detail', case
            when s.nudges > 0 then count_text(s.nudges, 'nudge', 'nudges') || ' had no effect. Check the worker.'
            when p_endpoint.has_notify_hooks then 'Check that a worker is running.'
            else 'Start a worker, or add a notify hook that starts one.' end)
    from stalled s
    union all
    select jsonb_build_object('kind', 'backlog', 'summary', 'Todos have been ready for over an hour',
        'since', since, 'queue', q, 'detail', 'The queue may need more workers.')
    from unnest(p_endpoint.queues) q, oldest_pending_at(p_endpoint, q) since
    where since < p_now - interval '1 hour' and q not in (select queue from stalled) and has_room(p_endpoint, q);

    return query
    select jsonb_build_object('kind', b.status, 'queue', q, 'until', b.next_eligible_at, 'detail', b.pause_reason,
        'summary', case b.status
            when 'paused' then 'The queue is paused'
            when 'admission_unavailable' then 'The time zone of the budget no longer exists'
            else format('The budget of %s per %s is used up', count_text(b.max_claims_per_window, 'claim', 'claims'),
                        b.policy #>> '{window,period}') end,
        'budget_is_zero', nullif(0 in (b.max_in_flight, b.max_claims_per_window), false))
    from unnest(p_endpoint.limited_queues) q, read_budget(p_endpoint.id, q, p_limits_only => true) b
    where q = any (p_endpoint.queues) and b.status not in ('open', 'in_flight_full');

    return query
    select jsonb_build_object('kind', 'quarantine', 'queue', 'quarantine', 'count', n,
        'since', oldest_pending_at(p_endpoint, 'quarantine'),
        'summary', concat(case n when 1000 then 'At least ' end,
                          count_text(n, 'todo is', 'todos are'), ' in quarantine'))
    from count_pending(p_endpoint, 'quarantine', 1000) n where n > 0;

    return query
    select jsonb_build_object('kind', 'loop', 'summary', 'The queue may be feeding itself', 'queue', s.queue,
        'id', s.webhook_id, 'count', s.count,
        'detail', format('%s todos in a row came from %s.', s.count, coalesce(s.actor, 'its own agent')))
    from self_feeding_queues(array[p_endpoint.id]) s;
end $$;


-- One problem for each queue, with the three most frequent errors of its newest 100 dead letters. Those that were
-- discarded or that ended over a week ago need no attention. At most 2,000 are read to get past discarded ones.
-- The count is an upper limit if some were not read.
create or replace function switchboard_private.dead_letter_problems(p_endpoint endpoints, p_now timestamptz)
returns setof jsonb
language plpgsql
as $$
begin
    return query
    with newest as (
        select c.queue, c.count as total, d.*
        from current_counts(p_endpoint, 'dead_letter') c, lateral (
            select left(coalesce(result_text(t.result), ''), 120) collate "C" as error, t.finished_at,
                   is_discarded(t.result) as discarded,
                   count(nullif(is_discarded(t.result), true)) over (rows unbounded preceding) as number
            from (select t.result, t.finished_at from todos t  -- BETWEEN keeps the planner on todos_finished
                  where t.endpoint_id = p_endpoint.id and t.status between 'dead_letter' and 'dead_letter'
                    and t.finished_at is not null and t.queue = c.queue
                  order by t.status desc, t.id desc limit least(c.count, 2000)) t) d
        where c.queue = any (p_endpoint.queues) and d.number <= 100
    ), counts as (
        select queue, total, count(*) filter (where discarded) as discarded from newest group by queue, total
    ), errors as (
        select queue, error, count(*), min(finished_at) as since,
               row_number() over (partition by queue order by count(*) desc, error) as rank
        from newest where not discarded and finished_at > p_now - interval '7 days' group by queue, error)
    select jsonb_build_object('kind', 'dead_letters', 'since', min(e.since), 'queue', c.queue,
        'count', c.total - c.discarded,
        'summary', concat(case when c.total - c.discarded > 100 then 'Up to ' end,
                          count_text(c.total - c.discarded, 'dead letter', 'dead letters')),
        'detail', 'Not counting ' || count_text(nullif(c.discarded, 0), 'that was', 'that were') || ' discarded.',
        'errors', jsonb_agg(jsonb_build_object('error', e.error, 'count', e.count) order by e.rank))
    from counts c join errors e on e.queue = c.queue and e.rank <= 3
    group by c.queue, c.total, c.discarded;
end $$;


create or replace function switchboard_private.hook_and_webhook_problems(p_endpoint endpoints, p_now timestamptz)
returns setof jsonb
language plpgsql
as $$
declare
    v_hour_ago uuid := new_id(p_now - interval '1 hour');
begin
    return query
    select jsonb_build_object('kind', 'hook_failing', 'summary', 'A notify hook is failing', 'since', h.failing_since,
        'id', h.id, 'detail', substring(h.url from '//([^/?]+)') || ': ' || h.last_error)
    from notify_hooks h where h.endpoint_id = p_endpoint.id and h.failing_since is not null;

    return query
    select jsonb_build_object('kind', 'deliveries_refused', 'since', min(r.received_at), 'queue', w.queue, 'id', w.id,
        'summary', count_text(count(*), 'delivery was', 'deliveries were') || ' refused in the last hour',
        'count', count(*), 'detail', w.source_type || ': ' || string_agg(distinct replace(r.reason, '_', ' '), ', '))
    from refused_deliveries r join webhooks w on w.endpoint_id = r.endpoint_id and w.id = r.webhook_id
    where r.endpoint_id = p_endpoint.id and r.id > v_hour_ago
    group by w.endpoint_id, w.id;
end $$;
