-- The numbers of queues, now and over time.
call set_up();
create temp view counts as select * from jsonb_to_recordset(api('ada', 'list_queues')->'queues')
    q (queue text, pending integer, scheduled integer);

select count(create_todo('agent', 'inbox', 'x', p_available_at => start))
from generate_series(1, 1010), unnest(array[null, clock() + '1 year']) start;
select expect('a read stops counting at 1,000', 'table counts', 'inbox, 1000, 1000; reviews, 0, 0');
select aggregate_statistics(), add_todos('a', 'reviews');
select expect('maintenance counts the rest', 'table counts', 'inbox, 1010, 1010; reviews, 1, 0');
select advance_clock('1 minute');
select count(complete('agent', id, 'w')) from claim_next('agent', 'w', '{inbox}', p_limit => 20);
select aggregate_statistics(), advance_clock('30 seconds'), claim('agent', id_of('a'), 'w'), aggregate_statistics();
select expect_json('the newest interval of the last ' || period,
    api('ada', 'get_statistics', jsonb_build_object('period', period)) #> '{intervals,-1}',
    '{"claimed": 21, "completed": 20, "pending": 990, "seconds_waited": 1311}')
from unnest('{hour,day,week}'::text[]) period;
select advance_clock('1 day');
select is(api('ada', 'get_statistics', '{"period": "day"}')->'throughput', '[]', 'a day later, the last day is empty');
select expect_json('the week is not', api('ada', 'get_statistics', '{"period": "week"}'),
    '{"throughput": [{"queue": "inbox", "completed": 20}]}');

select count(create_todo('agent', 'inbox', 'x')) from generate_series(1, 15);
select aggregate_statistics();
select count(*) from generate_series(1, 10) n, claim_next('agent', 'w' || n, '{inbox}', p_limit => 100);
select expect('a queue that was emptied shows it at once', 'table counts', 'inbox, 5, 1010; reviews, 0, 0');
