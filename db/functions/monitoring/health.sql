-- What needs attention, for operators and for `switchboard doctor`.

create or replace function switchboard_private.op_get_health(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object(
        'jobs', array(select to_jsonb(j) from switchboard.jobs j order by j.name),
        'stalled_queues', array(
            select to_jsonb(s) from unattended_queues(p_request.endpoint_ids) s order by s.waiting_since))
$$;


-- The stalled queues that are reported to people: a ready todo has waited for two minutes, and nothing was claimed in
-- that time. Unlike the queues that get nudges, they need not have a notify hook.
create or replace function switchboard_private.unattended_queues(p_endpoint_ids uuid[])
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
    from endpoints e cross join unnest(e.queues) q cross join oldest_trusted_todo(e, q) t
    left join queue_stall_nudges n on n.endpoint_id = e.id and n.queue = q
    where e.id = any (p_endpoint_ids) and e.active_until > v_now and t.waiting_since < v_since and has_room(e, q)
      and not exists (select from claimed_todos(e.id) c where c.queue = q and c.claimed_at > v_since)
      and (e.id, q) not in (select c.endpoint_id, c.queue from last_claims() c where c.claimed_at > v_since);
end $$;
