-- Views for people in psql. A bound login sees the granted queues of its endpoint; the other roles see everything.
--
-- OFFSET 0 keeps the reader's conditions out of a subquery. Without it, PostgreSQL may test them on the rows of other
-- endpoints, and the row counts of EXPLAIN ANALYZE would reveal their content. Readers who see everything get a branch
-- without it, so that their conditions can use indexes.

create or replace view switchboard_private.reader as
select pg_has_role(session_user, 'switchboard_app', 'member')
    or pg_has_role(session_user, 'switchboard_readonly', 'member') as sees_all;


create or replace view switchboard_private.visible_endpoints with (security_barrier) as
select e.id, e.slug, e.queues, e.operations, reader.sees_all,
       reader.sees_all or 'admission_status' = any (e.operations) as sees_budgets
from endpoints e, reader
where reader.sees_all
   or (e.id = (select b.endpoint_id from bound_logins b
               where b.login = session_user and pg_get_userbyid(b.login_role) = b.login)
       and e.active_until > (select switchboard_private.now()))
offset 0;


create or replace view switchboard_private.visible_todos as
select e.slug, true as shows_history, (as_todo(t)).* from reader, endpoints e join todos t on t.endpoint_id = e.id
where reader.sees_all
union all
(select e.slug, 'get_todo' = any (e.operations), (as_todo(t)).*
 from reader, visible_endpoints e join todos t on t.endpoint_id = e.id
 where not reader.sees_all and t.queue = any (e.queues) and 'list_todos' = any (e.operations)
 offset 0);


create or replace view switchboard.todos with (security_barrier) as
select t.id, t.slug as endpoint, t.queue, t.state, t.status, t.title, t.attempt, t.max_attempts,
       t.owner, t.assignee, t.kind, t.source, t.trust_mode, t.idempotency_key, t.created_at,
       t.available_at, t.claimed_at, t.lease_expires_at, t.next_retry_at, t.finished_at, t.blocked_on,
       (select max(r.last_rung_at) from doorbell_rings r
        where r.endpoint_id = t.endpoint_id and r.todo_id = t.id) as last_rung_at,
       t.progress, t.result, t.payload, t.event_id, t.endpoint_id, t.priority, t.concurrency_key,
       (select k.todo_id from concurrency_keys k
        where t.blocked_on = 'key' and k.endpoint_id = t.endpoint_id and k.key = t.concurrency_key) as key_holder_id,
       t.instructions, t.merged, t.cancel_requested, t.cancel_reason
from visible_todos t;

comment on view switchboard.todos is
'One row per todo. state: pending, claimed, done or failed. status is more precise: a pending todo may be scheduled or
blocked (blocked_on: answer, todos or key), and a failed one is retrying, a dead_letter or canceled.
key_holder_id: the todo that has the concurrency key for which this one waits.';


create or replace view switchboard.attempts with (security_barrier) as
select t.id as todo_id, t.slug as endpoint, t.queue, a.number, a.owner, a.claimed_at, a.ended_at, a.outcome,
       a.progress, a.result, t.endpoint_id
from visible_todos t,
lateral (select * from all_attempts where endpoint_id = t.endpoint_id and todo_id = t.id and t.shows_history
         offset 0) a;

comment on view switchboard.attempts is
'One row per ended attempt. outcome: done, failed, released, asked, expired, canceled, overridden (by an operator) or
revoked.';


create or replace view switchboard.queues with (security_barrier) as
select e.slug as endpoint, q.name as queue, c.*,
       coalesce(b.status, case when e.sees_budgets then 'open' end) as budget_status, b.next_eligible_at,
       b.pause_reason, e.id as endpoint_id
from visible_endpoints e
cross join lateral (select name from queues where endpoint_id = e.id and (e.sees_all or name = any (e.queues))
                    offset 0) q
cross join lateral (
    select count(*) filter (where status = 'pending') as pending,
           count(*) filter (where status = 'scheduled') as scheduled,
           count(*) filter (where status = 'blocked') as blocked,
           (select count(*) from todos
            where endpoint_id = e.id and status = 'claimed' and queue = q.name and due_at is not null) as claimed,
           count(*) filter (where status = 'retrying') as retrying,
           count(*) filter (where status = 'dead_letter') as dead_letters,
           min(pending_since) filter (where status = 'pending') as oldest_pending_at
    from todos where endpoint_id = e.id and queue = q.name
      and status in ('pending', 'scheduled', 'blocked', 'retrying', 'dead_letter')) c
left join lateral (select * from switchboard.admission_status(e.slug) where e.sees_budgets offset 0) b
    on b.queue = q.name
where q.name = any (e.queues) or c.pending + c.scheduled + c.blocked + c.claimed + c.retrying + c.dead_letters > 0;

comment on view switchboard.queues is
'One row per queue, with its current numbers of todos and the status of its budget. For done todos, see totals.
A bound login needs admission_status in its grant to see budgets.';


create or replace view switchboard.events with (security_barrier) as
select v.id, v.slug as endpoint, v.queue, v.received_at, v.source_type, v.event_type, v.delivery_id, v.webhook_id,
       v.todo_id, v.headers, v.body, v.endpoint_id
from (select e.slug, v.* from reader, endpoints e join events v on v.endpoint_id = e.id where reader.sees_all
      union all
      (select e.slug, v.* from reader, visible_endpoints e join events v on v.endpoint_id = e.id
       where not reader.sees_all and 'read_event' = any (e.operations)
         and (select t.queue from todos t where t.id = v.todo_id) = any (e.queues)
       offset 0)) v;

comment on view switchboard.events is 'One row per stored delivery of an incoming webhook and target endpoint.';


create or replace view switchboard.statistics with (security_barrier) as
select e.slug as endpoint, s.queue, s.minute, s.created, s.claimed, s.completed, s.failed, s.expired, s.refused,
       s.seconds_waited, s.seconds_worked, s.pending, s.endpoint_id
from visible_endpoints e,
lateral (select * from queue_statistics where endpoint_id = e.id and span = '1 minute' offset 0) s
where e.sees_all or s.queue = any (e.queues);

comment on view switchboard.statistics is
'What happened in each queue and minute of the last 35 days, up to a minute late. refused counts how often a budget
kept claim_next out of the queue. seconds_waited is a sum over all claims, seconds_worked over the completed, failed
and expired attempts. pending is the number of pending todos at the last count in that minute.';


create or replace view switchboard.totals with (security_barrier) as
select e.slug as endpoint, t.queue, t.counter, t.total, t.last_at, t.endpoint_id
from visible_endpoints e, lateral (select * from queue_totals where endpoint_id = e.id offset 0) t
where e.sees_all or t.queue = any (e.queues);

comment on view switchboard.totals is
'Counters per queue that never fall, up to a minute late: created, claimed, completed, failed, released, asked, expired,
canceled (while claimed), revoked, nudged, refused:<reason>, attempt:<1 to 5+>, delivery:<source type>:<verdict>,
hook:<reason>:<outcome>, and charged: the claims of a queue that had a budget when they were counted.';


create or replace view switchboard_private.schedule_summaries as
select e.slug as endpoint, s.name, s.cron, s.tz,
       case when not is_active then 'inactive' when s.paused then 'paused'
            when invalid.field is not null then 'failing'
            when s.skips >= 3 and t.id is not null and t.finished_at is null then 'skipping'
            else 'active' end as status,
       case when is_active then s.next_run_at end as next_run_at, s.last_run_at, t.id as last_todo_id,
       t.status::text as last_todo_status, s.skips, invalid.field as invalid_field, s.queue, s.title,
       s.priority::text as priority, s.instructions is not null as has_instructions, s.endpoint_id
from schedules s join endpoints e on e.id = s.endpoint_id
left join lateral (select id, status, finished_at from todos where id = s.last_todo_id offset 0) t on true,
lateral (select e.active_until > (select switchboard_private.now())) active (is_active),
lateral (select case when s.queue <> all (e.queues) then 'queue' else nullif(s.invalid_field, 'queue') end)
    invalid (field);


create or replace view switchboard.schedules with (security_barrier) as
select s.*, case when e.sees_all then whole.instructions end as instructions,
       case when e.sees_all then whole.payload end as payload
from visible_endpoints e,
lateral (select * from schedule_summaries
         where endpoint_id = e.id and (e.sees_all or (queue = any (e.queues) and 'list_schedules' = any (e.operations)))
         offset 0) s,
lateral (select instructions, payload from schedules where endpoint_id = e.id and name = s.name offset 0) whole;

comment on view switchboard.schedules is
'One row per schedule. status: active, paused, skipping (three times or more, because its last todo is live), failing
(invalid_field says whether its queue or its tz no longer exists) or inactive (the endpoint is revoked or expired).
A bound login needs list_schedules in its grant, and sees neither instructions nor payload.';


create or replace view switchboard.jobs with (security_barrier) as
select j.name, j.last_run_at, (j.last_run_at >= switchboard_private.now() - interval '3 minutes') is not true as late
from maintenance_jobs j;

comment on view switchboard.jobs is
'One row per maintenance job. A run that fails does not count. late: the job has not run for three minutes.';


create or replace view switchboard.operations as
select o.name, o.access, o.description, o.arguments, o.required from operations o;

comment on view switchboard.operations is
'The operations of run. access: default or by_name (can be granted to an endpoint), operator or administrator.
arguments: the name and type of each. required: those that an administrator must pass.';
