-- A queue feeds itself if, ten times in a row, a new todo from the same actor and on the same subject arrived while one
-- was being worked on or just after it. aggregate_statistics looks for this; docs/webhooks.md has the limits.

-- actor and webhook_id are null if the agent calls create_todo.
create or replace function switchboard_private.self_feeding_queues(p_endpoint_ids uuid[])
returns table (endpoint text, queue text, webhook_id uuid, actor text, count integer)
language sql
as $$
    select endpoint_slug(c.endpoint_id), c.queue, c.webhook_id, c.actor, c.count
    from loop_checks c left join webhooks w on w.endpoint_id = c.endpoint_id and w.id = c.webhook_id
    where c.endpoint_id = any (p_endpoint_ids) and c.report_until > switchboard_private.now()
      and (c.webhook_id is null
           or (w.id is not null and lower(c.actor) not in (select lower(unnest(w.ignore_actors)))))
$$;


-- Checks up to 50 queues that have completed todos since their last check, the least recently checked first.
create or replace function switchboard_private.check_for_loops() returns void
language sql
as $$
    insert into loop_checks (endpoint_id, queue, checked_at, completed, webhook_id, actor, count, report_until)
    select due.endpoint_id, due.queue, switchboard_private.now(), due.total, l.*
    from (select t.endpoint_id, t.queue, t.total from queue_totals t left join loop_checks c using (endpoint_id, queue)
          where t.counter = 'completed' and t.total is distinct from c.completed
          order by c.checked_at nulls first limit 50) due
    left join find_loop(due.endpoint_id, due.queue) l on true
    on conflict (endpoint_id, queue) do update
    set checked_at = excluded.checked_at, completed = excluded.completed, webhook_id = excluded.webhook_id,
        actor = excluded.actor, count = excluded.count, report_until = excluded.report_until
$$;


-- The latest loop of a queue. It is reported for ten minutes after its last todo, or for three rounds if it is slow.
create or replace function switchboard_private.find_loop(p_endpoint_id uuid, p_queue text)
returns table (webhook_id uuid, actor text, count bigint, report_until timestamptz)
language sql
as $$
    with done as (  -- "just after" ends at deadline, earlier for an agent's todos, because they have no subject
        select e.webhook_id, e.actor, e.subject, t.created_at, t.claimed_at,
               t.finished_at + least('10 seconds',
                   case t.trust_mode when 'agent' then t.finished_at - t.claimed_at end) as deadline,
               lead(t.created_at) over (series order by t.created_at) as next_at, count(*) over series as total
        from (select * from newest_todos(p_endpoint_id, p_queue, 'done') limit 200) t
        left join lateral (select * from events where endpoint_id = p_endpoint_id and id = t.event_id limit 1) e on true
        where t.trust_mode = 'agent' or e.actor is not null
        window series as (partition by e.webhook_id, e.actor, e.subject)
    ), rounds as materialized (
        select d.*, case when d.next_at between d.claimed_at and d.deadline then d.next_at else (
            -- If each todo causes several deliveries, the next todo is older than the claim.
            select min(e.received_at)
            from (select * from events where endpoint_id = p_endpoint_id and id > (select new_id(d.claimed_at))
                  order by id limit 50) e
            where (e.webhook_id, e.actor, e.subject) = (d.webhook_id, d.actor, d.subject)
              and e.received_at > d.claimed_at and e.received_at <= d.deadline) end as followed_at
        from done d where d.total >= 10
    ), chains as (  -- a todo that nothing followed ends a chain
        select r.*, count(*) filter (where r.followed_at is null) over series as chain
        from rounds r window series as (partition by r.webhook_id, r.actor, r.subject order by r.created_at))
    select c.webhook_id, c.actor, count(*),
           max(c.deadline) + greatest('10 minutes', 3 * (max(c.deadline) - min(c.claimed_at)) / count(*))
    from chains c where c.followed_at is not null
    group by c.webhook_id, c.actor, c.subject, c.chain having count(distinct c.followed_at) >= 10
    order by max(c.deadline) desc limit 1
$$;
