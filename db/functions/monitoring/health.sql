-- What needs attention, for operators and for `switchboard doctor`.

create or replace function switchboard.diagnose()
returns table (name text, severity text, problem text, advice text, subjects text[])
language sql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
    values
        ('maintenance', 'error', 'Jobs have not run for three minutes',
         'Start a server. If one is running, look for failed jobs in its log.',
         array(select j.name from switchboard.jobs j where j.late order by 1)),
        ('budgets', 'error', 'Budgets use a time zone that no longer exists',
         'Set them again with `switchboard queue budget set`.',
         array(select (b.endpoint).slug || '/' || b.queue from active_budgets() b
               where b.status = 'admission_unavailable' order by 1)),
        ('hooks', 'warning', 'Endpoints have failing notify hooks',
         'Find them with `switchboard hook list`, and repair or delete them.',
         array(select distinct h.endpoint from failing_hooks() h order by 1)),
        ('loops', 'warning', 'Queues feed themselves', 'Pause them. `switchboard health` shows who causes the todos.',
         array(select endpoint_slug(l.endpoint_id) || '/' || l.queue
               from self_feeding_queues(array(select id from endpoints)) l order by 1)),
        ('queues', 'warning', 'Queues are stalled', 'Start their workers. `switchboard health` has the details.',
         array(select s.endpoint || '/' || s.queue from stalled_queues(array(select id from endpoints)) s
               order by s.waiting_since))
$$;

comment on function switchboard.diagnose is
'Returns one row for each check of maintenance, budgets, notify hooks and queues. subjects lists what has the problem;
it is empty if the check passed. `switchboard doctor` shows these checks together with its own.';


create or replace function switchboard_private.op_get_health(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object(
        'jobs', array(select to_jsonb(j) from switchboard.jobs j order by j.name),
        'self_feeding_queues', array(
            select jsonb_build_object('endpoint', endpoint_slug(l.endpoint_id), 'queue', l.queue,
                                      'webhook_id', l.webhook_id, 'actor', l.actor, 'count', l.count)
            from self_feeding_queues(p_request.endpoint_ids) l order by l.count desc),
        'stalled_queues', array(
            select to_jsonb(s) from stalled_queues(p_request.endpoint_ids) s order by s.waiting_since))
$$;


-- The stalled queues that are reported to people: a ready todo has waited for two minutes, and nothing was claimed in
-- that time. Unlike the queues that get nudges, they need not have a notify hook or a trusted todo.
create or replace function switchboard_private.stalled_queues(p_endpoint_ids uuid[])
returns table (endpoint text, queue text, todo_id uuid, waiting_since timestamptz, nudges integer,
               last_nudged_at timestamptz)
language plpgsql
as $$
declare
    v_now   timestamptz := switchboard_private.now();
    v_since timestamptz := v_now - interval '2 minutes';
begin
    return query
    select e.slug, q, t.id, t.waiting_since, coalesce(n.nudges, 0), n.last_nudged_at
    from endpoints e cross join unnest(e.queues) q cross join oldest_pending_todo(e, q) t
    left join queue_stall_nudges n on n.endpoint_id = e.id and n.queue = q
    where e.id = any (p_endpoint_ids) and e.active_until > v_now and t.waiting_since < v_since and has_room(e, q)
      and case  -- a claim is in one of three places; the cheapest to read comes first
          when (select c.last_at from queue_totals c
                where c.endpoint_id = e.id and c.queue = q and c.counter = 'claimed') > v_since then false
          when t.id is not null then (e.id, q) not in (
              select c.endpoint_id, c.queue from unnest(p_endpoint_ids) own, first_due_todos(own, 'claimed') c
              where c.claimed_at > v_since
              union
              select a.endpoint_id, a.queue from activity a
              where a.endpoint_id = any (p_endpoint_ids) and a.claimed_at > v_since) end;
end $$;


create or replace function switchboard_private.failing_hooks() returns table (endpoint text, id uuid)
language sql
as $$
    select e.slug, h.id from endpoints e join notify_hooks h on h.endpoint_id = e.id
    where e.active_until > switchboard_private.now() and h.failing_since is not null
$$;


create or replace function switchboard_private.active_budgets()
returns table (endpoint endpoints, queue text, status text)
language sql
as $$
    select e, q, b.status from endpoints e, unnest(e.limited_queues) q, read_budget(e.id, q, p_limits_only => true) b
    where e.active_until > switchboard_private.now() and q = any (e.queues)
$$;
