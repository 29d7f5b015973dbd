-- Nudges for stalled queues (SPEC-0038).
call set_up();

-- Returns the calls that a sweep causes after the given time.
create function tests.sweep_after(p_delay interval) returns text language sql
as $$ select send_hook_calls(), advance_clock(p_delay), sweep_stalled(); select send_hook_calls() $$;

select add_notify_hook('agent', '{inbox}'), add_todos('review', 'reviews');
select receive_delivery(token, '{}', '{}') from add_webhook('open');
select api('ada', 'update_webhook', '{"quarantine": true}', webhook), receive_delivery(token, '{}', '{}')
from add_webhook('github');
select advance_clock('1 day');
select is(sweep_stalled(), 0, 'no nudge for an open webhook, for quarantine, or for a queue without a hook');

select add_todos('a b c d e');
select is(sweep_after('1 minute'), '', 'fresh work is not stalled');
create temp table before as table todos;
select is(sweep_after('9 minutes'), 'stalled a', 'a backlog gets one nudge, for its oldest trusted todo');
select is(sweep_after('0'), '', 'a second sweep does not repeat it');
select is(array[sweep_after(delay - '1 second'), sweep_after('1 second')], '{"",stalled a}', 'again after ' || delay)
from unnest('{20 min, 1 hour, 6 hours, 6 hours}'::interval[]) delay;
select is(sweep_after('7 days'), '', 'there is no sixth nudge');
select set_eq('table todos', 'table before', 'nudges change no todo and spend no ring');

select claim('agent', id_of('a'), 'w'), complete('agent', id_of('a'), 'w');
select is(sweep_after('1 second'), 'stalled b', 'progress makes the queue due at once');
select is(array[sweep_after('19 minutes'), sweep_after('1 minute')], '{"",stalled b}', 'and resets the count to 1');
select advance_clock('1 second'), claim('agent', id_of('b'), 'w');
select is(sweep_after('1 second'), 'stalled c', 'a running claim is progress');
select advance_clock('1 second'), complete('agent', id_of('b'), 'w');
select is(sweep_after('1 second'), '', 'completing it is not');
select claim('agent', id_of('c'), 'w'), complete('agent', id_of('c'), 'w'), aggregate_statistics();
select is(sweep_after('1 second'), 'stalled d', 'a claim is still progress after the statistics have counted it');

select expect('the todo from the open webhook could be claimed all along', $$
    select (complete('agent', id, 'w')).trust_mode from claim_next('agent', 'w', '{inbox}', p_limit => 9) $$,
    'open; sql; sql');
select is(sweep_after('1 second'), '', 'a drained queue is not nudged');
select add_todos('f');
select is(array[sweep_after('4 minutes'), sweep_after('1 minute')], '{"",stalled f}', 'the next backlog starts anew');
select pause_queue('agent', 'inbox'), advance_clock('1 day');
select is(sweep_stalled(), 0, 'a deferred queue is not nudged');
select add_notify_hook('agent', '{reviews}');
select is(array[sweep_after('0'), sweep_after('20 minutes')], '{stalled review,stalled review}',
    'a queue without a hook was not charged');

select update_endpoint('agent', p_expires_at => clock() + '1 second');
select create_endpoint('fleet', '{1,2,3,4,5,6}'), add_notify_hook('fleet');
select add_todos(n::text, n::text, 'fleet') from generate_series(1, 6) n;
select is(sweep_after('1 day'), 'stalled 1; stalled 2; stalled 3; stalled 4', 'a sweep nudges at most 4 queues');
select alike(sweep_after('1 day'), '%stalled 5; stalled 6', 'the least nudged come first');
select revoke_endpoint('fleet'), advance_clock('1 day');
select is(sweep_stalled(), 0, 'expired and revoked endpoints are not nudged');

-- The age of a todo counts from when it became ready, whatever it waited for.
select create_endpoint('late', '{answered,scheduled,unblocked,retried,moved,resumed,first}'), add_notify_hook('late');
select add_todos(q, q, 'late') from unnest('{answered,retried,resumed,first}'::text[]) q;
select add_todos('moved', 'resumed', 'late'), pause_queue('late', 'resumed'),
       create_todo('late', 'scheduled', 'scheduled', p_available_at => clock() + '1 hour');
select create_todo('late', 'unblocked', 'unblocked', p_after => array[id_of('first')]);
select claim_next('late', 'w', null, 86400, 9);
select ask('late', id_of('answered'), 'w', 'Why?'), fail('late', id_of('retried'), 'w', p_retry => false),
       advance_clock('1 hour');
select answer('late', id_of('answered'), 'Because.'), retry('late', id_of('retried')), requeue_due_retries(),
       complete('late', id_of('first'), 'w'), api('ada', 'move_todo', '{"queue": "moved"}', id_of('moved')),
       resume_queue('late', 'resumed');
select is(sweep_after('4 minutes'), '', 'a todo that has just become ready is not stalled');
select advance_clock('1 minute');
select is(sweep_stalled() + sweep_stalled(), 6, 'it is nudged five minutes after that');
