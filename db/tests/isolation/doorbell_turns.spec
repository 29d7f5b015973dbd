# Stream a asks before b, but is delayed and rings after b. The next turn is b's.

setup {
    do $$ begin
        perform create_endpoint('agent');
        perform create_todo('agent', 'inbox', 'Work') from generate_series(1, 4);
    end $$;
}

session a
step a_asks  { select count(*) as rings from take_doorbell('agent', md5('a')::uuid, array[pg_backend_pid()]); }

session b
step delay_a { begin; update switchboard_private.doorbell_streams set seen_at = seen_at; }
step b_asks  { select count(*) as rings from take_doorbell('agent', md5('b')::uuid, array[pg_backend_pid()]); }
step commit  { commit; }

permutation a_asks delay_a a_asks b_asks commit b_asks
