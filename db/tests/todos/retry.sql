-- Backoff and explicit retries (SPEC-0003, "Bounded Retries").
call set_up();

select create_todo('agent', 'inbox', 'a', '{}', 'k', p_max_attempts => 8);
prepare fail_next as select f.attempt, f.next_retry_at - clock(), f.lease_expires_at
    from claim_next('agent', 'w') c, fail('agent', c.id, 'w', to_jsonb(c.attempt)) f;
select line
from unnest('{30 s, 1 min, 2 min, 4 min, 8 min, 15 min, 15 min}'::interval[]) with ordinality steps (backoff, attempt),
unnest(array[
    expect('backoff ' || attempt, 'execute fail_next', format('%s, %s, null', attempt, backoff)),
    advance_clock(backoff - '1 second')::text,
    expect('no claim during backoff ' || attempt, 'execute fail_next', ''),
    advance_clock('1 second')::text]) line;
select expect('the last attempt has no retry', 'execute fail_next', '8, null, null');

select create_todo('agent', 'inbox', 'b', '{}', 'k', p_max_attempts => 1);
select expect('a live todo with the same key prevents a retry', $$ select retry('agent', id_of('a')) $$, 'conflict');
select is(retry_failed('agent', 'inbox'), 0, 'retry_failed skips such a todo');
execute fail_next;
select expect('retry gives all attempts back',
    $$ select state, attempt, owner, finished_at from retry('agent', id_of('a')) $$, 'pending, 0, null, null');
select expect('the backoff starts again', 'execute fail_next', '1, 00:00:30, null');
select expect('the history keeps its results', $$ select result from todo_history('agent', id_of('a')) $$,
    '1; 2; 3; 4; 5; 6; 7; 8; 1');

select create_todo('other', 'inbox', 'foreign', p_available_at => clock() + '30 seconds'), advance_clock('29 seconds');
select is(requeue_due_retries(), 0, 'nothing is due yet');
select advance_clock('1 second');
select is(requeue_due_retries(), 2, 'due todos of all endpoints become pending');
select expect('the retry is cleared', $$ select state, owner, next_retry_at from get_todo('agent', id_of('a')) $$,
    'pending, null, null');

select add_todos('c d retrying'), add_todos('e', 'reviews');
select fail(slug, id, 'w', p_retry => title = 'retrying')
from unnest('{agent,other}'::text[]) slug, claim_next(slug, 'w', p_limit => 9);
select is(retry_failed('agent', 'inbox'), 3, 'retry_failed counts what it retried');
select expect('it retries the dead letters of one queue, the newest for each key',
    $$ select title from todos where state = 'pending' order by 1 $$, 'b; c; d');
