# Two servers do the same work at once, three hours late. Everything happens once.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent', array['inbox', 'other']);
        perform run('create_notify_hook', jsonb_build_object('endpoint', 'agent', 'url', 'https://example.com'), 'key');
        perform create_todo('agent', 'inbox', 'Stalled'), create_todo('agent', 'other', 'Expired', p_max_attempts => 1);
        perform claim_next('agent', 'worker', array['other']);
        perform advance_clock('3 hours');
    end $$;
}

session a
step a_maintains { begin; select reap_expired(), sweep_stalled(), aggregate_statistics() > 0 as aggregated; }
step a_takes     { begin; select body->>'reason' as reason, try from take_hook_calls(1); }
step a_rings     { begin; select title from ring('agent'); }
step a_commits   { commit; }

session b
step b_maintains { select reap_expired(), sweep_stalled(), aggregate_statistics() > 0 as aggregated; }
step b_takes     { select body->>'reason' as reason, try from take_hook_calls(); }
step b_rings     { select title from ring('agent'); }
step b_prunes    { select prune(), refresh_scan_hints(); }
step totals      { select counter, sum(total) from totals group by 1 order by 1; }

permutation
    a_maintains b_maintains b_prunes a_commits b_maintains totals
    a_takes b_takes a_commits b_takes
    a_rings b_rings a_commits
