-- Live todos that nobody can claim are counted and shown, whatever the cause.
call set_up();
create temp view problems as select * from jsonb_to_recordset(api('ada', 'list_problems')->'problems')
    p (kind text, queue text, count integer, assignee text, status text, claim_granted boolean)
where kind <> 'maintenance_late';

select add_todos('retries waits', 'reviews');
select fail('agent', id, 'w') from claim_next('agent', 'w');
select create_todo('agent', 'reviews', 'later', p_available_at => '2031-01-01Z');
select create_todo('agent', 'reviews', 'last', p_after => array[id_of('waits')]);
select update_endpoint('agent', '{inbox}');
select expect('the queue is removed', 'select kind, queue, count from problems', 'queue_removed, reviews, 4');
select is(subjects, '{agent/reviews}', 'doctor names it') from diagnose() where name = 'unclaimable';
select is(api('bob', 'list_problems', '{"queue": "reviews"}')->'total', '0', 'other people do not see that');
select update_endpoint('agent', '{inbox,reviews}');
select is_empty('table problems', 'the queue is added again');

select set_admission_policy('agent', 'reviews', '{"max_in_flight": 0}');
select expect('the budget is 0', 'select kind, queue, count from problems', 'zero_budget, reviews, 4');
select clear_admission_policy('agent', 'reviews');

select api('ada', 'cancel', '{}', id_of('waits'));
select expect('it waits for a canceled todo', 'select kind, status, count from problems', 'blocked, canceled, 1');
select api('ada', 'change_todos', '{"action": "cancel", "all_matching": true}'), update_endpoint('agent', '{inbox}');
select is_empty('table problems', 'ended todos in a removed queue need no attention');

create role unclaimable_worker in role switchboard_worker;
select bind_login('agent', 'unclaimable_worker');
select create_todo('agent', 'inbox', 'assigned', p_assignee => name)
from unnest('{ada,agent,unclaimable_worker,unclaimable_worker}'::text[]) name;
select is_empty('table problems', 'assigned todos need no attention');
select unbind_login('unclaimable_worker');
select expect('the assignee is unbound', 'select kind, assignee, count from problems',
    'unknown_assignee, unclaimable_worker, 2');
select is(jsonb_array_length(api('ada', 'list_todos', '{"search": "unclaimable_worker"}')->'todos'), 2,
    'a search finds its todos');
select api('ada', 'change_todos', '{"action": "cancel", "all_matching": true}');

select update_endpoint('agent', p_operations => '{create_todo}'), add_todos('a b c'), advance_clock('3 minutes');
select expect('the endpoint may not claim', 'select kind, count, claim_granted from problems', 'stalled, 3, false');
select claim_next('agent', 'program');
select is_empty('table problems', 'but a program with switchboard_app does');
