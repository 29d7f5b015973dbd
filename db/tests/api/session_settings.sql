-- The settings and temporary objects of a session do not change what is stored or answered.
-- They are set first, because a function is parsed when the session first calls it.
set local standard_conforming_strings = off;
set local backslash_quote = off;
set local array_nulls = off;
set local transform_null_equals = on;
set local bytea_output = escape;
set local extra_float_digits = -15;
set local datestyle = 'SQL, DMY';
set local intervalstyle = sql_standard;
set local timezone = 'Asia/Kathmandu';
create temp table endpoints ();
create temp table todos ();
create temp table operations ();
call set_up();

select add_notify_hook(), update_endpoint('agent', p_expires_at => '2030-02-03 00:00Z');
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 9, "window": {"period": "day"}}');
select receive_delivery(token, convert_to(E'\uFEFF{"title": "issues\\nu0020 \\\\s"}', 'UTF8'), '{}')
from add_webhook('generic');
select expect_json('a hook call has the same text and time', (select body from take_hook_calls()), jsonb_build_object(
    'summary', E'generic delivery: issues u0020 \\s', 'created_at', '2030-01-07T12:00:00+00:00'));
select advance_clock('1 minute'), advance_hints(), refresh_scan_hints();
select expect_json('times and windows are in UTC', api('agent', 'claim_next'), '{
    "todo": {"lease_expires_at": "2030-01-07T12:06:00+00:00"},
    "admission": {"window_resets_at": "2030-01-08T00:00:00+00:00"}}');
select is((pause_queue('agent', 'inbox', '2030-02-01 00:00Z')).next_eligible_at, '2030-02-01 00:00Z',
    'day and month are not swapped');

select add_todos('a b c', 'reviews');
select expect('ids keep their order', $$ select title from list_todos('agent', 'reviews') $$, 'c; b; a');
select id, lease_token from claim_next('agent', 'w') \gset
select is((fail('agent', :'id', 'w', null, :'lease_token')).next_retry_at, clock() + '30 seconds', 'fail, call ' || n)
from generate_series(1, 2) n;
select lives_ok(format('select %I()', job), job) from due_jobs() job;
select is(current_setting('TimeZone'), 'Asia/Kathmandu', 'the session keeps its settings');
