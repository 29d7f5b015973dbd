# Todo a has the key k. Todo b is created with that key while a ends. In any order, b ends up pending.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent');
        perform create_todo('agent', 'inbox', 'a', p_concurrency_key => 'k');
        perform claim_next('agent', 'w');
        perform advance_clock('1 second');
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session producer
step producer_begins    { begin; }
step producer_snapshot  { begin isolation level repeatable read; do $$ begin perform from todos; end $$; }
step create_b           { select status from create_todo('agent', 'inbox', 'b', p_concurrency_key => 'k'); }
step create_c_after_b   { select status from create_todo('agent', 'inbox', 'c', p_after => array[id_of('b')]); }
step producer_commits   { commit; }
step producer_undoes    { rollback; }

session worker
step worker_begins      { begin; }
step worker_snapshot    { begin isolation level repeatable read; do $$ begin perform from todos; end $$; }
step complete_a         { select status from complete('agent', id_of('a'), 'w'); }
step worker_commits     { commit; }
step worker_undoes      { rollback; }
teardown {
    select title, status, blocked_on, id in (select id from switchboard_private.violations) as is_broken
    from todos order by title;
}

# The second call waits for the first.
permutation producer_begins create_b complete_a producer_commits
permutation worker_begins complete_a create_b worker_commits

# A create that is rolled back leaves the key free. After a completion that is rolled back, a still has it.
permutation producer_begins create_b complete_a producer_undoes create_b
permutation worker_begins complete_a create_b worker_undoes

# At REPEATABLE READ, a call that cannot see the other one fails, and succeeds when it is repeated.
permutation worker_snapshot create_b complete_a worker_undoes complete_a
permutation producer_snapshot complete_a create_b producer_undoes create_b

# The key is passed on to b while another transaction has changed b.
permutation create_b producer_begins create_c_after_b complete_a producer_commits
