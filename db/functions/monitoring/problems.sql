-- What needs a person's attention. A problem has a kind, an endpoint, a queue, the time when it began, and facts that
-- depend on its kind. py/switchboard/wording.py turns them into sentences.
--
-- Open boards read this every second, so every read of todos has a limit. docs/monitoring.md lists the limits.

create or replace function switchboard_private.op_list_problems(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('total', count(*), 'problems', rank_problems(array_agg(p), page_size(p_request)))
    from find_problems(p_request.endpoint_ids) p where matches_filter(p_request, 'queue', p->>'queue')
$$;


create or replace function switchboard_private.find_problems(p_endpoint_ids uuid[]) returns setof jsonb
language plpgsql
set plan_cache_mode = force_generic_plan
as $$
declare
    v_now       timestamptz := switchboard_private.now();
    v_endpoints endpoints[] := array(
        select e from endpoints e where e.id = any (p_endpoint_ids) and e.active_until > v_now);
begin
    return query
    select to_jsonb(p) - 'facts' || p.facts
    from (select * from todo_problems(v_endpoints, v_now)
          union all select * from queue_problems(v_endpoints, v_now)
          union all select * from unclaimable_todos(v_endpoints)
          union all
          select 'hook_failing', e.slug, null, h.failing_since,
                 jsonb_build_object('id', h.id, 'host', substring(h.url from '//([^/?]+)'), 'error', h.last_error)
          from unnest(v_endpoints) e join notify_hooks h on h.endpoint_id = e.id where h.failing_since is not null
          union all
          select 'schedule_' || s.status, s.endpoint, s.queue, case s.status when 'skipping' then s.last_run_at end,
                 jsonb_build_object('name', s.name) || case s.status
                     when 'skipping' then jsonb_build_object('id', s.last_todo_id, 'count', s.skips)
                     else jsonb_build_object('invalid_field', s.invalid_field) end
          from schedule_summaries s where s.endpoint_id = any (p_endpoint_ids) and s.status in ('failing', 'skipping')
          union all
          select 'deliveries_refused', e.slug, w.queue, min(r.received_at), jsonb_build_object(
              'id', w.id, 'source_type', w.source_type, 'count', count(*), 'reasons', array_agg(distinct r.reason))
          from unnest(v_endpoints) e
          join refused_deliveries r on r.endpoint_id = e.id and r.id > (select new_id(v_now - interval '1 hour'))
          join webhooks w on w.endpoint_id = e.id and w.id = r.webhook_id
          group by e.slug, w.endpoint_id, w.id
          union all
          select 'maintenance_late', null, null, min(j.last_run_at),
                 jsonb_build_object('jobs', array_agg(j.name order by j.name))
          from switchboard.jobs j where j.late having count(*) > 0) p;
end $$;


create or replace function switchboard_private.todo_problems(p_endpoints endpoints[], p_now timestamptz)
returns table (kind text, endpoint text, queue text, since timestamptz, facts jsonb)
language sql stable
as $$
    select 'question', e.slug, t.queue, t.asked_at, jsonb_build_object('id', t.id, 'title', t.title,
        'question', t.result->'question', 'choices', t.result->'choices', 'question_number', t.claims)
    from unnest(p_endpoints) e,
         lateral (select * from todos where endpoint_id = e.id and asked_at is not null order by asked_at limit 200) t
    union all
    select 'long_claim', e.slug, q, t.claimed_at, jsonb_build_object('id', t.id, 'title', t.title, 'owner', t.owner,
        'until', t.claimed_at + longest, 'near_limit', t.claimed_at < p_now - 0.8 * longest)
    from unnest(p_endpoints) e, make_interval(secs => e.max_claim_seconds) longest, unnest(all_queues(e.id)) q,
         lateral (select * from claimed_todos(e.id, q) limit 1000) t
    where t.claimed_at < p_now - least('1 hour', 0.8 * longest)
    union all
    select 'dead_letters', e.slug, q, min(d.since), jsonb_build_object('count', current_count(e.id, q, 'dead_letter'),
        'errors', (array_agg(to_jsonb(d) - 'since' order by d.count desc, d.error))[:3])
    from unnest(p_endpoints) e, unnest(e.queues) q, lateral (
        select left(coalesce(result_text(t.result), ''), 120) collate "C" as error, count(*),
               min(t.finished_at) as since
        from (select * from newest_todos(e.id, q, 'dead_letter') limit 100) t
        where t.finished_at > p_now - interval '7 days' group by 1) d
    group by e.id, e.slug, q
$$;


-- An endpoint without claim and claim_next is no problem in itself, because programs with switchboard_app need no
-- grant. So claim_granted only explains why todos wait.
create or replace function switchboard_private.queue_problems(p_endpoints endpoints[], p_now timestamptz)
returns table (kind text, endpoint text, queue text, since timestamptz, facts jsonb)
language sql stable
as $$
    with stalled as materialized (select * from stalled_queues(array(select id from unnest(p_endpoints)))
                                  where is_unattended)
    select case when s.todo_id is null then 'backlog' else 'stalled' end, e.slug, q, coalesce(s.ready_since, oldest),
           jsonb_build_object('id', s.todo_id, 'count', current_count(e.id, q, 'pending'), 'nudges', s.nudges,
               'has_notify_hooks', e.has_notify_hooks, 'claim_granted', e.operations && '{claim,claim_next}')
    from unnest(p_endpoints) e cross join unnest(e.queues) q cross join oldest_pending_at(e.id, q) oldest
    left join stalled s on s.endpoint_id = e.id and s.queue = q
    where s.todo_id is not null or (oldest < p_now - interval '1 hour' and has_room(e, q))
    union all
    select case when 0 in (b.max_in_flight, b.max_claims_per_window) then 'zero_budget' else b.status end, e.slug, q,
           null, jsonb_build_object('count', count_waiting(e.id, q), 'until', b.next_eligible_at, 'policy', b.policy,
                                    'pause_reason', b.pause_reason)
    from unnest(p_endpoints) e, limited_queues(e) q, read_budget(e.id, q, p_limits_only => true) b
    where b.status not in ('open', 'in_flight_full')
    union all
    select 'loop', l.endpoint, l.queue, null,
           jsonb_build_object('id', l.webhook_id, 'actor', l.actor, 'count', l.count)
    from self_feeding_queues(array(select id from unnest(p_endpoints))) l
$$;


-- Live todos that nobody can claim until a person acts.
create or replace function switchboard_private.unclaimable_todos(p_endpoints endpoints[])
returns table (kind text, endpoint text, queue text, since timestamptz, facts jsonb)
language sql stable
as $$
    select case q when 'quarantine' then q else 'queue_removed' end, e.slug, q,
           case q when 'quarantine' then oldest_pending_at(e.id, q) end, jsonb_build_object('count', waiting)
    from unnest(p_endpoints) e, lateral (select unnest(all_queues(e.id)) except select unnest(e.queues)) other (q),
         count_waiting(e.id, q) waiting
    where waiting > 0
    union all
    select 'unknown_assignee', e.slug, q, null, jsonb_build_object('assignee', a, 'count', count(*))
    from unnest(p_endpoints) e, unknown_assignees(e) a, unnest(e.queues) q,
         lateral (select from trusted_todos(e.id, q, a) limit 1000) t
    group by e.slug, q, a
    union all
    select 'blocked', e.slug, q, min(b.created_at),
           jsonb_build_object('id', b.id, 'title', b.title, 'status', b.status, 'count', count(*))
    from unnest(p_endpoints) e, unnest(e.queues) q, lateral (
        select t.created_at, first.*
        from (select * from oldest_todos(e.id, q, 'blocked') limit 1000) t,
             lateral (select * from blocking_todos(t.id) limit 20) first
        limit 1000) b
    where b.is_stuck group by e.slug, q, b.id, b.title, b.status
$$;


-- The assignees of pending todos that the endpoint no longer has. Reads one todo of each assignee.
create or replace function switchboard_private.unknown_assignees(p_endpoint endpoints) returns setof text
language sql stable
as $$
    with recursive found (assignee) as (
        select '' collate "C"
        union all
        select (select t.assignee from todos t
                where t.endpoint_id = p_endpoint.id and t.assignee > f.assignee
                  and t.status = 'pending' and t.trust_mode <> 'open'
                order by t.assignee limit 1)
        from found f where f.assignee is not null)
    select assignee from found where assignee <> '' and assignee <> all (p_endpoint.assignees)
$$;


create or replace function switchboard_private.count_waiting(p_endpoint_id uuid, p_queue text) returns numeric
language sql stable
as $$
    select sum(current_count(p_endpoint_id, p_queue, s))
    from unnest('{pending,scheduled,blocked,retrying}'::todo_status[]) s
$$;
