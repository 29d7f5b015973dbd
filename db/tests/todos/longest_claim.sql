-- Heartbeats cannot keep a todo claimed forever.
call set_up();
select add_todos('a');
select claim_next('agent', 'w', null, 86400);
select advance_clock('23 hours');
select is((heartbeat('agent', id_of('a'), 'w', 86400)).lease_expires_at, clock() + '1 hour', 'a claim lasts a day');
select advance_clock('1 hour');
select expect('then heartbeats are refused', $$ select heartbeat('agent', id_of('a'), 'w') $$, 'conflict');
select run('update_endpoint', '{"endpoint": "agent", "max_claim_seconds": 60}');
select expect('the todo comes back, and a lower limit also shortens the first lease',
    $$ select attempt, lease_expires_at - clock() from claim_next('agent', 'w') $$, '2, 00:01:00');
