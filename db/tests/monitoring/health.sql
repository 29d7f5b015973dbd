-- Late maintenance and stalled queues.
call set_up();
create temp view late as
select name from jsonb_to_recordset(api('ada', 'get_health')->'jobs') j (name text, late boolean) where late;
create temp view stalled as
select * from jsonb_to_recordset(api('ada', 'get_health')->'stalled_queues') s (queue text, nudges integer);

select ok('prune' in (table late), 'a job that has never run is late');
select prune(), advance_clock('3 minutes');
select ok('prune' not in (table late), 'a job may miss a few runs');
select advance_clock('1 second');
select ok('prune' in (table late), 'it is late after three minutes');

select add_notify_hook('agent', '{inbox}'), add_todos('a b'), add_todos('c', 'reviews'), advance_clock('1 minute');
select is_empty('table stalled', 'fresh work is not stalled');
select advance_clock('5 minutes'), sweep_stalled();
select expect('queues stall with or without a hook', 'table stalled', 'inbox, 1; reviews, 0');
select pause_queue('agent', 'reviews');
select expect('a paused queue is not stalled', 'table stalled', 'inbox, 1');
select claim('agent', id_of('a'), 'w');
select is_empty('table stalled', 'a running claim ends the stall');
select complete('agent', id_of('a'), 'w');
select is_empty('table stalled', 'so does a completed one');
select aggregate_statistics(), advance_clock('2 minutes');
select expect('two minutes later, the queue is stalled again', 'table stalled', 'inbox, 1');

select claim('agent', id_of('b'), 'w'), receive_delivery(token, '{}', '{}') from add_webhook('open');
select advance_clock('3 minutes');
select expect('todos from an open webhook stall a queue too', 'select queue from stalled', 'inbox');
