# Two requests for one MCP task at once. Each permutation has its own endpoint, with one task and two todos.

setup {
    create table tests.waiting as
    select slug, credential, open_task(credential, jsonb_build_object('wait_seconds', 60))->>'id' as id
    from concat('agent-', txid_current()) slug, create_endpoint(slug) credential;
    create function tests.task(p_method text, out status text, out title text) language sql as $$
        select task->>'status', task->'response'->'todo'->>'title' from waiting, call_task(credential, p_method, id) task
    $$;
    do $$ begin perform add_todos('first second', 'inbox', slug) from waiting; end $$;
}
teardown { drop table tests.waiting; drop function tests.task; }

session a
setup          { begin; }
step a_polls   { select * from task('tasks/get'); }
step a_cancels { select * from task('tasks/cancel'); }
step a_renews  { select state from waiting, heartbeat(slug, id_of('first'), slug, 600); }
step a_commits { commit; }

session b
step b_polls   { select * from task('tasks/get'); }
step b_cancels { select * from task('tasks/cancel'); }
step claimed   { select title from waiting, list_todos(slug, p_state => 'claimed'); }

# Both polls get the same todo.
permutation a_polls b_polls a_commits claimed
# In either order, a poll and a cancellation leave nothing claimed.
permutation a_polls b_cancels a_commits claimed
permutation a_cancels b_polls a_commits claimed
# A heartbeat keeps the todo.
permutation b_polls a_renews b_cancels a_commits claimed
