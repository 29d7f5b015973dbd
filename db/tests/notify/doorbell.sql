-- Which todos ring the doorbell, and how often.
call set_up();
prepare ring as select title from ring('agent');

select add_todos('a'), add_todos('paused', 'reviews'), pause_queue('agent', 'reviews'),
       add_todos('foreign', 'inbox', 'other'), create_todo('agent', 'inbox', 'for Ada', p_assignee => 'ada'),
       create_todo('agent', 'inbox', 'later', p_available_at => '2031-01-01Z'), receive_delivery(token, '{}', '{}')
from add_webhook('open');
select expect('only trusted todos that the agent can claim ring', 'execute ring', 'a');
select expect('the ring is recorded', 'select title from todos where last_rung_at = clock()', 'a');
select line from unnest('{5 min, 20 min, 1 hour, 6 hours}'::interval[]) delay, unnest(array[
    advance_clock(delay - '1 second')::text, expect('no ring before ' || delay, 'execute ring', ''),
    advance_clock('1 second')::text, expect('a ring after ' || delay, 'execute ring', 'a')]) line;
select advance_clock('7 days');
select expect('then it stops', 'execute ring', '');

select claim('agent', id_of('a'), 'w'), release('agent', id_of('a'), 'w'), resume_queue('agent', 'reviews');
select expect('a todo that comes back rings again', $$ select title from ring('agent') $$, 'a');
select expect('a deferred todo has kept its rings', 'execute ring', 'paused');

select pause_queue('agent', 'reviews');
execute ring;
select advance_clock('1 second'), resume_queue('agent', 'reviews');
select expect('a queue that reopens rings again', 'execute ring', 'paused');
select set_admission_policy('agent', 'reviews', '{"max_in_flight": 1}'), add_todos('second', 'reviews');
select expect('no more todos ring than the budget allows', 'execute ring', '');
select claim('agent', id_of('paused'), 'w'), complete('agent', id_of('paused'), 'w');
select expect('the next one rings when there is room', 'execute ring', 'second');
select add_notify_hook('other'), ring('other');
select is(sweep_stalled(), 1, 'a queue is nudged');
select is_empty($$ select ring('other') $$, 'the nudge does not ring');

prepare stream (text) as select title from take_doorbell('agent', repeat($1, 32)::uuid, array[pg_backend_pid()]);
execute stream('a');
execute stream('b');
select add_todos('1 2 3');
select expect('the first stream gets a ring', $$ execute stream('a') $$, '1');
select expect('then it is the turn of the second', $$ execute stream('a') $$, '');
select advance_clock('1 minute');
select expect('a stream that has stopped asking is skipped', $$ execute stream('a') $$, '2');
select expect('old todos do not ring in a burst', $$ execute stream('a') $$, '');
select add_todos('new');
select expect('a new todo does not wait for them', $$ execute stream('a') $$, 'new');
select advance_clock('3 seconds');
select expect('they ring a few seconds apart', $$ execute stream('a') $$, '3');
select add_todos('4 5');
select expect('a stream that asks again gets its turn', $$ execute stream('b') $$, '4');
select close_doorbell('agent', repeat('a', 32)::uuid);
select expect('nobody waits for a closed stream', $$ execute stream('b') $$, '5');
