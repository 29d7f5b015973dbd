-- Schedules each maintenance job in pg_cron, if this database has the extension. `switchboard migrate` runs this last,
-- as its own login, because pg_cron needs a role that can log in. Without pg_cron, the server runs the jobs.
do $$
declare
    v_version integer[] := (
        select regexp_match(extversion, '^([0-9]+)[.]([0-9]+)')::integer[] from pg_extension where extname = 'pg_cron');
    v_schedule text := case when v_version >= array[1, 5] then '30 seconds' else '* * * * *' end;
begin
    if v_version is null then
        return;
    elsif not has_schema_privilege('cron', 'usage') then
        raise warning 'No jobs were scheduled in pg_cron. Grant this login USAGE on schema cron and migrate again.';
        return;
    end if;

    perform cron.schedule('switchboard ' || j.name, v_schedule, format('select switchboard.%I()', j.name))
    from switchboard_private.maintenance_jobs j;

    -- pg_cron never deletes its own log.
    perform cron.schedule('switchboard prune cron log', '17 * * * *', $job$
        delete from cron.job_run_details d using cron.job j
        where j.jobid = d.jobid and j.jobname like 'switchboard %' and d.start_time < now() - interval '1 day'
    $job$);
end $$;
