# Two sessions create the same key or receive the same delivery. Each gets a todo, and only one todo is live.

setup {
    do $$ begin
        perform set_clock('2030-01-01 12:00Z');
        perform create_endpoint('agent', array['inbox', 'other']);
        create table public.webhook as
        select split_part(answer->>'path', '/', 4) as token, jsonb_build_object('x-delivery-id', '1') as headers
        from run('create_webhook',
                 jsonb_build_object('endpoint', 'agent', 'queue', 'inbox', 'source_type', 'generic')) answer;
    end $$;
}
teardown {
    update switchboard_private.endpoints set slug = id;
    delete from switchboard_private.todos;
    drop table webhook;
}

session a
step a_begins     { begin; }
step a_creates    { select title, created from create_todo('agent', 'inbox', 'From a', p_idempotency_key => 'k'); }
step a_completes  { select c.state from claim_next('agent', 'a') t, complete('agent', t.id, 'a') c; }
step a_receives   { select receive_delivery(token, 'body', headers)->'created' as created from webhook; }
step a_commits    { commit; }
step a_rolls_back { rollback; }

session b
step b_creates    { select title, created from create_todo('agent', 'inbox', 'From b', p_idempotency_key => 'k'); }
step b_receives   { select receive_delivery(token, 'body', headers)->'created' as created from webhook; }
teardown          { select array_agg(state order by state) as todos, (select count(*) from events) events from todos; }

permutation a_begins a_creates b_creates a_commits
permutation a_begins a_creates b_creates a_rolls_back
# The todo that b waits for has ended when b gets to see it, so b creates a new one.
permutation a_begins a_creates b_creates a_completes a_commits
# b does not wait for a worker that is changing the live todo.
permutation a_creates a_begins a_completes b_creates a_commits
permutation a_begins a_receives b_receives a_commits
