-- Expired leases (SPEC-0003, "Lease-Expiry Requeue").
call set_up();

select add_todos('long a'), add_todos('b', 'inbox', 'other');
select claim_next('agent', 'w', null, 86400), claim_next('agent', 'w'), claim_next('other', 'w');
select advance_clock('299 seconds');
select is(reap_expired(), 0, 'a running lease is left alone');
select advance_clock('2 seconds');
select is(requeue_due_retries(), 0, 'the job for retries does not end leases');
select is(reap_expired(), 2, 'expired leases of all endpoints are ended');
select expect('the attempt is spent and the lease is cleared',
    $$ select state, attempt, owner, lease_expires_at from get_todo('agent', id_of('a')) $$, 'pending, 1, null, null');

select lease_token as token from claim_next('agent', 'w') \gset
select advance_clock('301 seconds'), add_todos('newer');
select expect('a claim finds an expired lease without maintenance, before newer todos',
    $$ select title, attempt from claim_next('agent', 'w') $$, 'a, 3');
select expect(action || ' with the old token is refused, even under the same name',
    format($$ select %s('agent', id_of('a'), 'w', p_lease_token => %L) $$, action, :'token'), 'conflict')
from unnest('{heartbeat,complete,fail,release}'::text[]) action;
select advance_clock('301 seconds');
select is((claim('agent', id_of('a'), 'w')).attempt, 4, 'a claim by id finds an expired lease');
select advance_clock('301 seconds'), claim('agent', id_of('a'), 'w'), advance_clock('301 seconds');
select expect('there is no sixth attempt', $$ select title from claim_next('agent', 'w') $$, 'newer');
select expect('the todo is a dead letter', $$ select status, attempt from todos where title = 'a' $$, 'dead_letter, 5');
select expect('each expiry is in the history',
    $$ select outcome, count(*) from todo_history('agent', id_of('a')) group by 1 $$, 'expired, 5');

select add_todos('heartbeat complete fail release');
select claim_next('agent', 'w', null, 1, 4);
select advance_clock('1 minute');
select expect(action || ' still works until the todo is put back',
    format($$ select state from %1$s('agent', id_of(%1$L), 'w') $$, action), state)
from (values ('heartbeat', 'claimed'), ('complete', 'done'), ('fail', 'failed'), ('release', 'pending'))
    cases (action, state);
select is(reap_expired(), 0, 'nothing is left to expire');

select add_todos('1 2 3 4 5', 'reviews');
select claim_next('agent', 'w', '{reviews}', seconds) from generate_series(1, 3) seconds;
select advance_clock('5 seconds'), reap_expired();
select expect('todos that come back together keep their order',
    $$ select title from claim_next('agent', 'w', '{reviews}', p_limit => 5) $$, '1; 2; 3; 4; 5');

select create_endpoint('mixed', '{paused,open}'), pause_queue('mixed', 'paused');
select create_todo('mixed', 'paused', 'x', p_available_at => clock() + '1 second') from generate_series(1, 300);
select create_todo('mixed', 'open', 'ready', p_available_at => clock() + '2 seconds'), advance_clock('3 seconds');
select expect('due todos of a paused queue hide no others', $$ select title from claim_next('mixed', 'w') $$, 'ready');

-- A claim finds ready work behind any number of due todos that it cannot take.
select create_endpoint('last'), create_endpoint('assigned');
select create_todo('last', 'inbox', 'x', p_max_attempts => 1),
       create_todo('assigned', 'inbox', 'x', p_assignee => 'ada')
from generate_series(1, 300);
select claim_next(slug, 'ada', null, 1, 300) from unnest('{last,assigned}'::text[]) slug;
select add_todos('wanted', 'inbox', slug) from unnest('{last,assigned}'::text[]) slug;
select claim_next(slug, 'w', null, 60) from unnest('{last,assigned}'::text[]) slug;
select advance_clock('2 minutes');
select expect('behind last attempts', $$ select title from claim_next('last', 'w') $$, 'wanted');
select cmp_ok(count(*)::integer, '<', 10, 'it leaves most of them to maintenance')
from todos where endpoint = 'last' and status = 'dead_letter';
select expect('behind assigned todos', $$ select title from claim_next('assigned', 'w') $$, 'wanted');

-- After a long command: the lease has expired, and maintenance has put the todo back.
select create_endpoint('slow'), create_todo('slow', 'inbox', 'slow', p_max_attempts => 3);
create function tests.late(p_action text, p_owner text, p_token text) returns text language plpgsql
as $$
declare
    v_detail text;
begin
    execute format('select %s(''slow'', id_of(''slow''), $1, p_lease_token => $2)', p_action) using p_owner, p_token;
    return 'ok';
exception when sqlstate 'SB409' then
    get stacked diagnostics v_detail = pg_exception_detail;
    return concat_ws(' ', v_detail::jsonb->>'state', v_detail::jsonb->>'reclaimable', sqlerrm);
end $$;
select lease_token as first from claim_next('slow', 'w') \gset
select advance_clock('6 minutes'), reap_expired();
select matches(late(action, 'w', :'first'), '^pending true .*claim it by its id', action || ' says reclaimable')
from unnest('{heartbeat,complete,fail,release}'::text[]) action;
select matches(late('complete', owner, token), '^pending the todo is not', 'but only to the last holder')
from (values ('other', :'first'), ('other', null), ('w', 'wrong')) calls (owner, token);
select claim('slow', id_of('slow'), 'w');
select matches(late('complete', 'w', :'first'), '^claimed the todo is not', 'not after another claim');
select fail('slow', id_of('slow'), 'w');
select matches(late('complete', 'w', :'first'), '^failed the todo is not', 'nor while that attempt is retried');
select advance_clock('6 minutes'), requeue_due_retries();
select matches(late('complete', 'w', token), '^pending the todo is not', 'nor once it is pending again')
from unnest(array[:'first', null]) token;
select claim_next('slow', 'w'), advance_clock('6 minutes'), reap_expired();
select matches(late('complete', 'w', null), '^failed your lease expired and the todo is a dead letter',
    'the last attempt cannot be claimed again');
