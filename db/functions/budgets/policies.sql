-- Setting budgets and pausing queues (SPEC-0030). Every change is written to the audit log.
-- Claims do not lock anything that is changed here, so a worker's open transaction cannot delay a change.

create or replace function switchboard.set_admission_policy(p_endpoint text, p_queue text, p_policy jsonb)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select switchboard.run('set_admission_policy',
                           jsonb_build_object('endpoint', p_endpoint, 'queue', p_queue, 'policy', p_policy));
    select * from switchboard.admission_status(p_endpoint, p_queue);
$$;

comment on function switchboard.set_admission_policy is
'Sets or replaces the budget of a queue and returns its status. Every claim counts against it, including retries.
p_policy: {"max_in_flight": 3, "max_claims_per_window": 100, "window": {"period": "day", "tz": "Europe/Berlin"}}.
At least one limit is required: max_in_flight 0 to 10,000, max_claims_per_window 0 to 1,000,000. For the window, see
admission_window. Errors: invalid_argument, forbidden (queue), not_found. SPEC-0030.';


create or replace function switchboard.clear_admission_policy(p_endpoint text, p_queue text)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select switchboard.run('clear_admission_policy', jsonb_build_object('endpoint', p_endpoint, 'queue', p_queue));
    select * from switchboard.admission_status(p_endpoint, p_queue);
$$;

comment on function switchboard.clear_admission_policy is
'Removes the budget of a queue and returns its status. A pause stays. Errors: forbidden (queue), not_found. SPEC-0030.';


create or replace function switchboard.pause_queue(
    p_endpoint text, p_queue text, p_until timestamptz default null, p_reason text default null)
returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select switchboard.run('pause_queue', jsonb_build_object(
        'endpoint', p_endpoint, 'queue', p_queue, 'until', p_until, 'reason', p_reason));
    select * from switchboard.admission_status(p_endpoint, p_queue);
$$;

comment on function switchboard.pause_queue is
'Stops claims from a queue until p_until, or until resume_queue, and returns its status. The budget is kept.
p_reason: shown to workers, cut to 200 characters. Errors: invalid_argument, forbidden (queue), not_found.';


create or replace function switchboard.resume_queue(p_endpoint text, p_queue text) returns switchboard.admission
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select switchboard.run('resume_queue', jsonb_build_object('endpoint', p_endpoint, 'queue', p_queue));
    select * from switchboard.admission_status(p_endpoint, p_queue);
$$;

comment on function switchboard.resume_queue is
'Ends the pause of a queue and returns its status. Errors: forbidden (queue), not_found.';


create or replace function switchboard_private.op_set_admission_policy(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_policy jsonb := p_request.arguments->'policy';
    v_window jsonb := '{"start": "00:00"}' || (v_policy->'window');
begin
    if not v_policy ?| '{max_in_flight,max_claims_per_window}' then
        perform raise_invalid('policy', 'must have max_in_flight, max_claims_per_window or both');
    elsif (v_policy ? 'max_claims_per_window') <> (v_policy ? 'window') then
        perform raise_invalid('policy', 'must have max_claims_per_window and window together');
    elsif v_window is not null then
        v_window := v_window || jsonb_build_object('tz', checked_time_zone(v_window->>'tz'));
        perform switchboard.admission_window(  -- checks the other fields
            v_window->>'period', v_window->>'tz', v_window->>'start', v_window->>'weekday', switchboard_private.now());
        v_policy := jsonb_set(v_policy, '{window}', v_window);
    end if;
    return change_policy(p_request, jsonb_build_object('policy', v_policy));
end $$;


create or replace function switchboard_private.op_clear_admission_policy(p_request request) returns jsonb
language sql
as $$
    select change_policy(p_request, '{"policy": null}')
$$;


create or replace function switchboard_private.op_pause_queue(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_until timestamptz := coalesce(p_request.arguments->>'until', 'infinity');
begin
    if v_until <= switchboard_private.now() then
        perform raise_invalid('until', 'must be in the future');
    elsif (p_request.caller).role = 'agent' then
        perform lock_endpoint((p_request.endpoint).id);
        if v_until > switchboard_private.now() + interval '7 days' then
            perform raise_invalid('until', 'is required, and must be within 7 days');
        elsif exists (select from admission_policies p
                      where p.endpoint_id = (p_request.endpoint).id and p.queue = p_request.arguments->>'queue'
                        and p.paused_until > v_until) then
            perform raise_error('conflict', 'the queue is already paused for longer; only its owner can shorten that');
        end if;
    end if;
    return change_policy(p_request, jsonb_build_object(
        'paused_until', v_until, 'pause_reason', one_line(p_request.arguments->>'reason', 200)));
end $$;


create or replace function switchboard_private.op_resume_queue(p_request request) returns jsonb
language sql
as $$
    select change_policy(p_request, '{"paused_until": null, "pause_reason": null}')
$$;


-- Unless a queue is named, pause reasons are shortened, so that 32 queues fit into one answer.
create or replace function switchboard_private.op_admission_status(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('queues', array(
        select jsonb_strip_nulls(to_jsonb(b) || jsonb_build_object('endpoint', e.slug, 'pause_reason',
            case when p_request.arguments ? 'queue' then b.pause_reason else shorten(b.pause_reason, 80) end))
        from endpoints e, switchboard.admission_status(e.slug, p_request.arguments->>'queue') b
        where e.id = any (p_request.endpoint_ids)
          and (e.id = (p_request.endpoint).id or (p_request.arguments->>'queue' = any (e.queues)) is not false)
        order by e.slug, b.queue))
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


-- p_changes has the columns of admission_policies to change.
create or replace function switchboard_private.change_policy(p_request request, p_changes jsonb) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := lock_endpoint((p_request.endpoint).id);
    v_queue    text      := p_request.arguments->>'queue';
    v_old      admission_policies;
    v_new      admission_policies;
begin
    perform check_queue(v_endpoint, v_queue);
    delete from admission_policies p where p.endpoint_id = v_endpoint.id and p.queue = v_queue returning * into v_old;
    v_new := jsonb_populate_record(v_old, p_changes);
    if v_new.policy is not null or v_new.paused_until is not null then
        insert into admission_policies (endpoint_id, queue, policy, paused_until, pause_reason)
        values (v_endpoint.id, v_queue, v_new.policy, v_new.paused_until, v_new.pause_reason);
        insert into admission_locks (endpoint_id, queue) values (v_endpoint.id, v_queue) on conflict do nothing;
    end if;
    perform write_audit(p_request, v_queue, jsonb_strip_nulls(to_jsonb(v_old) - 'endpoint_id' - 'queue'),
                                            jsonb_strip_nulls(to_jsonb(v_new) - 'endpoint_id' - 'queue'));

    v_endpoint := refresh_endpoint(v_endpoint.id);
    if has_room(v_endpoint, v_queue) then
        perform notify_if_reopened(v_endpoint, v_queue);
    else
        insert into deferred_queues (endpoint_id, queue) values (v_endpoint.id, v_queue);
    end if;
    return jsonb_build_object('admission', read_budget(v_endpoint.id, v_queue));
end $$;


-- For maintenance. Claims from a queue are faster once it has no row in admission_policies.
create or replace function switchboard_private.delete_ended_pauses(p_endpoint_id uuid) returns void
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    delete from admission_policies p
    where p.endpoint_id = p_endpoint_id and p.policy is null and p.paused_until <= v_now
      and exists (select from endpoints e where e.id = p.endpoint_id for no key update skip locked);
    if found then
        perform refresh_endpoint(p_endpoint_id);
    end if;
end $$;


-- For maintenance. The history must not depend on the current limit, which may have changed since.
create or replace function switchboard_private.mark_used_up_windows() returns void
language sql
as $$
    update admission_windows set used_up = true
    where ctid = any (array(
        select newest.ctid from admission_policies p, lateral (
            select w.ctid, w.used, w.used_up from admission_windows w
            where w.endpoint_id = p.endpoint_id and w.queue = p.queue order by w.window_start desc limit 1) newest
        where newest.used = (p.policy->>'max_claims_per_window')::integer and not newest.used_up))
$$;
