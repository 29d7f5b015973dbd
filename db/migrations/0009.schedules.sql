-- depends: 0008.flow-control
--
-- Schedules.

set local search_path = switchboard_private;

create table schedules (
    endpoint_id   uuid not null references endpoints,
    name          text collate "C" not null,
    cron          text not null,
    tz            text not null,
    queue         text collate "C" not null,
    title         text not null,
    payload       jsonb not null,
    instructions  text,
    priority      todo_priority not null,
    trust_mode    text not null,
    paused        boolean not null default false,
    next_run_at   timestamptz,
    last_run_at   timestamptz,
    last_todo_id  uuid,
    skips         integer not null default 0,
    invalid_field text,
    primary key (endpoint_id, name),
    check (paused = (next_run_at is null))
);
alter table schedules
    alter title set statistics 0, alter payload set statistics 0, alter instructions set statistics 0;
comment on table schedules is 'Each creates a todo at the times of its cron expression.';
comment on column schedules.trust_mode is 'Who set it last: operator, agent or sql. Its todos get this trust mode.';
comment on column schedules.next_run_at is 'The first time that has been neither run nor skipped.';
comment on column schedules.last_run_at is 'When it created its last todo.';
comment on column schedules.skips is 'How many times were skipped in a row because the last todo was live.';
comment on column schedules.invalid_field is 'What kept it from running when it was last due, such as tz or queue.';

-- A parsed cron expression. See schedules/cron.sql.
create type cron_fields as (
    minutes       integer[],
    hours         integer[],
    days          integer[],
    months        integer[],
    weekdays      integer[],  -- 0 is Sunday
    is_either_day boolean,    -- a date has to match only one of days and weekdays
    is_fixed_time boolean     -- the hour is not a wildcard
);
