-- Only ready todos call a notify hook. A deferred queue gets one call when it has room again (SPEC-0030).
call set_up();
select add_notify_hook('agent', '{inbox}');

select add_todos('a'), add_todos('review', 'reviews'), add_todos('foreign', 'inbox', 'other');
select is(send_hook_calls(), 'created a', 'a hook is called only for its endpoint and its queues');
select claim('agent', id_of('a'), 'w'), release('agent', id_of('a'), 'w');
select is(send_hook_calls(), 'requeued a', 'a release calls it');
select claim('agent', id_of('a'), 'w'), fail('agent', id_of('a'), 'w');
select create_todo('agent', 'inbox', 'b', p_available_at => clock() + '30 seconds');
select is(send_hook_calls(), '', 'retrying and scheduled todos do not');
select advance_clock('30 seconds'), requeue_due_retries();
select is(send_hook_calls(), 'requeued a; requeued b', 'until their time has come');
select claim('agent', id_of('a'), 'w'), advance_clock('301 seconds'), reap_expired();
select is(send_hook_calls(), 'requeued a', 'an expired lease calls it');
select create_todos('agent', '[{"queue": "inbox", "title": "c", "idempotency_key": "k"}]');
select create_todo('agent', 'inbox', 'duplicate', '{}', 'k'), receive_delivery(token, '{}', '{}')
from add_webhook('open');
select is(send_hook_calls(), 'created c', 'a batch does; a duplicate and an open webhook do not');
select add_todos('d');
select complete('agent', id, 'w') from claim_next('agent', 'w', p_limit => 9);
select is(send_hook_calls(), '', 'a call is dropped if its todo has been claimed');

select add_todos('1'), pause_queue('agent', 'inbox'), add_todos('2 3 4 5 6 7');
select is(send_hook_calls(), '', 'a paused queue calls nobody, even for a todo from before the pause');
select resume_queue('agent', 'inbox');
select is(send_hook_calls(), 'reopened 1', 'resuming calls once, for the oldest todo');
select set_admission_policy('agent', 'inbox', '{"max_in_flight": 1}');
select is(send_hook_calls(), '', 'a budget that has room changes nothing');
select claim('agent', id_of('1'), 'w'), complete('agent', id_of('1'), 'w');
select is(send_hook_calls(), 'reopened 2', 'complete reopens at once');
select claim('agent', id_of('2'), 'w'), fail('agent', id_of('2'), 'w', p_retry => false);
select is(send_hook_calls(), 'reopened 3', 'so does fail');
select claim('agent', id_of('3'), 'w'), release('agent', id_of('3'), 'w');
select is(send_hook_calls(), 'reopened 3', 'so does release, with one call');
select claim('agent', id_of('3'), 'w');
select complete_batch('agent', 'w', array[id_of('3')]);
select is(send_hook_calls(), 'reopened 4', 'so does complete_batch');
select claim('agent', id_of('4'), 'w');
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 1, "window": {"period": "hour"}}');
select is(send_hook_calls(), 'reopened 5', 'so does a change of the budget');

select claim('agent', id_of('5'), 'w'), complete('agent', id_of('5'), 'w'), add_todos('8');
select is(reopen_admission(), 0, 'an exhausted window stays closed');
select advance_clock('1 hour'), sweep_stalled();
select is(array[reopen_admission(), reopen_admission(), sweep_stalled()], '{1,0,0}', 'a new window reopens once');
select is(send_hook_calls(), 'reopened 6', 'with one call and no nudge');

select create_endpoint('mover', '{inbox,paused}'), add_notify_hook('mover'), pause_queue('mover', 'paused'),
       send_hook_calls(), add_todos('moved', 'inbox', 'mover');
select api('ada', 'move_todo', '{"queue": "paused"}', id_of('moved'));
select is(send_hook_calls(), '', 'a call is skipped if its todo has left the queue');
