# A producer's open transaction has locked four keys. Claims, heartbeats, maintenance and other keys do not wait.
# The todos that need one of these keys go on after the commit.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent');
        perform create_todo('agent', 'inbox', 'expired', p_concurrency_key => 'k1');
        perform claim_next('agent', 'w', null, 30);
        perform create_todo('agent', 'inbox', 'awaited');
        perform claim_next('agent', 'w');
        perform create_todo('agent', 'inbox', 'dependent', p_concurrency_key => 'k2',
                            p_after => array[id_of('awaited')]);
        perform create_todo('agent', 'inbox', 'due', p_concurrency_key => 'k3', p_available_at => '2030-01-01 12:01Z');
        perform create_todo('agent', 'inbox', 'pending', p_concurrency_key => 'k4'), advance_clock('2 minutes');
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session producer
setup { begin; }
step lock_keys {
    select count(create_todo('agent', 'inbox', 'later', p_concurrency_key => key, p_available_at => '2030-01-02Z'))
    from unnest(array['k1', 'k2', 'k3', 'k4']) key;
}
step commit           { commit; }

session worker
step claim            { select title from claim_next('agent', 'w', p_limit => 10) order by 1; }
step heartbeat        { select status from heartbeat('agent', id_of('pending'), 'w'); }
step maintain         { select reap_expired(), requeue_due_retries(), prune(); }
step complete_awaited { select status from complete('agent', id_of('awaited'), 'w'); }
step create_other     { select status from create_todo('agent', 'inbox', 'other', p_concurrency_key => 'k5'); }
step complete_other   { select status from complete('agent', id_of('other'), 'w'); }
step show             { select title, status from todos where title <> 'later' order by 1; }

permutation lock_keys complete_awaited create_other claim heartbeat complete_other maintain show commit claim
permutation lock_keys complete_awaited maintain commit maintain show
