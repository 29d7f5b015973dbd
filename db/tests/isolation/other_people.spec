# Whatever Ada leaves open, maintenance does not wait for her, and still does its work for Bob.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('ada'), create_endpoint('bob', array['inbox'], 'bob');
        perform add_notify_hook(slug), add_todos('1 2 3 4', 'inbox', slug),
                set_admission_policy(slug, 'inbox', jsonb_build_object(
                    'max_claims_per_window', 5, 'window', jsonb_build_object('period', 'day'))),
                claim_next(slug, 'crashed', null, 60), claim_next(slug, 'w', null, 3600)
        from unnest(array['ada', 'bob']) slug;
        perform aggregate_statistics(), advance_clock('10 minutes');
    end $$;
}

session ada
step claim { begin; select title from claim_next('ada', 'w'); }
step lower { select status from set_admission_policy('ada', 'inbox', jsonb_build_object(
                 'max_claims_per_window', 3, 'window', jsonb_build_object('period', 'day'))); }
teardown   { rollback; }

session maintenance
step jobs  { select reap_expired(), requeue_due_retries(), reopen_admission(), sweep_stalled(), retire_endpoints(),
                    aggregate_statistics() >= 0 as aggregated, prune(), refresh_scan_hints(); }

session bob
step complete { select c.state from todos t, complete('bob', t.id, 'w') c where t.endpoint = 'bob' and t.owner = 'w'; }

permutation claim lower jobs complete
