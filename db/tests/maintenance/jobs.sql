-- When jobs are late, and that they can run any number of times.
call set_up();
select '{reap_expired,requeue_due_retries,sweep_stalled,reopen_admission,retire_endpoints,
         aggregate_statistics,prune,run_schedules}' as jobs \gset

select set_eq('select due_jobs()', :'jobs'::text[] || '{refresh_scan_hints}', 'a job that has never run is late');
select lives_ok(format('select %I()', job), job || ' runs without work') from due_jobs() job;
select advance_clock('29 seconds');
select is_empty('select due_jobs()', 'no job is late within 30 seconds');
select advance_clock('2 seconds'), prune();
select expect('each job has its own time', $$ select count(*), bool_or(j = 'prune') from due_jobs() j $$, '8, false');

select add_notify_hook(), add_todos('a b');
select claim_next('agent', 'w', p_limit => 2);
select fail('agent', id_of('b'), 'w'), add_todos('c', 'reviews'), create_endpoint('paused');
select pause_queue('paused', 'inbox', clock() + '1 hour'), add_todos('deferred', 'inbox', 'paused');
select add_todos('d', 'inbox', 'other'), update_endpoint('other', p_expires_at => clock() + '1 hour');
select set_schedule('agent', 'nightly', '@daily', 'reviews', 'nightly'), advance_clock('31 days');
select expect(job || ' catches up in one run', format('select %1$I() > 0, %1$I()', job), 'true, 0')
from unnest(:'jobs'::text[]) job;

select advance_hints(), refresh_scan_hints();
select expect('scan hints hide nothing', $$ select count(*) from claim_next('agent', 'w', p_limit => 9) $$, '4');
select advance_clock('1 minute'), advance_hints(), refresh_scan_hints(), release('agent', id_of('a'), 'w');
select expect('not even a todo that comes back', $$ select title from claim_next('agent', 'w') $$, 'a');
select prune(), advance_clock('-1 hour'), add_todos('e');
select ok('prune' in (select due_jobs()), 'jobs go on after the clock was put back');
select refresh_scan_hints();
select expect('and so do claims', $$ select title from claim_next('agent', 'w') $$, 'e');
