# Two batches each merge into one todo, and create another one after the todo that the other batch merges into.
# They take turns instead of deadlocking. An open heartbeat on x holds up the first batch after its merge.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z'), create_endpoint('agent'), add_todos('x');
        perform claim_next('agent', 'w');
        perform create_todo('agent', 'inbox', key, p_concurrency_key => key, p_debounce_seconds => 60)
        from unnest(array['a', 'b']) key;
    end $$;
    create function tests.batch(p_key text, p_after uuid[]) returns jsonb language sql
    return jsonb_build_array(
        jsonb_build_object('queue', 'inbox', 'title', p_key, 'concurrency_key', p_key, 'debounce_seconds', 60),
        jsonb_build_object('queue', 'inbox', 'title', 'later', 'after', p_after));
}

session worker
step heartbeat_x { begin; select status from heartbeat('agent', id_of('x'), 'w'); }
step commit      { commit; }

session first
step merge_a     { select created from create_todos('agent', batch('a', array[id_of('x'), id_of('b')])); }

session second
step merge_b     { select created from create_todos('agent', batch('b', array[id_of('a')])); }

permutation heartbeat_x merge_a merge_b(merge_a) commit
