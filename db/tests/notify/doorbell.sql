-- Which todos ring the doorbell, and how often.
call set_up();
prepare ring as select title from take_doorbells('agent');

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
select expect('a todo that comes back rings again', $$ select title from take_doorbells('agent', 1) $$, 'a');
select expect('a deferred todo has kept its rings', 'execute ring', 'paused');
