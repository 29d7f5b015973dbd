# Any login can take advisory locks, listen and change its settings. None of that disturbs maintenance or workers.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent', array['inbox', 'other']);
    end $$;
}

session tenant
step listen  { listen switchboard_control; }
step disturb { begin; set local role switchboard_worker; set local search_path = '';
               select count(pg_advisory_xact_lock(n)) from generate_series(0, 99) n; }
step lock    { lock table switchboard.todos; }
teardown     { rollback; }

session server
step work    { begin; select created from create_todo('agent', 'inbox', 'Work'); }
step claim   { select title from claim_next('agent', 'worker'); }
step jobs    { select reap_expired(), requeue_due_retries(), sweep_stalled(), reopen_admission(), retire_endpoints(),
                      aggregate_statistics() > 0 as aggregated, prune(), refresh_scan_hints(); }
# Switchboard takes no advisory locks, so there is no key that a tenant could guess.
step locks   { select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid(); commit; }

permutation listen disturb work claim jobs locks lock
