-- Heartbeat, complete, fail and release. py/tests/test_transitions.py tries each of them in every status.
call set_up();

select add_todos('a b c d e');
select lease_token as token from claim_next('agent', 'w') \gset
select expect(action || ' refuses a wrong token',
    format($$ select %s('agent', id_of('a'), 'w', p_lease_token => 'wrong') $$, action), 'conflict'),
       expect(action || ' refuses a missing owner',
    format($$ select %s('agent', id_of('a'), null) $$, action),
    case action when 'heartbeat' then 'invalid_argument: owner' else 'conflict' end)
from unnest('{heartbeat,complete,fail,release}'::text[]) action;
select expect(action || ' limits the result',
    format($$ select %s('agent', id_of('a'), 'w', to_jsonb(repeat('x', 262144))) $$, action), 'too_large: result')
from unnest('{complete,fail}'::text[]) action;

select advance_clock('4 minutes');
select expect('a heartbeat renews the lease from now', $$ select lease_expires_at - clock(), attempt, progress
    from heartbeat('agent', id_of('a'), 'w', 600, p_progress => 'half') $$, '00:10:00, 1, half');
select expect('a heartbeat without arguments keeps a longer lease, and the progress',
    $$ select lease_expires_at - clock(), progress from heartbeat('agent', id_of('a'), 'w') $$, '00:10:00, half');

select fail('agent', id_of('a'), 'w', '"timeout"', :'token') as failed \gset
select advance_clock('30 seconds');
select lease_token as second_token from claim('agent', id_of('a'), 'w') \gset
select is(fail('agent', id_of('a'), 'w', '"again"', :'token')::text, :'failed', 'fail repeats its first answer');
select is((get_todo('agent', id_of('a'))).state, 'claimed', 'the repeated fail does not end the next attempt');
select complete('agent', id_of('a'), 'w', '"fixed"', :'second_token') as done \gset
select advance_clock('1 second');
select is(complete('agent', id_of('a'), 'w', '2', :'second_token')::text, :'done', 'complete repeats its first answer');
select expect('the token of an earlier attempt is not a repeat',
    format($$ select complete('agent', id_of('a'), 'w', null, %L) $$, :'token'), 'conflict');
select expect(action || ' by another owner is not a repeat',
    format($$ select %s('agent', id_of('a'), 'somebody', null, %L) $$, action, token), 'conflict')
from (values ('fail', :'token'), ('complete', :'second_token')) cases (action, token);
select expect('the history has every attempt',
    $$ select number, outcome, ended_at - claimed_at, progress, result from todo_history('agent', id_of('a')) $$,
    '1, failed, 00:04:00, half, timeout; 2, done, 00:00:00, null, fixed');
select expect('so has the view', 'select endpoint, owner, outcome from attempts order by number',
    'agent, w, failed; agent, w, done');

-- Several todos in one call
prepare next as select title from complete_and_claim_next('agent', id_of($1), 'w', '1');
select expect('the first call has nothing to complete', 'execute next(null)', 'b');
select expect('a conflict claims nothing', $$ execute next('e') $$, 'conflict');
select expect('the next todo is returned', $$ execute next('b') $$, 'c');
select lease_token as token from claim_next('agent', 'w') \gset
select claim_next('agent', 'somebody');
select expect('a batch has an outcome for each id, also when it is repeated', format($$
    select outcome from complete_batch('agent', 'w', array[id_of('e'), id_of('d'), gen_random_uuid(), id_of('c')],
                                       array[null, %L, null, 'wrong'], '{2,3,4,5}') $$, :'token'),
    'conflict; done; not_found; conflict') from generate_series(1, 2);
select expect('a batch needs as many tokens as ids',
    $$ select complete_batch('agent', 'w', array[id_of('c'), id_of('d')], '{x}') $$, 'invalid_argument: lease_tokens');
select expect('there may be no next todo', $$ execute next('c') $$, '');
select expect('each result is stored with its todo',
    $$ select title, result from todos where state = 'done' order by title $$, 'a, fixed; b, 1; c, 1; d, 3');

-- Release
select add_todos('f g');
select claim_next('agent', 'w');
select expect('release gives the attempt back', $$ select state, attempt, owner, lease_expires_at
    from release('agent', id_of('f'), 'w', p_reason => 'busy') $$, 'pending, 0, null, null');
select expect('the reason is kept', $$ select outcome, result->'reason' from todo_history('agent', id_of('f')) $$,
    'released, busy');
select expect('a released todo is next', $$ select title from claim_next('agent', 'w') $$, 'f');
select expect('release with a time gives the attempt back, too', $$ select attempt, owner, available_at - clock()
    from release('agent', id_of('f'), 'w', null, clock() + '1 hour') $$, '0, null, 01:00:00');

select create_todo('agent', 'reviews', 'h', p_max_attempts => 2);
prepare give_back as select r.state, r.attempt from claim('agent', id_of('h'), 'w') c, release('agent', c.id, 'w') r;
select expect('release ' || n || ' is free', 'execute give_back', 'pending, 0') from generate_series(1, 20) n;
select expect('release 21 spends an attempt', 'execute give_back', 'pending, 1');
select expect('releasing ends in a dead letter', 'execute give_back', 'failed, 2');
select retry('agent', id_of('h'));
select expect('retry makes releases free again', 'execute give_back', 'pending, 0');
