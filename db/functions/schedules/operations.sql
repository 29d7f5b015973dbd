-- The operations on schedules. They read the view schedule_summaries (views.sql).

create or replace function switchboard_private.op_set_schedule(p_request request) returns jsonb
language sql
as $$
    select check_may_change_schedule(p_request);
    select call_public(p_request);
    update schedules s set trust_mode = case (p_request.caller).role when 'agent' then 'agent' else 'operator' end
    where s.endpoint_id = (p_request.endpoint).id and s.name = p_request.arguments->>'name';
    select schedule_response(p_request);
$$;


create or replace function switchboard_private.op_delete_schedule(p_request request) returns jsonb
language sql
as $$
    select check_may_change_schedule(p_request);
    select switchboard.delete_schedule((p_request.endpoint).slug, p_request.arguments->>'name', actor_of(p_request));
    select jsonb_build_object('deleted', true);
$$;


-- set_schedule takes the same lock, so nobody can add instructions after this check.
create or replace function switchboard_private.check_may_change_schedule(p_request request) returns void
language sql
as $$
    select lock_endpoint((p_request.endpoint).id);
    select raise_error('forbidden', 'this schedule has instructions, or is for a queue that is not granted; '
                                    'only the endpoint''s owner can change it')
    from schedules s
    where (p_request.caller).role = 'agent' and s.endpoint_id = (p_request.endpoint).id
      and s.name = p_request.arguments->>'name'
      and (s.instructions is not null or s.queue <> all ((p_request.endpoint).queues));
$$;


create or replace function switchboard_private.op_pause_schedule(p_request request) returns jsonb
language sql
as $$
    update schedules s set paused = true, next_run_at = null, skips = 0, invalid_field = null
    where s.endpoint_id = (p_request.endpoint).id and s.name = p_request.arguments->>'name';
    select write_audit(p_request, 'schedule:' || (p_request.arguments->>'name'));
    select schedule_response(p_request);
$$;


create or replace function switchboard_private.op_resume_schedule(p_request request) returns jsonb
language sql
as $$
    update schedules s
    set paused = false, next_run_at = next_cron_time(parse_cron(s.cron), s.tz, switchboard_private.now())
    where s.endpoint_id = (p_request.endpoint).id and s.name = p_request.arguments->>'name' and s.paused;
    select write_audit(p_request, 'schedule:' || (p_request.arguments->>'name'));
    select schedule_response(p_request);
$$;


create or replace function switchboard_private.op_run_schedule(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_schedule schedules := lock_schedule((p_request.endpoint).id, p_request.arguments->>'name');
    v_todo_id  uuid      := add_scheduled_todo(p_request.endpoint, v_schedule);
begin
    if v_todo_id is null then
        perform raise_error('conflict', 'the last todo of this schedule has not ended; wait for it, or cancel it');
    end if;
    perform write_audit(p_request, 'schedule:' || v_schedule.name, null, jsonb_build_object('todo', v_todo_id));
    return todo_response(read_todo(v_schedule.endpoint_id, null, v_todo_id));
end $$;


-- An agent gets 25 at a time, which fit into its response.
create or replace function switchboard_private.op_list_schedules(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'schedules', array(
        select jsonb_strip_nulls(to_jsonb(s)) from schedule_summaries s
        where s.endpoint_id = any (p_request.endpoint_ids)
          and (s.queue = any (visible_queues(p_request))) is not false),
        case when (p_request.caller).role = 'agent' then 25 end)
$$;


create or replace function switchboard_private.op_get_schedule(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('schedule', response->'schedule' || (
        select without_nulls(jsonb_build_object('payload', s.payload, 'instructions', s.instructions)) from schedules s
        where s.endpoint_id = (p_request.endpoint).id and s.name = p_request.arguments->>'name'))
    from schedule_response(p_request) response
$$;


-- The schedule that the request names, with its next five times. Raises not_found.
create or replace function switchboard_private.schedule_response(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_schedule record;
    v_times    timestamptz[];
begin
    select * into v_schedule from schedule_summaries s
    where s.endpoint_id = (p_request.endpoint).id and s.name = p_request.arguments->>'name';
    if not found then
        perform raise_not_found('schedule');
    end if;
    v_times := nullif(array[v_schedule.next_run_at], '{null}');
    begin
        while cardinality(v_times) < 5 loop
            v_times := v_times || next_cron_time(parse_cron(v_schedule.cron), v_schedule.tz,
                                                 greatest(v_times[cardinality(v_times)], switchboard_private.now()));
        end loop;
    exception when sqlstate 'SB400' then
        null;  -- The time zone no longer exists.
    end;
    return jsonb_build_object(
        'schedule', jsonb_strip_nulls(to_jsonb(v_schedule) || jsonb_build_object('next_times', v_times)));
end $$;
