-- Dead letters and canceled todos, and those that other todos wait for.
call set_up();

select add_todos('broken unwanted');
select claim_next('agent', 'w');
select fail('agent', id_of('broken'), 'w', '{"error": "discarded"}', p_retry => false);
select api('ada', 'cancel', '{}', id_of('unwanted'));
select expect_json('a dead letter with any result is a problem; a canceled todo is not', api('ada', 'list_problems'),
    '{"problems": [{"kind": "dead_letters", "count": 1, "errors": [{"error": "discarded", "count": 1}]}]}');
select is(retry_failed('agent', 'inbox'), 1, 'retry_failed retries one of them');
select is((get_todo('agent', id_of('unwanted'))).status, 'canceled', 'and skips the canceled one');
select expect('it can be retried by its id', $$ select state from retry('agent', id_of('unwanted')) $$, 'pending');

select create_todo('agent', 'reviews', 'summary', p_after => array_agg(part.id)), advance_clock('1 second')
from generate_series(1, 1000) n, create_todo('agent', 'reviews', 'part ' || n) part;
select create_todo('agent', 'inbox', 'waits', p_after => array[id_of('broken')]);
select api('ada', 'cancel', '{}', id_of('broken'));
select expect_json('a todo with many dependencies does not hide a blocked one', api('ada', 'list_problems'),
    '{"problems": [{"kind": "blocked", "title": "broken", "status": "canceled"}]}');

select api('ada', 'cancel', '{}', id_of('unwanted')), advance_clock('31 days'), prune();
select expect('a canceled todo is kept while a live todo waits for it',
    $$ select title from list_todos('agent', 'inbox', 'failed') $$, 'broken');
select api('ada', 'cancel', '{}', id_of('waits')), advance_clock('31 days'), prune(), prune();
select is(id_of('broken'), null, 'and deleted after that one');
