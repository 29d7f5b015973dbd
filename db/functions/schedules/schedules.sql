-- Setting and running schedules. Lock a schedule's row before you create its todo or change its next time.

create or replace function switchboard.set_schedule(
    p_endpoint     text,
    p_name         text,
    p_cron         text,
    p_queue        text,
    p_title        text,
    p_tz           text default 'UTC',
    p_payload      jsonb default '{}',
    p_instructions text default null,
    p_priority     text default 'normal',
    p_actor        text default null)
returns timestamptz
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := lock_endpoint((find_endpoint(p_endpoint)).id);
    v_todo     todos     := new_todo(v_endpoint, switchboard_private.now(), 'sql', p_queue, p_title, p_payload,
                                     null, null, null, p_priority => p_priority, p_instructions => p_instructions);
    v_old      schedules;
    v_new      schedules;
begin
    perform check_name('name', p_name);
    select * into v_old from schedules s where s.endpoint_id = v_endpoint.id and s.name = p_name for update;
    if not found and (select count(*) from schedules s where s.endpoint_id = v_endpoint.id) >= 100 then
        perform raise_error('limit_exceeded', 'an endpoint can have 100 schedules; delete one first');
    end if;

    insert into schedules as s (endpoint_id, name, next_run_at, cron, tz, queue, title, payload, instructions, priority,
                                trust_mode)
    values (v_endpoint.id, p_name, next_cron_time(parse_cron(p_cron), p_tz, switchboard_private.now()),
            one_line(p_cron, 200), checked_time_zone(p_tz), p_queue, v_todo.title, v_todo.payload,
            v_todo.instructions, v_todo.priority, v_todo.trust_mode)
    on conflict (endpoint_id, name) do update
    set cron = excluded.cron, tz = excluded.tz, queue = excluded.queue, title = excluded.title,
        payload = excluded.payload, instructions = excluded.instructions, priority = excluded.priority,
        trust_mode = excluded.trust_mode, invalid_field = null,
        next_run_at = case when s.paused then null
                           when (s.cron, s.tz) = (excluded.cron, excluded.tz)  -- a time that is due is kept
                           then least(s.next_run_at, excluded.next_run_at)
                           else excluded.next_run_at end
    returning * into v_new;
    perform add_audit_entry(v_endpoint, p_actor, 'set_schedule', 'schedule:' || p_name,
                            schedule_settings(v_old), schedule_settings(v_new));
    return v_new.next_run_at;
end $$;

comment on function switchboard.set_schedule is
'Creates or replaces a schedule, which creates a todo at each time of p_cron. Returns its next time, or null if it is
paused. Replacing keeps a pause and the last todo. If p_cron and p_tz stay the same, it also keeps the next time.
p_name: like the name of a queue. p_cron: five fields such as ''30 2 * * mon-fri'', or @hourly, @daily, @weekly,
@monthly or @yearly. p_tz: a zone such as Europe/Berlin. For the arguments of the todo, see create_todo.
Errors: invalid_argument, too_large, limit_exceeded (100 schedules), forbidden (queue), not_found, conflict (endpoint
revoked or expired).';


create or replace function switchboard.delete_schedule(p_endpoint text, p_name text, p_actor text default null)
returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint);
    v_schedule schedules := lock_schedule(v_endpoint.id, p_name);
begin
    delete from schedules s where s.endpoint_id = v_endpoint.id and s.name = p_name;
    perform add_audit_entry(v_endpoint, p_actor, 'delete_schedule', 'schedule:' || p_name,
                            schedule_settings(v_schedule));
end $$;

comment on function switchboard.delete_schedule is 'Deletes a schedule. Its todos stay. Errors: not_found.';


create or replace function switchboard.run_schedules() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('run_schedules') $$;

comment on function switchboard.run_schedules is
'Maintenance: creates one todo for each schedule that is due, unless its last todo is live. Returns how many.';


-- A schedule that cannot run stays due, so it creates one todo as soon as the cause is gone.
create or replace function switchboard_private.run_due_schedules(p_endpoint endpoints) returns integer
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_count    integer     := 0;
    v_schedule schedules;
    v_detail   jsonb;
begin
    for v_schedule in
        select * from schedules s where s.endpoint_id = p_endpoint.id and s.next_run_at <= v_now
        order by s.next_run_at, s.name for update skip locked
    loop
        begin
            update schedules s  -- add_scheduled_todo resets skips
            set next_run_at = next_cron_time(parse_cron(s.cron), s.tz, v_now), skips = s.skips + 1, invalid_field = null
            where s.endpoint_id = p_endpoint.id and s.name = v_schedule.name;
            if add_scheduled_todo(p_endpoint, v_schedule) is not null then
                v_count := v_count + 1;
            end if;
        exception when sqlstate 'SB000' then  -- any of our own errors
            get stacked diagnostics v_detail = pg_exception_detail;
            update schedules s set invalid_field = v_detail->>'field'
            where s.endpoint_id = p_endpoint.id and s.name = v_schedule.name;
        end;
    end loop;
    return v_count;
end $$;


-- Returns the id of the new todo, or null if the last one is live.
create or replace function switchboard_private.add_scheduled_todo(p_endpoint endpoints, p_schedule schedules)
returns uuid
language plpgsql
as $$
declare
    v_todo todos;
begin
    if exists (select from todos t where t.id = p_schedule.last_todo_id and t.finished_at is null) then
        return null;
    end if;
    v_todo := new_todo(p_endpoint, switchboard_private.now(), p_schedule.trust_mode, p_schedule.queue,
                       p_schedule.title, p_schedule.payload, null, null, 'schedule:' || p_schedule.name);
    v_todo.priority     := p_schedule.priority;
    v_todo.instructions := p_schedule.instructions;  -- new_todo would refuse them from a login that only runs jobs
    perform add_todo(p_endpoint, v_todo);
    update schedules s set last_todo_id = v_todo.id, last_run_at = v_todo.created_at, skips = 0
    where s.endpoint_id = p_endpoint.id and s.name = p_schedule.name;
    return v_todo.id;
end $$;


create or replace function switchboard_private.lock_schedule(p_endpoint_id uuid, p_name text) returns schedules
language plpgsql
as $$
declare
    v_schedule schedules;
begin
    select * into v_schedule from schedules s where s.endpoint_id = p_endpoint_id and s.name = p_name for update;
    if not found then
        perform raise_not_found('schedule');
    end if;
    return v_schedule;
end $$;


-- For the audit log, which has no payloads.
create or replace function switchboard_private.schedule_settings(p_schedule schedules) returns jsonb
language sql stable
as $$
    select jsonb_strip_nulls(jsonb_build_object(
        'cron', p_schedule.cron, 'tz', p_schedule.tz, 'queue', p_schedule.queue, 'title', p_schedule.title,
        'instructions', p_schedule.instructions, 'priority', p_schedule.priority))
$$;
