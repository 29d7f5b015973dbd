# A long transaction delays nobody else, and what it leaves behind is found. This spec starts on the real clock.

setup {
    do $$ begin
        perform create_endpoint('agent');
        perform create_todo('agent', 'inbox', 'Todo ' || n) from generate_series(1, 2) n;
    end $$;
}
teardown { update switchboard_private.endpoints set slug = id; delete from switchboard_private.todos; }

session slow
setup             { begin; }
step slow_claims  { select title, lease_expires_at - interval '1 hour' >= statement_timestamp() as full_lease
                    from claim_next('agent', 'slow', null, 3600); }
step slow_creates { select created from create_todo('agent', 'inbox', 'Late'); }
step commit       { commit; }
step rollback     { rollback; }

session other
step claim        { select title, attempt from claim_next('agent', 'other', null, 3600, 2); }
step move_on      { do $$ begin perform advance_clock('1 minute'), create_todo('agent', 'inbox', 'Newer'),
                    advance_hints(); end $$; }
step refresh      { do $$ begin perform refresh_scan_hints(); end $$; }
step revoke       { select revoke_endpoint('agent')->>'slug' as revoked; }
step retire       { select retire_endpoints(); }
step states       { select title, status from todos order by title; }

# A lease starts at the claim, not with the transaction. Others skip the todo, and get it after a rollback.
permutation slow_claims claim move_on refresh rollback claim
# A todo that is committed below the scan hint is claimed first once maintenance has run.
permutation slow_creates claim move_on refresh commit refresh claim
# A todo that is created or claimed during a revocation does not stay live.
permutation slow_claims slow_creates revoke commit retire states
