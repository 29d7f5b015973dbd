# A worker stays in its transaction after a claim from a queue with a budget.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent', array['inbox', 'other']);
        perform create_todo('agent', 'inbox', 'Work') from generate_series(1, 3);
        perform advance_clock('1 second');
        perform create_todo('agent', 'other', 'Work');
        perform set_admission_policy('agent', 'inbox', jsonb_build_object(
            'max_in_flight', 1, 'max_claims_per_window', 5, 'window', jsonb_build_object('period', 'day')));
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session idle
step begin        { begin; }
step old_snapshot { begin isolation level repeatable read; select count(*) from todos; }
step idle_claims  { select queue from claim_next('agent', 'idle', array['inbox']); }
step complete     { select c.state from todos t, complete('agent', t.id, 'idle') c where t.owner = 'idle'; }
step commit       { commit; }
step pause_commit { select status from pause_queue('agent', 'inbox'); commit; }
step rollback     { rollback; }

session worker
step claim_any    { select queue from claim_next('agent', 'worker'); }
step claim_inbox  { select queue from claim_next('agent', 'worker', array['inbox']); }
step status       { select status, in_flight, used from admission_status('agent', 'inbox'); }

session owner
step set_zero     { select status from set_admission_policy('agent', 'inbox', jsonb_build_object('max_in_flight', 0)); }
step raise        { select status from set_admission_policy('agent', 'inbox', jsonb_build_object('max_in_flight', 5)); }
step pause        { select status from pause_queue('agent', 'inbox'); }
step resume       { select status from resume_queue('agent', 'inbox'); }
step clear        { select status from clear_admission_policy('agent', 'inbox'); }

# Only a claim from the same queue waits, and it gives up before the transaction ends.
permutation begin idle_claims claim_any claim_inbox(*) status set_zero clear pause resume claim_inbox commit
# The waiting claim sees the charge after a commit. After a rollback, nothing was charged.
permutation begin idle_claims claim_inbox(*, commit) commit status
permutation begin idle_claims rollback claim_inbox status
# It also sees the settings that were changed while it waited.
permutation raise begin idle_claims claim_inbox(*, pause_commit) pause_commit status
# The last slot is freed while another worker finds the queue full. Its next claim gets the slot.
permutation idle_claims begin complete claim_inbox commit claim_inbox
# A snapshot from before a change of the budget cannot claim.
permutation old_snapshot set_zero idle_claims rollback
