-- Lists and views.
call set_up();

select add_todos('done dead_letter retrying scheduled claimed pending'), add_todos('review', 'reviews');
select claim_next('agent', 'w', p_limit => 5);
select complete('agent', id_of('done'), 'w'), fail('agent', id_of('dead_letter'), 'w', p_retry => false),
       fail('agent', id_of('retrying'), 'w'), release('agent', id_of('scheduled'), 'w', null, '2031-01-01Z');

select expect(arguments, format($$ select title from list_todos('agent', %s) $$, arguments), outcome) from (values
    ($$ '', '', 2 $$,                       'review; pending'),
    ($$ null, null, 2, id_of('pending') $$, 'claimed; scheduled'),
    ($$ 'reviews' $$,                       'review'),
    ($$ 'inbox', 'pending' $$,              'pending; scheduled'),
    ($$ null, 'claimed' $$,                 'claimed'),
    ($$ null, 'failed' $$,                  'retrying; dead_letter'),
    ($$ null, 'done' $$,                    'done'),
    ($$ null, 'finished' $$,                'invalid_argument: state'),
    ($$ null, null, 0 $$,                   'invalid_argument: limit'),
    ($$ 'ungranted' $$,                     'forbidden: queue')) cases (arguments, outcome);
select expect('reading does not show the lease token',
    $$ select lease_token, (get_todo('agent', id)).lease_token from list_todos('agent', null, 'claimed') $$,
    'null, null');
select expect('the view todos shows state and status', 'select state from todos where status = title order by id',
    'done; failed; failed; pending; claimed; pending');
select expect('the view queues counts by status and includes empty queues', $$
    select endpoint, pending, scheduled, claimed, retrying, dead_letters, clock() - oldest_pending_at, budget_status
    from queues where queue = 'inbox' order by 1 $$,
    'agent, 1, 1, 1, 1, 1, 00:00:02, open; other, 0, 0, 0, 0, 0, null, open');

select add_todos('new'), claim('agent', id_of('review'), 'w');
select expect('the next page neither repeats nor skips while todos come and go',
    $$ select title from list_todos('agent', null, 'pending', 5, id_of('review')) $$, 'pending; scheduled');
select count(create_todo('agent', 'inbox', 'x')) from generate_series(1, 200);
select is(count(*), 50::bigint, 'a list has 50 todos by default') from list_todos('agent');
select is(count(*), 200::bigint, 'and at most 200') from list_todos('agent', p_limit => 1000000000);
