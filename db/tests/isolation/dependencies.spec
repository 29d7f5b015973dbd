# A todo is created after a and b while both are being completed. In any order, it ends up pending.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent'), add_todos('a b');
        perform claim_next('agent', 'w', p_limit => 2);
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session producer
setup           { begin; }
step create_c   { select blocked_on from create_todo('agent', 'inbox', 'c', p_after => array[id_of('a'), id_of('b')]); }
step commit_c   { commit; }

session first
setup           { begin; }
step complete_a { select state from complete('agent', id_of('a'), 'w'); }
step commit_a   { commit; }

session second
step complete_b { select outcome from complete_batch('agent', 'w', array[id_of('b')]); }
teardown        { select status from todos where title = 'c'; }

permutation create_c commit_c complete_a complete_b commit_a
permutation complete_b create_c complete_a commit_c commit_a
permutation complete_b complete_a create_c commit_a commit_c
permutation complete_a commit_a create_c complete_b commit_c
