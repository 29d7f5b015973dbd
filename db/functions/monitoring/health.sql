-- What needs attention, for operators and for `switchboard doctor`.

create or replace function switchboard.diagnose()
returns table (name text, severity text, problem text, advice text, subjects text[])
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    with problems as materialized (
        select p->>'kind' as kind, coalesce(job, concat_ws('/', p->>'endpoint', p->>'queue')) collate "C" as subject
        from find_problems(array(select id from endpoints)) p
        left join jsonb_array_elements_text(p->'jobs') job on true)
    select c.name, c.severity, c.problem, c.advice,
           array(select distinct p.subject from problems p where p.kind = any (c.kinds::text[]) order by 1)
    from (values
        ('maintenance', '{maintenance_late}', 'error', 'Jobs have not run for three minutes',
         'Start a server. If one is running, look for failed jobs in its log.'),
        ('budgets', '{admission_unavailable}', 'error', 'Budgets use a time zone that no longer exists',
         'Set them again with `switchboard queue budget set`.'),
        ('hooks', '{hook_failing}', 'warning', 'Endpoints have failing notify hooks',
         'Find them with `switchboard hook list`, and repair or delete them.'),
        ('schedules', '{schedule_failing, schedule_skipping}', 'warning', 'Queues have schedules that create no todos',
         '`switchboard problems` says why.'),
        ('loops', '{loop}', 'warning', 'Queues feed themselves',
         'Pause them. `switchboard health` shows who causes the todos.'),
        ('queues', '{stalled}', 'warning', 'Queues are stalled',
         'Start their workers. `switchboard health` has the details.'),
        ('unclaimable', '{queue_removed, unknown_assignee, blocked}', 'warning',
         'Queues have todos that nobody can claim', '`switchboard problems` says why.')
    ) c (name, kinds, severity, problem, advice)
$$;

comment on function switchboard.diagnose is
'Returns one row for each check of maintenance, budgets, notify hooks, schedules and queues. subjects lists what has the
problem; it is empty if the check passed. `switchboard doctor` shows these checks together with its own.';


create or replace function switchboard_private.op_get_health(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('jobs', array(select to_jsonb(j) from switchboard.jobs j order by j.name))
        || first_items('self_feeding_queues', array(
            select to_jsonb(l) from self_feeding_queues(p_request.endpoint_ids) l order by l.count desc))
        || first_items('stalled_queues', array(
            select jsonb_build_object('endpoint', s.endpoint, 'queue', s.queue, 'todo_id', s.todo_id,
                'waiting_since', s.ready_since, 'nudges', s.nudges, 'last_nudged_at', s.last_nudged_at)
            from stalled_queues(p_request.endpoint_ids) s where s.is_unattended order by s.ready_since))
$$;
