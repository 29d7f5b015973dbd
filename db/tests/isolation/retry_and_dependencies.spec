# create_todo holds the key k while it waits for a todo. A retry that holds a todo must not keep waiting for that key.
# The dead letter b has the key and is blocked by a. Without a limit on the wait, the three calls deadlock.

setup {
    do $$ begin
        perform create_endpoint('agent'), add_todos('a');
        perform claim_next('agent', 'w');
        perform run('cancel', jsonb_build_object('id', id))
        from create_todo('agent', 'inbox', 'b', p_idempotency_key => 'k', p_after => array[id_of('a')]);
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

# lock_b stands for the first half of the retry. (*) keeps the output independent of how soon the retry gives up.
session operator
setup           { begin; }
step lock_b     { select title from switchboard_private.todos where title = 'b' for no key update; }
step retry_b    { select state from retry('agent', id_of('b')); }
teardown        { rollback; }

# On a slow machine, these two would otherwise look for a deadlock during the retry's short wait.
session worker
setup           { set deadlock_timeout = '1min'; }
step complete_a { select state from complete('agent', id_of('a'), 'w'); }

session producer
setup           { set deadlock_timeout = '1min'; }
step create_c {
    select created from create_todo('agent', 'inbox', 'c', p_idempotency_key => 'k', p_after => array[id_of('a')]);
}
step wait_for_c { }

permutation lock_b complete_a(retry_b) create_c(complete_a) retry_b(*) wait_for_c
