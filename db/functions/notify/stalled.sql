-- Nudges for stalled queues (SPEC-0038).
--
-- A nudge calls a queue's notify hooks once, for its oldest ready todo. It does not change the todo or ring the
-- doorbell. The first nudge comes when that todo has waited for five minutes.

create or replace function switchboard.sweep_stalled() returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp set jit = off
as $$
declare
    v_now    timestamptz := switchboard_private.now();
    v_delays interval[]  := '{5 minutes, 20 minutes, 1 hour, 6 hours, 6 hours}';
    v_nudged integer     := 0;
    v_queue  record;
begin
    if not start_job('sweep_stalled') then  -- this lock also keeps two servers from sending the same nudge
        return 0;
    end if;

    update queue_notifications set nudges = 0, last_nudged_at = null where ctid = any (array(
        select n.ctid from queue_notifications n
        where n.nudges > 0 and count_todos(n.endpoint_id, n.queue, 'pending', 1) = 0 for update skip locked));

    for v_queue in
        select s.*, case when s.last_claimed_at > s.last_nudged_at then 1 else s.nudges + 1 end as number
        from stalled_queues(array(select e.id from endpoints e where e.has_notify_hooks)) s
        where s.may_nudge
          and (s.last_claimed_at > s.last_nudged_at
               or coalesce(s.last_nudged_at, s.ready_since) + v_delays[s.nudges + 1] <= v_now)
          and exists (select from notify_hooks h
                      where h.endpoint_id = s.endpoint_id and 'todo.ready' = any (h.types) and h.disabled_until is null
                        and (h.queues is null or s.queue = any (h.queues)))
        order by number, s.last_nudged_at nulls first, s.ready_since
    loop
        exit when v_nudged = 4;
        continue when not try_lock_notifications(v_queue.endpoint_id, v_queue.queue);
        update queue_notifications n set nudges = v_queue.number, last_nudged_at = v_now
        where n.endpoint_id = v_queue.endpoint_id and n.queue = v_queue.queue;
        perform add_hook_calls(v_queue.endpoint_id, v_queue.queue, array[v_queue.todo_id], 'stalled');
        perform record_activity(v_queue.endpoint_id, v_queue.queue, 'nudged');
        v_nudged := v_nudged + 1;
    end loop;
    return v_nudged;
end $$;

comment on function switchboard.sweep_stalled is
'Maintenance: calls the notify hooks of up to 4 queues whose todos are not being claimed, and returns how many.
A queue is nudged after 5 minutes, then after 20 minutes, 1 hour, 6 hours and 6 hours. After a claim, the count
restarts, and the next nudge comes as soon as the oldest todo has waited for two minutes. SPEC-0038.';


-- A queue is stalled if its oldest ready todo has been ready for two minutes. Time without room does not count.
-- People are told only if it is also unattended: nothing was claimed in those two minutes.
create or replace function switchboard_private.stalled_queues(p_endpoint_ids uuid[])
returns table (endpoint_id uuid, endpoint text, queue text, todo_id uuid, ready_since timestamptz, nudges integer,
               last_nudged_at timestamptz, last_claimed_at timestamptz, is_unattended boolean, may_nudge boolean)
language plpgsql
as $$
declare
    v_since timestamptz := switchboard_private.now() - interval '2 minutes';
begin
    return query
    with uncounted as materialized (
        select a.endpoint_id, a.queue, max(a.claimed_at) as claimed_at from activity a
        where a.endpoint_id = any (p_endpoint_ids) group by 1, 2)
    select e.id, e.slug, n.queue, t.id, greatest(t.pending_since, n.reopened_at), n.nudges, n.last_nudged_at,
           claimed, (claimed > v_since) is not true, t.may_nudge
    from endpoints e join queue_notifications n on n.endpoint_id = e.id, lateral (
        select r.id, r.pending_since, true as may_nudge from ready_todos(e, n.queue, 1) r
        union all  -- todos from open webhooks cause no nudge, but people are told
        select o.id, o.pending_since, false from (select * from oldest_todos(e.id, n.queue, 'pending') limit 1) o
        where o.trust_mode = 'open' and has_room(e, n.queue)
        limit 1) t,
    greatest(  -- a claim is in one of three places (see maintenance/statistics.sql)
        (select max(c.claimed_at) from (select * from claimed_todos(e.id, n.queue) limit 1000) c),
        (select u.claimed_at from uncounted u where u.endpoint_id = e.id and u.queue = n.queue),
        (select c.last_at from queue_totals c
         where c.endpoint_id = e.id and c.queue = n.queue and c.counter = 'claimed')) claimed
    where e.id = any (p_endpoint_ids) and not n.deferred and greatest(t.pending_since, n.reopened_at) < v_since;
end $$;
