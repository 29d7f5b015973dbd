# An expired lease: its holder races another worker and maintenance. Exactly one of them wins.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent', array['inbox', 'other']);
        perform create_todo('agent', 'inbox', 'Work');
        perform claim_next('agent', 'holder', null, 60);
        perform advance_clock('61 seconds');
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session holder
setup               { begin; }
step complete       { select c.state from todos t, complete('agent', t.id, 'holder') c; }
step fail           { select c.state from todos t, fail('agent', t.id, 'holder') c; }
step release        { select c.state from todos t, release('agent', t.id, 'holder') c; }
step holder_commits { commit; }

session other
setup               { begin; }
step claim          { select title from claim_next('agent', 'other'); }
step reap           { select reap_expired(); }
step other_commits  { commit; }
teardown            { select state, owner, attempt from todos; }

# The holder is too late: conflict.
permutation claim complete other_commits holder_commits
permutation claim fail other_commits holder_commits
permutation reap release other_commits holder_commits
# The holder is first: nobody waits, and the todo stays done.
permutation complete reap claim holder_commits reap other_commits
