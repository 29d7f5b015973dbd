-- depends: 0004.register
--
-- The queues, todos and dependencies of 1.1. Each section creates its tables and then copies the data of 1.0.

set local search_path = switchboard_private;


-- Keys for logical replication. They come first, because a published table without a key refuses deletes.

alter table activity add position bigint generated always as identity (cache 100) primary key;
comment on table activity is 'What has happened since aggregate_statistics last ran.';
comment on column activity.claimed_at is 'Set if the row is about an attempt.';
comment on column activity.waited_from is 'Set if the claim of that attempt has not been counted yet.';

drop index scan_hints_newest;
alter table scan_hints add position bigint generated always as identity,
    add primary key (endpoint_id, set_at, position);
comment on table scan_hints is 'Where claims start reading the indexes of todos. See todos/scan_hints.sql.';
comment on column scan_hints.due_from is 'Where to start in todos_due.';
comment on column scan_hints.pending_from is 'For each queue, where to start in todos_pending.';

drop index queue_counts_endpoint;
alter table queue_counts alter status type text collate "C", add primary key (endpoint_id, queue, status);
comment on table queue_counts is 'The numbers of todos at the last count. The board uses them for long queues.';


-- Queues

create table queues (
    endpoint_id           uuid not null references endpoints,
    name                  text collate "C" not null,
    max_in_flight         integer,
    max_claims_per_window integer,
    budget_window         jsonb,
    paused_until          timestamptz,
    pause_reason          text,
    primary key (endpoint_id, name),
    check ((max_claims_per_window is null) = (budget_window is null))
);
comment on table queues is
'The settings of each queue, including quarantine. A queue that is removed from the grant keeps its row and its todos.';
comment on column queues.budget_window is 'The period, tz, start and weekday of the windows.';
comment on column queues.paused_until is 'infinity: until the queue is resumed.';

create table budget_locks (
    endpoint_id   uuid not null,
    queue         text collate "C" not null,
    budget_window jsonb,
    window_start  timestamptz,
    window_end    timestamptz,
    primary key (endpoint_id, queue),
    foreign key (endpoint_id, queue) references queues
);
comment on table budget_locks is
'The row that claims from a queue with a budget lock, so that they never delay a change of the settings. It keeps the
bounds of the current window, so that they are computed once.';
comment on column budget_locks.budget_window is 'The setting from which window_start and window_end were computed.';
comment on table admission_windows is 'How many claims each window of a budget has admitted.';
comment on column admission_windows.used_up is 'It has reached the limit that applied at the time.';

create table queue_notifications (
    endpoint_id    uuid not null,
    queue          text collate "C" not null,
    deferred       boolean not null default false,
    reopened_at    timestamptz,
    nudges         integer not null default 0,
    last_nudged_at timestamptz,
    primary key (endpoint_id, queue),
    foreign key (endpoint_id, queue) references queues
);
comment on table queue_notifications is 'What workers have been told about each queue. Locked with SKIP LOCKED.';
comment on column queue_notifications.deferred is 'Workers need a notification when the queue has room again.';
comment on column queue_notifications.nudges is 'Since the last claim, or since the queue was last empty.';

insert into queues (endpoint_id, name, max_in_flight, max_claims_per_window, budget_window, paused_until, pause_reason)
select endpoint_id, queue, (p.policy->>'max_in_flight')::integer, (p.policy->>'max_claims_per_window')::integer,
       p.policy->'window', p.paused_until, p.pause_reason
from (select e.id, unnest(e.queues || '{quarantine}') from endpoints e
      union select t.endpoint_id, t.queue from todos t join endpoints e on e.id = t.endpoint_id
      union select l.endpoint_id, l.queue from admission_locks l) known (endpoint_id, queue)
left join admission_policies p using (endpoint_id, queue);

insert into budget_locks (endpoint_id, queue) select endpoint_id, name from queues;

insert into queue_notifications (endpoint_id, queue, deferred, nudges, last_nudged_at)
select q.endpoint_id, q.name, (q.endpoint_id, q.name) in (table deferred_queues), coalesce(n.nudges, 0),
       n.last_nudged_at
from queues q left join queue_stall_nudges n on n.endpoint_id = q.endpoint_id and n.queue = q.name;

drop table admission_policies, admission_locks, deferred_queues, queue_stall_nudges;

alter table endpoints rename limited_queues to has_budgets;
alter table endpoints alter has_budgets drop default, alter has_budgets type boolean using has_budgets <> '{}',
    alter has_budgets set default false, add notify boolean not null default true;
comment on column endpoints.queues is 'The queues in its grant. Their settings are in the table queues.';
comment on column endpoints.has_budgets is 'If false, none of its queues has a budget or a pause.';
comment on column endpoints.notify is 'Whether ready todos send NOTIFY todo_ready.';


-- Todos

alter table todos rename to old_todos;
alter index todos_pkey rename to old_todos_pkey;
alter type todo_status rename to old_todo_status;

create type todo_status as enum
    ('pending', 'scheduled', 'blocked', 'claimed', 'retrying', 'dead_letter', 'canceled', 'done');
create type todo_priority as enum ('high', 'normal', 'low');

-- Indexed columns come early, because every update reads them.
create table todos (
    endpoint_id      uuid not null,
    id               uuid not null,
    created_at       timestamptz not null,
    pending_since    timestamptz not null,
    order_at         timestamptz not null,
    status           todo_status not null,
    priority         todo_priority not null default 'normal',
    attempt          integer not null default 0,
    max_attempts     integer not null,
    claims           integer not null default 0,
    counted_claims   integer not null default 0,
    releases         integer not null default 0,
    has_dependents   boolean not null default false,
    cancel_requested boolean not null default false,
    queue            text collate "C" not null,
    assignee         text collate "C" not null,
    trust_mode       text not null,
    blocked_on       text collate "C",
    queued_at        timestamptz,
    due_at           timestamptz,
    asked_at         timestamptz,
    finished_at      timestamptz,
    claimed_at       timestamptz,
    owner            text collate "C",
    lease_token      text collate "C",
    idempotency_key  text collate "C",
    concurrency_key  text collate "C",
    debounced_by     text collate "C",
    event_id         uuid,
    kind             text,
    source           text,
    progress         text,
    cancel_reason    text,
    result           jsonb,
    title            text not null,
    payload          jsonb not null,
    instructions     text,
    merged           jsonb
) with (
    fillfactor = 45,                                      -- a claim finds room on the same page, which saves WAL
    toast_tuple_target = 256,                             -- in rows over 2 kB, updates do not copy the payload
    autovacuum_vacuum_scale_factor = 0.05
);
comment on table todos is 'One row per todo. todos/invariants.sql says which columns are set in which status.';
comment on column todos.status is
'pending: can be claimed if its queue has room.
scheduled: becomes pending at due_at.
blocked: waits for what blocked_on says.
claimed: owner has a lease until due_at.
retrying: an attempt failed; becomes pending at due_at.
dead_letter: failed for good, or its endpoint was revoked or expired.
canceled: somebody ended it with cancel.
done: completed.
Callers also see a state: pending for the first three, and failed for retrying, dead_letter and canceled.';
comment on column todos.id is 'Version 7, so that id order is creation order.';
comment on column todos.pending_since is 'When it last became pending. Until then, when it was created.';
comment on column todos.attempt is 'The attempts that are spent. release, ask and retry give attempts back.';
comment on column todos.claims is 'Never lowered. It numbers the attempts in the history.';
comment on column todos.counted_claims is 'The last claim that the statistics counted while it was running.';
comment on column todos.has_dependents is 'Another todo was created to wait for this one. See dependencies.';
comment on column todos.assignee is 'The only one who may claim it. Empty: anybody.';
comment on column todos.blocked_on is
'answer: a person has to answer a question. todos: see dependencies. key: another todo has its concurrency key.';
comment on column todos.queued_at is 'Its position in the queue while it is pending. Assigned todos go by order_at.';
comment on column todos.due_at is 'It cannot be claimed before this time: the end of a lease, a backoff or a delay.';
comment on column todos.asked_at is 'When the open question was asked.';
comment on column todos.finished_at is 'When it became done, canceled or a dead letter. Null while it is live.';
comment on column todos.owner is 'Who has claimed it. Kept while it is failed or done, like claimed_at.';
comment on column todos.lease_token is
'Kept like owner, to recognize a repeated call. Null if an operator ended the attempt.';
comment on column todos.releases is 'How often it was released. The first 20 releases give the attempt back.';
comment on column todos.trust_mode is 'How it arrived: signed, token, open, operator, agent or sql.';
comment on column todos.result is 'The result, the error or the open question. It never decides a transition.';
comment on column todos.priority is 'Claims take high before normal before low.';
comment on column todos.order_at is
'Its place among the live todos of one priority, and among those that wait for one key. Without a key, it is
created_at. With a key, it is when the todo asks for the key. If it has to wait, it is reset when it gets the key.';
comment on column todos.concurrency_key is 'See concurrency_keys.';
comment on column todos.debounced_by is 'Who created it, if it was created with debounce.';
comment on column todos.merged is 'The earlier titles and payloads, oldest first, if other todos were merged into it.';
comment on column todos.cancel_requested is 'It was canceled while it was claimed. Cleared by retry.';
comment on column todos.instructions is 'What an operator or a trusted program tells the worker to do.';

create table dependencies (
    endpoint_id uuid not null,
    todo_id     uuid not null,
    after_id    uuid not null,
    number      integer not null,
    is_met      boolean not null,
    primary key (todo_id, after_id)
);
create index dependencies_after on dependencies (after_id, number);
create index dependencies_unmet on dependencies (todo_id) where not is_met;
comment on table dependencies is 'The todo todo_id must not start before the todo after_id is done.';
comment on column dependencies.number is 'Counts the dependents of after_id, for their limit.';
comment on column dependencies.is_met is 'The todo after_id is done.';

insert into todos (endpoint_id, id, created_at, pending_since, order_at, status, attempt, max_attempts, claims,
                   counted_claims, releases, has_dependents, queue, assignee, trust_mode, blocked_on, queued_at, due_at,
                   asked_at, finished_at, claimed_at, owner, lease_token, idempotency_key, event_id, kind, source,
                   progress, result, title, payload)
select endpoint_id, id, created_at, pending_since, created_at,
       -- A worker could fail with the same result as a discarded todo. Such a todo stays a dead letter.
       case when status = 'dead_letter' and result = '{"error": "discarded"}' and not exists (
                select from attempts a where a.endpoint_id = t.endpoint_id and a.todo_id = t.id
                  and a.ended_at = t.finished_at and a.result = t.result)
            then 'canceled' else status::text::todo_status end,
       attempt, max_attempts, claims, counted_claims, releases, dependents is not null, queue, assignee, trust_mode,
       case when has_question then 'answer' when status = 'blocked' then 'todos' end,
       case when status = 'pending' then queued_at end,
       case when not has_question then due_at end, case when has_question then due_at end,
       finished_at, claimed_at, owner, lease_token, idempotency_key, event_id, kind, source, progress,
       result, title, payload
from old_todos t, lateral (select status = 'blocked' and blocked_by is null) derived (has_question);

insert into dependencies (endpoint_id, todo_id, after_id, number, is_met)
select t.endpoint_id, t.id, after_id, row_number() over (partition by after_id order by t.id),
       after_id <> all (coalesce(t.blocked_by, '{}'))
from old_todos t, unnest(t.after) after_id;

drop table old_todos;
drop type old_todo_status;
alter table queue_counts alter status type todo_status using status::todo_status;

alter table todos add primary key (id) with (fillfactor = 30);  -- a claim and a completion each add an entry
create index todos_pending
    on todos (hashtextextended(queue, uuid_hash_extended(endpoint_id, hashenum(priority))), queued_at)
    with (fillfactor = 30) where queued_at is not null and assignee = '';
create index todos_due on todos (endpoint_id, status, queue, priority, due_at) where due_at is not null;
create index todos_by_status on todos (endpoint_id, status, queue, id) where status <> 'claimed';
create index todos_trusted on todos (endpoint_id, assignee, queue, priority, order_at)
    where status = 'pending' and trust_mode <> 'open';
create index todos_by_key on todos (endpoint_id, concurrency_key, blocked_on, order_at, id, debounced_by)
    where concurrency_key is not null and finished_at is null;
create index todos_questions on todos (endpoint_id, asked_at) where asked_at is not null;
create unique index todos_live_key on todos (endpoint_id, idempotency_key)
    where idempotency_key is not null and finished_at is null;

alter table todos alter endpoint_id set (n_distinct = 1); -- plan for the largest endpoint, not for the average one

-- No samples of content in the planner's statistics: the estimates of EXPLAIN would reveal them to other endpoints.
alter table todos alter title set statistics 0, alter payload set statistics 0, alter result set statistics 0,
    alter progress set statistics 0, alter idempotency_key set statistics 0, alter owner set statistics 0,
    alter kind set statistics 0, alter source set statistics 0, alter concurrency_key set statistics 0,
    alter debounced_by set statistics 0, alter cancel_reason set statistics 0, alter instructions set statistics 0,
    alter merged set statistics 0;

-- Not for an empty table, which would then be planned as if it stayed empty.
do $$
begin
    if exists (select from todos) then
        analyze todos, dependencies;
    end if;
end $$;


-- Results of public functions get more fields. In created_todo, "created" remains the last field.

alter type switchboard.todo add attribute status text,
    add attribute priority text, add attribute concurrency_key text collate "C", add attribute instructions text,
    add attribute merged jsonb, add attribute cancel_requested boolean, add attribute cancel_reason text;
alter type switchboard.created_todo rename attribute created to status;
alter type switchboard.created_todo alter attribute status type text,
    add attribute priority text, add attribute concurrency_key text collate "C", add attribute instructions text,
    add attribute merged jsonb, add attribute cancel_requested boolean, add attribute cancel_reason text,
    add attribute created boolean;
