-- The tables and types of Switchboard 1.0. Functions, views and grants are in db/functions.
--
-- Endpoints are never deleted, so the tables that are written for every todo have no foreign key to them: checking one
-- locks the endpoint's row on each insert. Text that decides identity uses the collation "C".

set local search_path = switchboard_private;

comment on schema switchboard is 'A durable work queue for AI agents: the functions and views that callers use.';
comment on schema switchboard_private is 'The tables and helpers of Switchboard. Not an interface.';


-- Access

create table humans (
    id         uuid primary key default gen_random_uuid(),
    name       text collate "C" not null unique,
    created_at timestamptz not null
);

-- The accounts at an OpenID Connect provider with which people sign in.
create table identities (
    id         uuid primary key default gen_random_uuid(),
    human_id   uuid not null references humans,
    issuer     text collate "C" not null,
    subject    text collate "C" not null,
    created_at timestamptz not null,
    unique (issuer, subject)
);

create table endpoints (
    id                   uuid primary key default gen_random_uuid(),
    human_id             uuid not null references humans,
    slug                 text collate "C" not null unique,
    queues               text[] collate "C" not null,
    operations           text[] not null,
    lease_seconds        integer not null default 300,
    max_claim_seconds    integer not null default 86400,            -- heartbeats cannot extend a claim beyond this
    retention_days       integer not null default 30,
    retention_rows       integer not null default 500000,           -- 0: no limit
    max_webhooks         integer not null default 10,
    webhook_source_types text[],                                    -- for its agent's webhooks; null: all but open
    channels             boolean not null default false,
    created_at           timestamptz not null,
    expires_at           timestamptz,
    revoked_at           timestamptz,
    active_until         timestamptz not null generated always as (
        case when revoked_at is null then coalesce(expires_at, 'infinity') else '-infinity' end) stored,
    -- Copied from other tables by refresh_endpoint(), to save creates and claims a query each.
    assignees            text[] collate "C" not null default '{}',
    limited_queues       text[] collate "C" not null default '{}',  -- those with a budget or a pause
    has_notify_hooks     boolean not null default false
);
create index endpoints_human on endpoints (human_id);

-- An endpoint's credential (sbk_), or a person's token (sbo_), sign-in link or board session.
create table credentials (
    id           uuid primary key default gen_random_uuid(),
    kind         text not null check (kind in ('endpoint', 'token', 'link', 'session')),
    digest       bytea not null unique,
    human_id     uuid not null references humans,
    endpoint_id  uuid references endpoints,
    parent_id    uuid references credentials on delete cascade,  -- the token that started a session
    identity_id  uuid references identities on delete cascade,   -- or the identity that did
    name         text,
    created_at   timestamptz not null,
    expires_at   timestamptz,
    last_used_at timestamptz,                                    -- up to a minute late
    check ((kind = 'endpoint') = (endpoint_id is not null))
);
create index credentials_endpoint on credentials (endpoint_id);

create table bound_logins (
    login       name primary key,
    login_role  regrole not null,                         -- a new role with the same name is not bound
    endpoint_id uuid not null references endpoints
);

create table audit_log (
    id          uuid primary key,
    human_id    uuid not null references humans,
    endpoint_id uuid references endpoints,                -- null for changes of operator tokens, which are never pruned
    created_at  timestamptz not null,
    actor       text not null,                            -- agent:<slug>, operator:<name> or administrator:<login>
    operation   text not null,
    subject     text,                                     -- a queue or an id
    before      jsonb,
    after       jsonb
);
create index audit_log_endpoint on audit_log (endpoint_id, id);


-- Todos

-- Callers see four states: scheduled and blocked count as pending; retrying and dead_letter count as failed.
create type todo_status as enum ('pending', 'scheduled', 'blocked', 'claimed', 'retrying', 'dead_letter', 'done');

create table todos (
    endpoint_id     uuid not null,
    id              uuid not null,                        -- version 7, so that id order is creation order
    created_at      timestamptz not null,
    pending_since   timestamptz not null,                 -- when it last became pending
    queued_at       timestamptz not null,                 -- its position in the queue
    status          todo_status not null,
    attempt         integer not null,                     -- attempts spent; release and retry lower it
    max_attempts    integer not null,
    claims          integer not null,                     -- never lowered; numbers the attempts in the history
    counted_claims  integer not null,                     -- see maintenance/statistics.sql
    releases        integer not null,
    queue           text collate "C" not null,
    assignee        text collate "C" not null,            -- '': anybody
    claimed_at      timestamptz,
    due_at          timestamptz,                          -- claimed: when the lease expires; with an open question:
                                                          -- when it was asked; otherwise its earliest start
    finished_at     timestamptz,                          -- set for done and dead_letter
    owner           text collate "C",
    lease_token     text collate "C",
    idempotency_key text collate "C",
    trust_mode      text not null,
    event_id        uuid,
    kind            text,
    source          text,
    progress        text,
    result          jsonb,
    title           text not null,
    payload         jsonb not null,
    after           uuid[],                               -- the todos that must be done first
    blocked_by      uuid[],                               -- those of them that are not done yet; null if none
    dependents      uuid[],                               -- the todos that name this one in "after"
    primary key (id) with (fillfactor = 30)               -- a claim and a completion each add an entry
) with (
    fillfactor = 45,                                      -- a claim finds room on the same page, which saves WAL
    toast_tuple_target = 256,                             -- in rows over 2 kB, updates do not copy the payload
    autovacuum_vacuum_scale_factor = 0.05
);
alter table todos alter endpoint_id set (n_distinct = 1); -- plan for the largest endpoint, not for the average one

create index todos_pending on todos (endpoint_id, assignee, queue, queued_at) where status = 'pending';
create index todos_due on todos (endpoint_id, status, due_at) where due_at is not null;
create index todos_finished on todos (endpoint_id, status, id, queue) where finished_at is not null;
create unique index todos_live_key on todos (endpoint_id, idempotency_key)
    where idempotency_key is not null and finished_at is null;

create statistics todos_mix (mcv) on endpoint_id, status, queue from todos;  -- for the plans of lists

-- Ended attempts. The attempt that completed a todo stays in the todo's row; all_attempts shows both kinds.
create table attempts (
    endpoint_id   uuid not null,
    todo_id       uuid not null,
    number        integer not null,
    attempt       integer not null,
    owner         text collate "C" not null,
    lease_token   text collate "C",
    claimed_at    timestamptz not null,
    ended_at      timestamptz not null,
    next_retry_at timestamptz,
    outcome       text not null check (outcome in ('failed', 'released', 'asked', 'expired', 'overridden', 'revoked')),
    progress      text,
    result        jsonb,
    primary key (endpoint_id, todo_id, number)
);

-- See todos/scan_hints.sql.
create table scan_hints (
    endpoint_id  uuid not null,
    set_at       timestamptz not null,
    due_from     timestamptz not null,                    -- where to start in todos_due
    pending_from jsonb not null                           -- {queue: where to start in todos_pending}
);
create index scan_hints_newest on scan_hints (endpoint_id, set_at);


-- Budgets

create table admission_policies (
    endpoint_id  uuid not null references endpoints,
    queue        text collate "C" not null,
    policy       jsonb,                                   -- null: the queue is only paused
    paused_until timestamptz,                             -- infinity: until it is resumed
    pause_reason text,
    primary key (endpoint_id, queue)
);

-- Claims lock this row instead of the policy, so that they never block a change of the policy.
create table admission_locks (
    endpoint_id uuid not null references endpoints,
    queue       text collate "C" not null,
    primary key (endpoint_id, queue)
);

create table admission_windows (
    endpoint_id  uuid not null,
    queue        text collate "C" not null,
    window_start timestamptz not null,
    used         integer not null,
    used_up      boolean not null default false,          -- it has reached the limit that applied at the time
    primary key (endpoint_id, queue, window_start)
);

-- Queues that need a notification once their budget has room again. Not unique, so that an insert never waits.
create table deferred_queues (
    endpoint_id uuid not null,
    queue       text collate "C" not null
);
create index deferred_queues_queue on deferred_queues (endpoint_id, queue);


-- Notifications

create table notify_hooks (
    endpoint_id      uuid not null references endpoints,
    id               uuid not null default gen_random_uuid(),
    url              text not null,
    queues           text[] collate "C",                  -- null: all
    types            text[] not null,                     -- todo.ready, todo.question
    encrypted_secret bytea not null,
    previous_secret  bytea,
    previous_until   timestamptz,                         -- the previous secret is used until then
    created_at       timestamptz not null,
    recent_tries     timestamptz[],                       -- the last 120, newest first; for the rate limit
    last_success_at  timestamptz,
    failing_since    timestamptz,
    disabled_until   timestamptz,                         -- set while it is switched off: when it is tried again
    last_error       text,                                -- null after a success
    missed_due_at    timestamptz,                         -- set after a failed call: when to tell it of ready todos
    primary key (endpoint_id, id)
);

create table outbox (
    endpoint_id     uuid not null,
    id              uuid not null,
    hook_id         uuid not null,
    todo_id         uuid,                                 -- null for a test call
    queue           text collate "C" not null,            -- '' for a test call
    reason          text not null
        check (reason in ('created', 'requeued', 'unblocked', 'reopened', 'stalled', 'missed', 'question', 'test')),
    question_number integer,                              -- set if the reason is question
    tries           integer not null default 0,
    last_tried_at   timestamptz,
    due_at          timestamptz,
    outcome         text check (outcome in ('delivered', 'failed', 'skipped')),
    error           text,
    primary key (endpoint_id, id),
    check ((due_at is null) = (outcome is not null))
);
create index outbox_due on outbox (endpoint_id, hook_id, queue, due_at) where due_at is not null;

create table doorbell_rings (
    endpoint_id  uuid not null,
    todo_id      uuid not null,
    claims       integer not null,                        -- a todo that comes back after a claim starts again
    rings        integer not null,
    last_rung_at timestamptz not null,
    primary key (endpoint_id, todo_id, claims)
);

-- Unlogged, because every open stream writes its row again within seconds.
create unlogged table doorbell_streams (
    endpoint_id   uuid not null,
    id            uuid not null,
    listener_pids integer[],                              -- the backends of its server's LISTEN connections
    seen_at       timestamptz not null,
    last_rung_at  timestamptz,
    primary key (endpoint_id, id)
);

-- Calls of claim_next that wait as MCP tasks. See api/tasks.sql.
create table tasks (
    endpoint_id uuid not null,
    id          uuid not null default gen_random_uuid(),
    status      text not null default 'working' check (status in ('working', 'completed', 'cancelled')),
    arguments   jsonb not null,
    answer      jsonb,                                    -- set when it is completed
    created_at  timestamptz not null,
    polled_at   timestamptz not null,
    ended_at    timestamptz,
    wait_until  timestamptz not null,
    keep_until  timestamptz not null,
    primary key (endpoint_id, id)
);
create index tasks_working on tasks (endpoint_id) where status = 'working';
create index tasks_kept on tasks (endpoint_id, keep_until);

create table queue_stall_nudges (
    endpoint_id    uuid not null,
    queue          text collate "C" not null,
    nudges         integer not null,
    last_nudged_at timestamptz not null,
    primary key (endpoint_id, queue)
);


-- Incoming webhooks

create table webhooks (
    endpoint_id       uuid not null references endpoints,
    id                uuid not null default gen_random_uuid(),
    source_type       text not null,
    queue             text collate "C" not null,
    routes            uuid[] not null default '{}',       -- other endpoints that get each delivery
    quarantine        boolean not null default false,
    dedupe_hours      integer not null,
    token_digest      bytea not null unique,
    encrypted_secret  bytea,
    previous_digest   bytea unique,
    previous_secret   bytea,
    previous_until    timestamptz,                        -- the previous token or secret works until then
    created_at        timestamptz not null,
    -- See webhooks/ignoring.sql.
    ignore_actors     text[] not null default '{}',
    ignore_events     text[] not null default '{}',
    ignore_fields     text[] not null default '{}',
    ignored           bigint not null default 0,
    last_ignored_at   timestamptz,
    last_ignored_rule text,
    primary key (endpoint_id, id)
);

-- One row per accepted delivery and target endpoint. Events are kept when their webhook is deleted.
create table events (
    endpoint_id uuid not null,
    id          uuid not null,
    webhook_id  uuid not null,
    todo_id     uuid not null,                            -- the newest todo that was made from it
    received_at timestamptz not null,
    source_type text not null,
    queue       text collate "C" not null,
    delivery_id text collate "C" not null,
    event_type  text,
    headers     jsonb not null,
    body        bytea not null,
    form_json   text,                                     -- the JSON inside a form-encoded body
    actor       text,                                     -- the account that caused the event
    subject     text,                                     -- the Slack channel, or else the title of its todo
    primary key (endpoint_id, id)
);
create index events_webhook on events (webhook_id, endpoint_id, id);
create index events_delivery on events (delivery_id, received_at);

-- No samples of content in the planner's statistics: the estimates of EXPLAIN would reveal them to other endpoints.
alter table todos alter title set statistics 0, alter payload set statistics 0, alter result set statistics 0,
    alter progress set statistics 0, alter idempotency_key set statistics 0, alter owner set statistics 0,
    alter kind set statistics 0, alter source set statistics 0;
alter table attempts alter result set statistics 0, alter progress set statistics 0, alter owner set statistics 0;
alter table events alter body set statistics 0, alter headers set statistics 0, alter delivery_id set statistics 0;

create table refused_deliveries (
    endpoint_id uuid not null,
    id          uuid not null,
    webhook_id  uuid not null,
    received_at timestamptz not null,
    reason      text not null,
    primary key (endpoint_id, id)
);


-- Maintenance

create table maintenance_jobs (
    name             text collate "C" primary key,
    last_run_at      timestamptz,
    has_more         boolean not null default false,      -- the job has left work for a later run
    last_endpoint_id uuid                                 -- set while a pass over the endpoints is incomplete
);

-- What has happened since aggregate_statistics last ran. It has no index, so that inserts are cheap.
create table activity (
    endpoint_id uuid,
    happened_at timestamptz,
    amount      integer,
    attempt     integer,
    queue       text collate "C",
    counter     text collate "C",
    claimed_at  timestamptz,                              -- set if the row is about an attempt
    waited_from timestamptz                               -- set if that attempt's claim has not been counted yet
);

-- One row for each minute, and one for each hour so that the chart of a week reads few rows.
create table queue_statistics (
    endpoint_id    uuid not null,
    minute         timestamptz not null,                  -- the first one of the span
    queue          text collate "C" not null,
    created        bigint not null default 0,
    claimed        bigint not null default 0,
    completed      bigint not null default 0,
    failed         bigint not null default 0,
    expired        bigint not null default 0,
    refused        bigint not null default 0,
    seconds_waited double precision not null default 0,
    seconds_worked double precision not null default 0,
    pending        bigint not null default 0,             -- at the last count in the span
    span           interval not null default '1 minute',
    primary key (endpoint_id, span, minute, queue)
);

-- See monitoring/queues.sql.
create table queue_counts (
    endpoint_id uuid not null,
    status      todo_status not null,
    queue       text collate "C" not null,
    count       bigint not null,
    counted_at  timestamptz not null
);
create index queue_counts_endpoint on queue_counts (endpoint_id, status);

create table queue_totals (
    endpoint_id uuid not null,
    queue       text collate "C" not null,
    counter     text collate "C" not null,
    total       bigint not null,
    last_at     timestamptz not null,
    position    bigint generated always as identity,      -- the first queues get their own label in the metrics
    primary key (endpoint_id, queue, counter)
);

-- See monitoring/loops.sql. The last four columns are null if no loop was found.
create table loop_checks (
    endpoint_id  uuid not null,
    queue        text collate "C" not null,
    checked_at   timestamptz not null,
    completed    bigint not null,                         -- the queue's total at that time
    webhook_id   uuid,
    actor        text,
    count        integer,
    report_until timestamptz,
    primary key (endpoint_id, queue)
);


-- The register. api/operations.sql fills it and explains the columns.

create table operations (
    name         text collate "C" primary key,
    access       text not null check (access in ('default', 'by_name', 'operator', 'administrator')),
    target       text check (target in ('endpoint', 'endpoints', 'todo', 'webhook', 'hook', 'event')),
    http_method  text collate "C",
    http_path    text collate "C",
    command      text collate "C" not null unique,
    description  text not null,
    input_schema jsonb not null,
    agent_schema jsonb,
    unique (http_method, http_path)
);

create type caller as (
    role     text,                                        -- agent, operator or administrator
    name     text,                                        -- the endpoint's slug, the person's name or the login
    human_id uuid,
    token_id uuid                                         -- the token that it uses, or that started its session
);

-- What the function of an operation is given.
create type request as (
    operation        text,
    caller           caller,
    endpoint         endpoints,                           -- the endpoint that it acts on
    endpoint_ids     uuid[],                              -- for lists: the endpoints to include
    id               uuid,                                -- the argument "id"
    arguments        jsonb,
    encrypted_secret bytea
);


-- Results of public functions

create type switchboard.todo as (
    id uuid, lease_token text collate "C", lease_expires_at timestamptz, endpoint_id uuid, queue text collate "C",
    state text, title text, attempt integer, max_attempts integer, owner text collate "C", assignee text collate "C",
    kind text, source text, trust_mode text, idempotency_key text collate "C", event_id uuid, created_at timestamptz,
    available_at timestamptz, claimed_at timestamptz, next_retry_at timestamptz, finished_at timestamptz,
    blocked_on text, progress text, result jsonb, payload jsonb
);
comment on type switchboard.todo is 'A todo. Only a claim returns the lease_token.';

create type switchboard.created_todo as (
    id uuid, lease_token text collate "C", lease_expires_at timestamptz, endpoint_id uuid, queue text collate "C",
    state text, title text, attempt integer, max_attempts integer, owner text collate "C", assignee text collate "C",
    kind text, source text, trust_mode text, idempotency_key text collate "C", event_id uuid, created_at timestamptz,
    available_at timestamptz, claimed_at timestamptz, next_retry_at timestamptz, finished_at timestamptz,
    blocked_on text, progress text, result jsonb, payload jsonb, created boolean
);
comment on type switchboard.created_todo is 'A todo, and whether this call created it.';

create type switchboard.attempt as (
    number integer, owner text, claimed_at timestamptz, ended_at timestamptz, outcome text, progress text, result jsonb
);
comment on type switchboard.attempt is 'An ended attempt.';

create type switchboard.admission as (
    queue text, status text, claims_allowed integer, next_eligible_at timestamptz, exact boolean, pause_reason text,
    max_in_flight integer, in_flight integer, max_claims_per_window integer, used integer, remaining integer,
    window_started_at timestamptz, window_resets_at timestamptz, policy jsonb
);
comment on type switchboard.admission is 'The budget of a queue and what is left of it. See admission_status.';
