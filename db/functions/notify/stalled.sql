-- Nudges for stalled queues (SPEC-0038).
--
-- A nudge calls a queue's notify hooks once, for its oldest ready todo. It does not change the todo or ring the
-- doorbell. The first nudge comes when that todo has waited for five minutes. After a claim, two minutes are enough.

create or replace function switchboard.sweep_stalled() returns integer
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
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

    delete from queue_stall_nudges n using endpoints e where e.id = n.endpoint_id and count_pending(e, n.queue, 1) = 0;

    for v_queue in
        with stalled as (
            select s.*, n.last_nudged_at, c.claimed_at > n.last_nudged_at as progressed, coalesce(n.nudges, 0) as nudges
            from queues_to_nudge(v_now) s
            left join queue_stall_nudges n using (endpoint_id, queue)
            left join last_claims() c using (endpoint_id, queue))
        select s.endpoint_id, s.queue, s.todo_id, case when s.progressed then 1 else s.nudges + 1 end as number
        from stalled s
        where s.progressed or coalesce(s.last_nudged_at, s.waiting_since) + v_delays[s.nudges + 1] <= v_now
        order by number, s.last_nudged_at nulls first, s.waiting_since
        limit 4
    loop
        insert into queue_stall_nudges (endpoint_id, queue, nudges, last_nudged_at)
        values (v_queue.endpoint_id, v_queue.queue, v_queue.number, v_now)
        on conflict (endpoint_id, queue) do update set nudges = excluded.nudges, last_nudged_at = v_now;
        perform add_hook_calls(v_queue.endpoint_id, v_queue.queue, array[v_queue.todo_id], 'stalled');
        perform record_activity(v_queue.endpoint_id, v_queue.queue, 'nudged');
        v_nudged := v_nudged + 1;
    end loop;
    return v_nudged;
end $$;

comment on function switchboard.sweep_stalled is
'Maintenance: calls the notify hooks of up to 4 queues whose todos are not being claimed, and returns how many.
A queue is nudged after 5 minutes, then after 20 minutes, 1 hour, 6 hours and 6 hours. After a claim, it is nudged
again at once and the count restarts. SPEC-0038.';


-- The stalled queues that have an enabled notify hook, each with its oldest ready todo.
create or replace function switchboard_private.queues_to_nudge(p_now timestamptz)
returns table (endpoint_id uuid, queue text, todo_id uuid, waiting_since timestamptz)
language plpgsql
as $$
declare
    v_recent uuid := new_id(p_now - interval '5 minutes');
begin
    return query
    select e.id, q, t.id, t.waiting_since
    from endpoints e, unnest(e.queues) q, oldest_trusted_todo(e, q) t
    where e.has_notify_hooks and e.active_until > p_now and t.waiting_since < p_now - interval '2 minutes'
      and exists (select from notify_hooks h
                  where h.endpoint_id = e.id and 'todo.ready' = any (h.types) and h.disabled_until is null
                    and (h.queues is null or q = any (h.queues)))
      and has_room(e, q)
      -- A queue that reopens gets one call, not a nudge as well.
      and not exists (select from deferred_queues d where d.endpoint_id = e.id and d.queue = q)
      and not exists (select from outbox o
                      where o.endpoint_id = e.id and o.id > v_recent and o.todo_id = t.id and o.reason = 'reopened');
end $$;


-- When each nudged queue was last claimed from. A claim is in one of three places (see maintenance/statistics.sql).
create or replace function switchboard_private.last_claims()
returns table (endpoint_id uuid, queue text, claimed_at timestamptz)
language sql stable
as $$
    select endpoint_id, queue, max(claimed_at)
    from (select n.endpoint_id, c.queue, c.claimed_at
          from (select distinct endpoint_id from queue_stall_nudges) n, claimed_todos(n.endpoint_id) c
          union all
          select endpoint_id, queue, claimed_at from activity where waited_from is not null
          union all
          select endpoint_id, queue, last_at from queue_totals where counter = 'claimed') claims
    group by endpoint_id, queue
$$;
