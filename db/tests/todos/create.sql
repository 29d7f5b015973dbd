-- Creating todos: defaults, limits, idempotency keys and batches (SPEC-0003).
call set_up();

select expect('defaults', $$ select state, attempt, max_attempts, payload, trust_mode, owner, created
    from create_todo('agent', 'inbox', 'a') $$, 'pending, 0, 5, {}, sql, null, true');
select expect('every argument is stored', $$
    select payload, idempotency_key, kind, source, assignee, max_attempts, state, available_at - created_at
    from create_todo('agent', 'inbox', 'a', '[1]', 'key', 'bug', 'ci', 'ada', 100, clock() + '1 hour') $$,
    '[1], key, bug, ci, ada, 100, pending, 01:00:00');
select expect('empty arguments count as left out', $$ select payload, idempotency_key, kind, assignee, max_attempts
    from create_todo('agent', 'inbox', 'a', null, '', '', '', '', null) $$, '{}, null, null, null, 5');
select expect('a cut title says so', $$ select length(title), right(title, 1)
    from generate_series(500, 501) n, create_todo('agent', 'inbox', repeat('é', n)) $$, '500, é; 500, …');

select expect(arguments, format($$ select state from create_todo('agent', %s) $$, arguments), outcome) from (values
    ($$ 'Inbox', 'a' $$,                                               'invalid_argument: queue'),
    ($$ null, 'a' $$,                                                  'invalid_argument: queue'),
    ($$ 'ungranted', 'a' $$,                                           'forbidden: queue'),
    ($$ 'quarantine', 'a' $$,                                          'forbidden: queue'),
    ($$ 'inbox', ' ' $$,                                               'invalid_argument: title'),
    ($$ 'inbox', null $$,                                              'invalid_argument: title'),
    ($$ 'inbox', 'a', 'null' $$,                                       'invalid_argument: payload'),
    ($$ 'inbox', 'a', '1e131000' $$,                                   'invalid_argument: payload'),
    ($$ 'inbox', 'a', to_jsonb(repeat('x', 256 * 1024 - 2)) $$,        'pending'),
    ($$ 'inbox', 'a', to_jsonb(repeat('x', 256 * 1024 - 1)) $$,        'too_large: payload'),
    ($$ 'inbox', 'a', (repeat('[', 64) || repeat(']', 64))::jsonb $$,  'pending'),
    ($$ 'inbox', 'a', (repeat('[', 65) || repeat(']', 65))::jsonb $$,  'invalid_argument: payload'),
    ($$ 'inbox', 'a', p_idempotency_key => repeat('é', 256) $$,        'pending'),
    ($$ 'inbox', 'a', p_idempotency_key => repeat('é', 256) || 'x' $$, 'invalid_argument: idempotency_key'),
    ($$ 'inbox', 'a', p_kind => repeat('x', 129) $$,                   'invalid_argument: kind'),
    ($$ 'inbox', 'a', p_max_attempts => 0 $$,                          'invalid_argument: max_attempts'),
    ($$ 'inbox', 'a', p_max_attempts => 101 $$,                        'invalid_argument: max_attempts'),
    ($$ 'inbox', 'a', p_assignee => 'agent' $$,                        'pending'),
    ($$ 'inbox', 'a', p_assignee => 'bob' $$,                          'invalid_argument: assignee'),
    ($$ 'inbox', 'a', p_available_at => 'infinity' $$,                 'invalid_argument: available_at')
) cases (arguments, outcome);

-- Idempotency keys
prepare with_key as select title, state, created from create_todo('agent', 'inbox', $1, '{}', 'k');
select create_todo('agent', 'reviews', 'first', '{}', 'k');
select expect('a pending todo keeps its key, across queues', $$ execute with_key('x') $$, 'first, pending, false');
select claim('agent', id_of('first'), 'w');
select expect('a claimed todo keeps its key', $$ execute with_key('x') $$, 'first, claimed, false');
select is((create_todo('agent', 'inbox', 'x', '{}', 'k')).lease_token, null, 'a duplicate does not get the token');
select fail('agent', id_of('first'), 'w');
select expect('a retrying todo keeps its key', $$ execute with_key('x') $$, 'first, failed, false');
select advance_clock('30 seconds'), claim('agent', id_of('first'), 'w'), complete('agent', id_of('first'), 'w');
select expect('a done todo frees its key', $$ execute with_key('second') $$, 'second, pending, true');
select claim('agent', id_of('second'), 'w'), fail('agent', id_of('second'), 'w', p_retry => false);
select expect('a dead letter frees its key', $$ execute with_key('third') $$, 'third, pending, true');
select ok((create_todo('other', 'inbox', 'x', '{}', 'k')).created, 'each endpoint has its own keys');
select ok((create_todo('agent', 'inbox', 'x', '{}', 'K')).created, 'keys are case-sensitive');

-- Batches
select expect('a batch answers for each element, in order', $$
    select (get_todo('agent', id)).title, created from create_todos('agent', '[
        {"queue": "reviews", "title": "1", "idempotency_key": "z"},
        {"queue": "reviews", "title": "2", "idempotency_key": "k"},
        {"queue": "reviews", "title": "3", "idempotency_key": "z"},
        {"queue": "reviews", "title": "4", "available_at": "2031-01-01T00:00:00Z"},
        {"queue": "reviews", "title": "5", "max_attempts": 2, "kind": null}]') $$,
    '1, true; third, false; 1, false; 4, true; 5, true');
select expect('one bad element refuses the batch: ' || element,
    format($$ select create_todos('agent', '[{"queue": "reviews", "title": "6"}, %s]') $$, element), outcome)
from (values
    ('{"queue": "inbox"}',                                     'invalid_argument: title'),
    ('{"queue": "inbox", "title": 1}',                         'invalid_argument: title'),
    ('{"queue": "inbox", "title": "a", "max_attempts": "x"}',  'invalid_argument: max_attempts'),
    ('{"queue": "inbox", "title": "a", "available_at": "x"}',  'invalid_argument: available_at'),
    ('{"queue": "inbox", "title": "a", "max_attempts": 1e99}', 'invalid_argument: max_attempts'),
    ('{"queue": "inbox", "title": "a", "after": [1]}',         'invalid_argument: after'),
    ('{"title": "a", "idempotency_key": [1e131000]}',          'invalid_argument: idempotency_key'),
    ('{"queue": "inbox", "title": "a", "color": "red"}',       'invalid_argument: todos'),
    ('7',                                                      'invalid_argument: todos')) cases (element, outcome);
select expect('a batch is claimed in its order',
    $$ select title, max_attempts from claim_next('agent', 'w', '{reviews}', p_limit => 9) $$, '1, 5; 5, 2');
select is_empty($$ select create_todos('agent', '[]') $$, 'a batch may be empty');
select expect('a batch is an array', $$ select create_todos('agent', '{}') $$, 'invalid_argument: todos');
