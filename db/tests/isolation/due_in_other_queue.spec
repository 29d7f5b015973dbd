# An open claim from one queue does not lock the expired lease that fills another queue's budget.

setup {
    do $$ begin
        perform create_endpoint('agent', array['a', 'b']), add_todos('a1', 'a'), add_todos('b1 b2', 'b');
        perform set_admission_policy('agent', q, jsonb_build_object('max_in_flight', 1))
        from unnest(array['a', 'b']) q;
        perform claim_next('agent', 'crashed', array['b'], 1);
        perform advance_clock('1 minute');
    end $$;
}

session idle
step claim_any { begin; select title from claim_next('agent', 'idle'); }
step commit    { commit; }

session other
step claim_b   { select title, attempt from claim_next('agent', 'other', array['b']); }

permutation claim_any claim_b commit
