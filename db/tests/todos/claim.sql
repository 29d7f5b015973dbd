-- Claiming: order, limits, leases and assignees (SPEC-0003).
call set_up();
prepare take as select title from claim_next('agent', 'w', $1, p_limit => $2);

select expect('finding nothing is not an error', 'execute take(null, 1)', '');
select add_todos('a', 'reviews'), add_todos('b'), add_todos('c', 'reviews'), add_todos('d e f g h i');
select expect('a claim takes the oldest todo of any queue and starts an attempt', $$
    select title, state, owner, attempt, claimed_at = clock(), lease_expires_at - clock(), lease_token <> ''
    from claim_next('agent', 'w') $$, 'a, claimed, w, 1, true, 00:05:00, true');
select expect('an empty list means all queues, and no limit means one', $$ execute take('{}', null) $$, 'b');
select expect('only the named queues', $$ execute take('{inbox}', 3) $$, 'd; e; f');
select expect('a queue that is named twice counts once', $$ execute take('{reviews,reviews}', 2) $$, 'c');
set local enable_hashjoin = off;
set local enable_mergejoin = off;
select expect('the limit holds under a nested loop', $$ execute take('{inbox}', 1) $$, 'g');
select add_todos('j', 'reviews');
select expect('a batch continues in the next queue, with a token for each todo', $$
    select string_agg(title, ' ' order by ordinality), count(distinct lease_token), sum(attempt),
           max(lease_expires_at) - clock()
    from claim_next('agent', 'w', null, 60, 1000000000) with ordinality $$, 'h i j, 3, 3, 00:01:00');
select expect('claimed todos are invisible', 'execute take(null, 1)', '');

select expect(arguments, format($$ select claim_next('agent', %s) $$, arguments), outcome) from (values
    ($$ null $$,                     'invalid_argument: owner'),
    ($$ '' $$,                       'invalid_argument: owner'),
    ($$ 'w', '{inbox,ungranted}' $$, 'forbidden: queue'),
    ($$ 'w', '{null}' $$,            'invalid_argument: queue'),
    ($$ 'w', null, 0 $$,             'invalid_argument: lease_ttl_seconds'),
    ($$ 'w', p_limit => 0 $$,        'invalid_argument: limit'),
    ($$ 'w', p_limit => -1 $$,       'invalid_argument: limit')) cases (arguments, outcome);

select update_endpoint('agent', p_lease_ttl_seconds => 600), add_todos('k l m');
select expect('the lease is that of the call, or else of the endpoint, and at most a day', $$
    select lease_expires_at - clock() from unnest(array[90, null, 86401]) s, claim_next('agent', 'w', null, s) $$,
    '00:01:30; 00:10:00; 1 day');

select add_todos('n o'), create_todo('agent', 'inbox', 'assigned', p_assignee => 'ada'), advance_clock('1 second');
select add_todos('p');
select expect('a claim by id ignores the order',
    $$ select title, lease_expires_at - clock() from claim('agent', id_of('o'), 'w', 60) $$, 'o, 00:01:00');
select expect('the assignee gets assigned and other todos by age',
    $$ select title from claim_next('agent', 'ada/2', '{inbox}', p_limit => 3) $$, 'n; assigned; p');
select release('agent', id_of('assigned'), 'ada/2'), add_todos('q');
select expect('others skip an assigned todo', $$ execute take('{inbox}', 9) $$, 'q');
select is_empty($$ select claim_next('agent', 'agent') $$, 'other assignees skip it, too');
select expect('others cannot claim it by id', $$ select claim('agent', id_of('assigned'), 'w') $$, 'conflict');
select is((claim('agent', id_of('assigned'), 'ada')).owner, 'ada', 'the assignee can claim it by id');

select create_todo('agent', 'inbox', 'later', p_available_at => clock() + '10 seconds'), advance_clock('9.999 seconds');
select expect('a scheduled todo is not claimed early', 'execute take(null, 1)', '');
select advance_clock('1 millisecond');
select expect('it is claimed on time, without maintenance', 'execute take(null, 1)', 'later');
