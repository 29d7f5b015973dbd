-- Setting budgets and pausing queues (SPEC-0030). Every change is written to the audit log.
-- Claims do not lock anything that is changed here, so a worker's open transaction cannot delay a change.

create or replace function switchboard.set_admission_policy(
    p_endpoint text, p_queue text, p_policy jsonb, p_actor text default null)
returns switchboard.admission
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_policy jsonb := checked_object('policy', p_policy,
        '{"max_in_flight": "integer", "max_claims_per_window": "integer", "window": "object"}');
    v_window jsonb;
begin
    perform checked_range('max_in_flight', (v_policy->'max_in_flight')::integer, 0, 10000),
            checked_range('max_claims_per_window', (v_policy->'max_claims_per_window')::integer, 0, 1000000);
    if v_policy = '{}' or (v_policy ? 'max_claims_per_window') <> (v_policy ? 'window') then
        perform raise_invalid('policy', 'must have max_in_flight, or max_claims_per_window and a window, or all three');
    elsif v_policy ? 'window' then
        v_window := '{"start": "00:00"}' || checked_object('window', v_policy->'window',
            '{"period": "string", "tz": "string", "start": "string", "weekday": "string"}');
        perform switchboard.admission_window(  -- checks the values
            v_window->>'period', v_window->>'tz', v_window->>'start', v_window->>'weekday', switchboard_private.now());
        v_policy['window'] := v_window || jsonb_build_object('tz', checked_time_zone(v_window->>'tz'));
    end if;
    return change_queue(p_endpoint, p_queue, jsonb_build_object('policy', v_policy), 'set_admission_policy', p_actor);
end $$;

comment on function switchboard.set_admission_policy is
'Sets or replaces the budget of a queue and returns its status. Every claim counts against it, including retries.
p_policy: {"max_in_flight": 3, "max_claims_per_window": 100, "window": {"period": "day", "tz": "Europe/Berlin"}}.
At least one limit is required: max_in_flight 0 to 10,000, max_claims_per_window 0 to 1,000,000. For the window, see
admission_window. Errors: invalid_argument, forbidden (queue), not_found. SPEC-0030.';


create or replace function switchboard.clear_admission_policy(p_endpoint text, p_queue text, p_actor text default null)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select change_queue(p_endpoint, p_queue, '{"policy": null}', 'clear_admission_policy', p_actor) $$;

comment on function switchboard.clear_admission_policy is
'Removes the budget of a queue and returns its status. A pause stays. Errors: forbidden (queue), not_found. SPEC-0030.';


create or replace function switchboard.pause_queue(
    p_endpoint text, p_queue text, p_until timestamptz default null, p_reason text default null,
    p_actor text default null)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
    select check_time('until', p_until);
    select raise_invalid('until', 'must be in the future') where p_until <= switchboard_private.now();
    select change_queue(p_endpoint, p_queue, jsonb_build_object('paused_until', coalesce(p_until, 'infinity'),
        'pause_reason', one_line(nullif(p_reason, ''), 200)), 'pause_queue', p_actor);
$$;

comment on function switchboard.pause_queue is
'Stops claims from a queue until p_until, or until resume_queue, and returns its status. The budget is kept.
p_reason: shown to workers, cut to 200 characters. Errors: invalid_argument, forbidden (queue), not_found.';


create or replace function switchboard.resume_queue(p_endpoint text, p_queue text, p_actor text default null)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select change_queue(p_endpoint, p_queue, '{"paused_until": null, "pause_reason": null}', 'resume_queue', p_actor)
$$;

comment on function switchboard.resume_queue is
'Ends the pause of a queue and returns its status. Errors: forbidden (queue), not_found.';


-- An agent can pause for up to 7 days, and cannot shorten a pause.
create or replace function switchboard_private.op_pause_queue(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints   := lock_endpoint((p_request.endpoint).id);
    v_until    timestamptz := p_request.arguments->>'until';
begin
    if (p_request.caller).role = 'agent' then
        if v_until is null or v_until > switchboard_private.now() + interval '7 days' then
            perform raise_invalid('until', 'is required, and must be within 7 days');
        elsif exists (select from queues q
                      where q.endpoint_id = v_endpoint.id and q.name = p_request.arguments->>'queue'
                        and q.paused_until > greatest(v_until, switchboard_private.now())) then
            perform raise_error('conflict', 'the queue is already paused for longer; only its owner can shorten that');
        end if;
    end if;
    return jsonb_build_object('admission', call_public(p_request));
end $$;


create or replace function switchboard_private.op_admission_status(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'queues', array(
        select jsonb_strip_nulls(to_jsonb(b) || jsonb_build_object('endpoint', e.slug))
        from endpoints e, switchboard.admission_status(e.slug, p_request.arguments->>'queue') b
        where e.id = any (p_request.endpoint_ids)
          and (e.id = (p_request.endpoint).id or (p_request.arguments->>'queue' = any (e.queues)) is not false)))
$$;


create or replace function switchboard_private.op_get_admission_policy(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object(
        'admission', to_jsonb(b),
        'windows', array(select jsonb_build_object('window_start', w.window_start, 'used', w.used,
                                                   'used_up', w.used_up)
                         from admission_windows w where w.endpoint_id = (p_request.endpoint).id and w.queue = b.queue
                         order by w.window_start desc limit 30),
        'audit', array(select to_jsonb(a) from audit_log a
                       where a.endpoint_id = (p_request.endpoint).id and a.subject = b.queue
                       order by a.id desc limit 20))
    from switchboard.admission_status((p_request.endpoint).slug, p_request.arguments->>'queue') b
$$;


-- p_changes has the settings to change: policy, paused_until and pause_reason.
create or replace function switchboard_private.change_queue(
    p_endpoint text, p_queue text, p_changes jsonb, p_operation text, p_actor text)
returns switchboard.admission
language plpgsql
set timezone = 'UTC'
as $$
declare
    v_endpoint endpoints := lock_endpoint((find_endpoint(p_endpoint)).id);
    v_old      jsonb;
    v_new      jsonb;
begin
    perform check_queue(v_endpoint, p_queue);
    select jsonb_build_object('policy', policy_json(q), 'paused_until', q.paused_until, 'pause_reason', q.pause_reason)
    into v_old from queues q where q.endpoint_id = v_endpoint.id and q.name = p_queue;
    v_new := v_old || p_changes;
    update queues q
    set max_in_flight         = (v_new #> '{policy,max_in_flight}')::integer,
        max_claims_per_window = (v_new #> '{policy,max_claims_per_window}')::integer,
        budget_window         = v_new #> '{policy,window}',
        paused_until          = (v_new->>'paused_until')::timestamptz,
        pause_reason          = v_new->>'pause_reason'
    where q.endpoint_id = v_endpoint.id and q.name = p_queue;
    perform add_audit_entry(refresh_endpoint(v_endpoint.id), p_actor, p_operation, p_queue,
                            jsonb_strip_nulls(v_old), jsonb_strip_nulls(v_new));
    return read_budget(v_endpoint.id, p_queue);
end $$;
