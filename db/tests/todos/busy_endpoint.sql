-- With fresh scan hints, claims take the fast path. The rules are the same.
call set_up();
prepare next(text) as
select title, attempt, lease_expires_at - clock() as lease from claim_next('agent', $1, '{inbox}', 60);

select add_todos('r', 'reviews'), add_todos('a');
select create_todo('agent', 'inbox', 'assigned', p_assignee => 'ada'), advance_clock('1 second');
select add_todos('b c d'), advance_hints();
select expect('the oldest todo of the queue comes first', $$ execute next('w') $$, 'a, 1, 00:01:00');
select expect('an assigned todo is skipped', $$ execute next('w') $$, 'b, 1, 00:01:00');
select expect('except by its assignee', $$ execute next('ada/1') $$, 'assigned, 1, 00:01:00');
select expect('all queues are considered', $$ select title from claim_next('agent', 'w') $$, 'r');

select advance_clock('1 second'), advance_hints(), release('agent', id_of('a'), 'w');
select expect('a released todo goes to the head', $$ select title from claim_next('agent', 'w', '{inbox}', 1) $$, 'a');
select advance_clock('2 seconds'), advance_hints();
select expect('so does one whose lease has expired', $$ execute next('w') $$, 'a, 2, 00:01:00');

select advance_clock('1 second'), advance_hints(), pause_queue('agent', 'inbox');
select expect('a pause applies', $$ execute next('w') $$, '');
select resume_queue('agent', 'inbox'), update_endpoint('agent', '{reviews}');
select expect('the grant applies', $$ execute next('w') $$, 'forbidden: queue');
select update_endpoint('agent', '{inbox}', p_expires_at => clock() + '0.1 seconds'), advance_clock('0.2 seconds');
select expect('the expiry of the endpoint applies', $$ execute next('w') $$, '');
