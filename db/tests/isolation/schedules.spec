# A schedule is due. The first call creates the only todo, and the job never waits.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent');
        perform set_schedule('agent', 'hourly', '@hourly', 'inbox', 'Check');
        perform advance_clock('1 hour');
    end $$;
    create function run_now() returns text language sql as $$
        select outcome_of($q$
            select run('run_schedule', jsonb_build_object('endpoint', 'agent', 'name', 'hourly'))->'todo'->>'title' $q$)
    $$;
}

session a
step a_job      { begin; select run_schedules(); }
step a_runs     { begin; select run_now(); }
step a_commits  { commit; }
step a_aborts   { rollback; }

session b
step b_job      { select run_schedules(); }
step b_runs     { select run_now(); }
step b_replaces { select set_schedule('agent', 'hourly', '@hourly', 'inbox', 'Check') > clock() as is_later; }
step cancels    { select count(cancel('agent', id)) from list_todos('agent', p_state => 'pending'); }
step counts     { select count(*) as todos, (select skips from schedules) from todos; }
step next_hour  { do $$ begin perform advance_clock('1 hour'); end $$; }

permutation
    a_job b_job a_commits cancels b_job counts
    next_hour a_job b_job a_aborts b_job counts cancels
    next_hour a_job b_runs a_commits counts cancels
    next_hour a_runs b_job a_commits b_job counts cancels
    next_hour a_job b_replaces a_commits cancels b_job counts
