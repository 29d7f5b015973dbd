# Todo a is pending, and b is merged into it while a worker claims. The claim has b's payload, or b is a new todo.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent');
        perform create_todo('agent', 'inbox', 'a', p_concurrency_key => 'k', p_debounce_seconds => 0);
        perform advance_clock('1 second');
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session producer
step producer_begins  { begin; }
step create_b {
    select created, status from create_todo('agent', 'inbox', 'b', p_concurrency_key => 'k', p_debounce_seconds => 0);
}
step producer_commits { commit; }
step producer_undoes  { rollback; }

session second_producer
step create_c {
    select created, status from create_todo('agent', 'inbox', 'c', p_concurrency_key => 'k', p_debounce_seconds => 0);
}

session worker
step worker_begins    { begin; }
step claim { select title, jsonb_path_query_array(merged, '$.title') as merged from claim_next('agent', 'w'); }
step worker_commits   { commit; }
step worker_undoes    { rollback; }
teardown { select title, jsonb_path_query_array(merged, '$.title') as merged, status from todos order by id; }

# The claim skips the todo until the merge has ended.
permutation producer_begins create_b claim producer_commits claim
permutation producer_begins create_b claim producer_undoes claim

# What arrives during a claim becomes one follow-up, without waiting for the worker.
permutation worker_begins claim create_b worker_commits create_c
permutation worker_begins claim create_b worker_undoes create_c

# Two merges take turns.
permutation producer_begins create_b create_c producer_commits claim
