-- depends: 0007.audit-log
--
-- What priority, concurrency keys, debounce and cancel need besides their columns in todos.

set local search_path = switchboard_private;

create table concurrency_keys (
    endpoint_id uuid not null,
    key         text collate "C" not null,
    todo_id     uuid,
    locked_by   xid8 not null,
    primary key (endpoint_id, key)
) with (fillfactor = 50);
alter table concurrency_keys alter key set statistics 0;
comment on table concurrency_keys is 'One row for each key of a live todo. See todos/keys.sql.';
comment on column concurrency_keys.todo_id is 'The todo that has the key. Null if the key is free.';
comment on column concurrency_keys.locked_by is 'The last transaction that locked the key.';

create table merged_idempotency_keys (
    endpoint_id     uuid not null,
    idempotency_key text collate "C" not null,
    todo_id         uuid not null,
    primary key (endpoint_id, idempotency_key)
);
create index merged_idempotency_keys_todo on merged_idempotency_keys (todo_id);
alter table merged_idempotency_keys alter idempotency_key set statistics 0;
comment on table merged_idempotency_keys is
'The idempotency keys of what was merged into a todo. They count while it is live.';

alter table attempts drop constraint attempts_outcome_check, add constraint attempts_outcome_check
    check (outcome in ('failed', 'released', 'asked', 'expired', 'canceled', 'overridden', 'revoked'));

alter table outbox add priority todo_priority not null default 'normal';
drop index outbox_due;
create index outbox_due on outbox (endpoint_id, hook_id, queue, priority, due_at) where due_at is not null;

alter table scan_hints add has_priorities boolean not null default false,
    drop constraint scan_hints_pkey, add primary key (endpoint_id, has_priorities, set_at, position),
    set (toast_tuple_target = 8160);  -- never compressed: a claim reads the hints once for each queue
comment on column scan_hints.has_priorities is
'The endpoint has had a todo that is not normal. Once it has such a row, its other rows are ignored.';
comment on column scan_hints.pending_from is 'For each queue and priority, where to start in todos_pending.';

drop function if exists switchboard.create_todo;  -- it gets more parameters
