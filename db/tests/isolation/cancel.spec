# Todo a is claimed, and b waits for its key. A person cancels while the worker ends its attempt.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent');
        perform create_todo('agent', 'inbox', title, p_concurrency_key => 'k') from unnest(array['a', 'b']) title;
        perform create_todo('agent', 'inbox', 'no key', p_priority => 'high');
        perform claim_next('agent', 'w', p_limit => 2);
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session person
setup                { begin; }
step cancel_a        { select status, cancel_requested from cancel('agent', id_of('a')); }
step cancel_key      { select cancel_by_key('agent', 'k'); }
step cancel_no_key   { select status, cancel_requested from cancel('agent', id_of('no key')); }
step person_commits  { commit; }

session worker
setup                { begin; }
step complete_a      { select status from complete('agent', id_of('a'), 'w'); }
step fail_a          { select status from fail('agent', id_of('a'), 'w'); }
step complete_no_key { select status from complete('agent', id_of('no key'), 'w'); }
step fail_no_key     { select status from fail('agent', id_of('no key'), 'w'); }
step claim           { select title from claim_next('agent', 'w'); }
step worker_commits  { commit; }
teardown             { select title, status from todos order by title; }

# A completion counts in either order. A cancel that comes second gets a conflict.
permutation cancel_a complete_a person_commits worker_commits
permutation complete_a cancel_a worker_commits person_commits
permutation cancel_no_key complete_no_key person_commits worker_commits
permutation complete_no_key cancel_no_key worker_commits person_commits

# After a failure, the todo is canceled in either order.
permutation cancel_a fail_a person_commits worker_commits
permutation fail_a cancel_a worker_commits person_commits
permutation cancel_no_key fail_no_key person_commits worker_commits

# Canceling by key also reaches b, even if the worker has just claimed it.
permutation cancel_key complete_a person_commits claim worker_commits
permutation complete_a claim cancel_key worker_commits person_commits
