-- Maintenance. pg_cron runs each job every 30 seconds in its own transaction, and the server runs any that is late.
--
-- A job can be called at any time and from anywhere. It returns 0 if it is already running, skips locked rows, and
-- limits its work by time or by batch size. A job with work left counts as late, so the server soon continues it.

insert into maintenance_jobs (name)
select unnest(array['reap_expired', 'requeue_due_retries', 'sweep_stalled', 'reopen_admission', 'retire_endpoints',
                    'aggregate_statistics', 'prune', 'refresh_scan_hints', 'run_schedules'])
except select name from maintenance_jobs;


create or replace function switchboard.reap_expired() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('reap_expired') $$;

comment on function switchboard.reap_expired is
'Maintenance: makes todos with an expired lease pending, or dead letters on their last attempt. Returns how many.
SPEC-0003.';


create or replace function switchboard.requeue_due_retries() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('requeue_due_retries') $$;

comment on function switchboard.requeue_due_retries is
'Maintenance: makes retrying and scheduled todos pending when their time has come. Returns how many. SPEC-0003.';


create or replace function switchboard.reopen_admission() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('reopen_admission') $$;

comment on function switchboard.reopen_admission is
'Maintenance: sends one notification for each queue whose budget has room again. Returns how many. SPEC-0030.';


create or replace function switchboard.retire_endpoints() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('retire_endpoints') $$;

comment on function switchboard.retire_endpoints is
'Maintenance: turns the live todos of revoked and expired endpoints into dead letters. Returns how many.';


create or replace function switchboard.prune() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('prune') + prune_sessions() + prune_audit_log() $$;

comment on function switchboard.prune is
'Maintenance: deletes ended todos, events and audit entries beyond their endpoint''s retention, budget windows and
statistics after 35 days, calls of notify hooks after 7 days, expired MCP tasks, unused concurrency keys, and ended
sessions of the board. Audit entries about people and their tokens are deleted after a year. Returns how many.';


create or replace function switchboard.refresh_scan_hints() returns integer
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select run_job('refresh_scan_hints') $$;

comment on function switchboard.refresh_scan_hints is
'Maintenance: recomputes where claims start reading each queue, so that they find todos that a long transaction
committed late. Returns the number of endpoints.';


-- The names of the jobs that have not run in the last 30 seconds or that have work left.
create or replace function switchboard_server.due_jobs() returns setof text
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select j.name from maintenance_jobs j
    where j.last_run_at is null or j.has_more or j.last_endpoint_id is not null
       or abs(extract(epoch from switchboard_private.now() - j.last_run_at)) > 30  -- the clock may have been put back
    order by j.name
$$;


-- Locks a job until the transaction ends. Returns false if it is already running.
create or replace function switchboard_private.start_job(p_job text) returns boolean
language plpgsql
as $$
begin
    update maintenance_jobs set last_run_at = switchboard_private.now()
    where name = (select j.name from maintenance_jobs j where j.name = p_job for update skip locked);
    return found;
end $$;


-- Runs a job for one endpoint after another, in batches. When time is up, the next run continues with the next
-- endpoint, so that a large one cannot hold up the others. Another pass follows if an endpoint was left unfinished.
create or replace function switchboard_private.run_job(p_job text) returns integer
language plpgsql
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan
as $$
declare
    v_batch    constant integer := 1000;
    v_now      timestamptz      := switchboard_private.now();
    v_total    integer          := 0;
    v_count    integer;
    v_endpoint endpoints;
    v_job      maintenance_jobs;
begin
    if not start_job(p_job) then
        return 0;
    end if;
    select * into v_job from maintenance_jobs j where j.name = p_job;
    if v_job.last_endpoint_id is null then  -- a new pass begins
        update maintenance_jobs j set has_more = false where j.name = p_job;
    end if;
    for v_endpoint in
        select * from endpoints e
        where (v_job.last_endpoint_id is null or e.id > v_job.last_endpoint_id)
          and case p_job when 'prune' then true
                         when 'retire_endpoints' then e.active_until <= v_now
                         else e.active_until > v_now end
        order by e.id
    loop
        loop
            v_count := run_batch(p_job, v_endpoint, v_batch);
            v_total := v_total + v_count;
            if switchboard_private.now() > v_now + interval '0.4 seconds' then
                update maintenance_jobs j
                set last_endpoint_id = v_endpoint.id, has_more = j.has_more or v_count >= v_batch where j.name = p_job;
                return v_total;
            end if;
            exit when v_count < v_batch;
        end loop;
    end loop;
    update maintenance_jobs j set last_endpoint_id = null where j.name = p_job;
    if v_total = 0 and v_job.has_more and v_job.last_endpoint_id is not null then
        return run_job(p_job);  -- start the next pass now, so that a caller does not take 0 for "finished"
    end if;
    return v_total;
end $$;


-- A lock timeout undoes only this batch. The next run repeats it.
create or replace function switchboard_private.run_batch(p_job text, p_endpoint endpoints, p_limit integer)
returns integer
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
begin
    return case p_job
        when 'reap_expired'        then requeue_todos(p_endpoint,
            lock_due_todos(p_endpoint.id, all_queues(p_endpoint.id), '{claimed}', p_limit))
        when 'requeue_due_retries' then requeue_todos(p_endpoint,
            lock_due_todos(p_endpoint.id, all_queues(p_endpoint.id), '{retrying,scheduled}', p_limit))
        when 'reopen_admission'    then reopen_queues(p_endpoint)
        when 'retire_endpoints'    then end_live_todos(p_endpoint, p_limit)
        when 'prune'               then prune_endpoint(p_endpoint, 10 * p_limit)
        when 'refresh_scan_hints'  then reset_hints(p_endpoint)
        when 'run_schedules'       then run_due_schedules(p_endpoint)
    end;
exception when lock_not_available then
    return 0;
end $$;
