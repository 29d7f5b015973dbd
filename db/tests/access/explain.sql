-- A bound login cannot learn the content of other endpoints from query plans.
call set_up();
select receive_delivery(token, '{"title": "secret"}', '{}') from add_webhook('generic');
select heartbeat('agent', id, 'w', p_progress => 'secret'), fail('agent', id, 'w') from claim_next('agent', 'w');
select set_schedule('agent', 'secret', '@daily', 'inbox', 'secret');
select add_todos('own', 'inbox', 'other'), 'test_' || pg_backend_pid() || '_reader' as login \gset
create role :login in role switchboard_worker;
select bind_login('other', :'login');
analyze switchboard_private.todos, switchboard_private.events, switchboard_private.attempts;

create function tests.row_counts(p_query text, out plan jsonb) language plpgsql as $$
begin
    execute 'explain (analyze, format json) select from ' || p_query into plan;
    plan := jsonb_path_query_array(plan, 'strict $.**."Actual Rows"')
         || jsonb_path_query_array(plan, 'strict $.**."Plan Rows"');
end $$;

set session authorization :login;
set enable_nestloop = off;
set jit = off;
select is(row_counts(query || quote_literal(value)), row_counts(query || quote_literal('wrong')), query || 'a guess')
from (values ('todos where title = ', 'generic delivery: secret'), ('events where body = ', '{"title": "secret"}'),
             ('attempts where progress = ', 'secret'), ('schedules where name = ', 'secret')) guesses (query, value);
reset session authorization;

drop role :login;
create role :login in role switchboard_worker;
set session authorization :login;
select expect('a new login with the same name is not bound',
    'select id from todos union select id from list_todos(null)', '');
reset session authorization;
