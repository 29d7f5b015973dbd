-- What the job prune deletes. Live todos are never deleted, and an event stays as long as its newest todo.
-- A todo stays until all that depend on it are done or deleted. The audit log is kept for at least 30 days.
-- Ids sort by time, so "older than" is a range of an index.

-- Deletes up to p_limit rows of each kind and returns how many.
create or replace function switchboard_private.prune_endpoint(p_endpoint endpoints, p_limit integer) returns integer
language plpgsql
as $$
declare
    v_now         timestamptz := switchboard_private.now();
    v_cutoff      timestamptz := v_now - p_endpoint.retention_days * interval '24 hours';
    v_event_id    uuid        := greatest(new_id(v_cutoff), (
        select e.id from events e where e.endpoint_id = p_endpoint.id and p_endpoint.retention_rows > 0
        order by e.id desc offset p_endpoint.retention_rows limit 1));
    v_audit_id    uuid        := new_id(least(v_cutoff, v_now - interval '30 days'));
    v_week_ago_id uuid        := new_id(v_now - interval '7 days');
    v_count       integer;
    v_events      integer;
begin
    with old_audit as (
        delete from audit_log where ctid = any (array(
            select a.ctid from audit_log a where a.endpoint_id = p_endpoint.id and a.id < v_audit_id limit p_limit))
        returning 1
    ), old_calls as (
        delete from outbox where ctid = any (array(
            select o.ctid from outbox o where o.endpoint_id = p_endpoint.id and o.id < v_week_ago_id
            limit p_limit for update skip locked))
        returning 1
    ), old_statistics as (
        delete from queue_statistics where ctid = any (array(
            select s.ctid from queue_statistics s
            where s.endpoint_id = p_endpoint.id and s.span = any (statistics_spans())
              and s.minute < v_now - interval '35 days' limit p_limit))
        returning 1
    ), old_tasks as (
        delete from tasks where ctid = any (array(
            select t.ctid from tasks t
            where t.endpoint_id = p_endpoint.id
              and t.keep_until < case when p_endpoint.revoked_at is null then v_now else 'infinity' end
            limit p_limit for update skip locked))
        returning 1
    ), old_windows as (
        delete from admission_windows w
        where w.endpoint_id = p_endpoint.id and w.window_start < v_now - interval '35 days'
        returning 1
    )
    select count(*) into v_count
    from (table old_audit union all table old_calls union all table old_statistics union all table old_tasks
          union all table old_windows) deleted;

    v_count := v_count + prune_todos(p_endpoint, v_cutoff, p_limit) + prune_keys(p_endpoint.id, p_limit);

    delete from events where ctid = any (array(
        select e.ctid from events e
        where e.endpoint_id = p_endpoint.id and e.id <= v_event_id
          and (select t.id from todos t where t.id = e.todo_id) is null
        order by e.id limit p_limit for update skip locked));
    get diagnostics v_events = row_count;
    return v_count + v_events;
end $$;


create or replace function switchboard_private.prune_todos(p_endpoint endpoints, p_cutoff timestamptz, p_limit integer)
returns integer
language plpgsql
set plan_cache_mode = force_custom_plan
as $$
declare
    v_ended     constant todo_status[] := '{done,canceled,dead_letter}';
    v_queues    text[] := all_queues(p_endpoint.id);
    v_excess_id uuid;         -- the newest ended todo beyond retention_rows
    v_excess_at timestamptz;  -- when it ended; an older todo that ended later is kept
    v_last_id   uuid;
    v_ids       uuid[];
begin
    if p_endpoint.retention_rows > 0 then
        v_excess_id := nth_ended_todo(array[p_endpoint.id], v_ended, p_endpoint.retention_rows + 1);
        v_excess_at := (select t.finished_at from todos t where t.id = v_excess_id);
    end if;
    v_last_id := greatest(v_excess_id, new_id(p_cutoff));

    with deleted as (
        delete from todos where ctid = any (array(
            select t.ctid from todos t
            where t.endpoint_id = p_endpoint.id and t.status = any (v_ended) and t.queue = any (v_queues)
              and t.id <= v_last_id
              and (t.finished_at < p_cutoff or (t.id <= v_excess_id and t.finished_at <= v_excess_at))
              and not exists (select from dependencies d where d.after_id = t.id
                              and (select w.status from todos w where w.id = d.todo_id) <> 'done')
            limit p_limit for update skip locked))
        returning id)
    select array_agg(id) into v_ids from deleted;
    if v_ids is null then
        return 0;
    end if;

    delete from dependencies d where d.todo_id = any (v_ids);
    delete from merged_idempotency_keys m where m.todo_id = any (v_ids);
    delete from attempts a where a.endpoint_id = p_endpoint.id and a.todo_id = any (v_ids);
    delete from doorbell_rings r where r.endpoint_id = p_endpoint.id and r.todo_id = any (v_ids);
    delete from audit_log a  -- a script can cause these for every todo, so retention_rows has to limit them too
    where a.subject = any (v_ids::text[]) and a.endpoint_id = p_endpoint.id and a.before is null
      and a.operation in ('create_todo', 'claim', 'heartbeat', 'complete', 'fail', 'release', 'ask');
    return cardinality(v_ids);
end $$;
