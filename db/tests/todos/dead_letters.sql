-- Dead letters that were discarded, and those that other todos wait for.
call set_up();

select add_todos('broken unwanted');
select claim_next('agent', 'w');
select fail('agent', id_of('broken'), 'w', p_retry => false), api('ada', 'discard', '{}', id_of('unwanted'));
select expect_json('a discarded todo does not count as a problem', api('ada', 'list_problems'),
    '{"problems": [{"summary": "1 dead letter", "count": 1, "detail": "Not counting 1 that was discarded."}]}');
select is(retry_failed('agent', 'inbox'), 1, 'retry_failed skips it');
select expect('it can be retried by its id', $$ select state from retry('agent', id_of('unwanted')) $$, 'pending');

select create_todo('agent', 'reviews', 'summary', p_after => array_agg(part.id)), advance_clock('1 second')
from generate_series(1, 1000) n, create_todo('agent', 'reviews', 'part ' || n) part;
select create_todo('agent', 'inbox', 'waits', p_after => array[id_of('broken')]);
select api('ada', 'discard', '{}', id_of('broken'));
select expect_json('a todo with many dependencies does not hide a blocked one', api('ada', 'list_problems'),
    '{"problems": [{"kind": "blocked", "detail": "broken"}]}');

select api('ada', 'discard', '{}', id_of('unwanted')), advance_clock('31 days'), prune();
select expect('a dead letter is kept while a live todo waits for it',
    $$ select title from list_todos('agent', 'inbox', 'failed') $$, 'broken');
select api('ada', 'discard', '{}', id_of('waits')), prune();
select is(id_of('broken'), null, 'and deleted afterwards');
