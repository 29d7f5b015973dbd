-- Cron expressions. py/tests/database/test_cron_times.py compares random ones with a library.
call set_up();  -- Monday, 7 January 2030, 12:00
create function tests.times(p_cron text, p_tz text = 'UTC') returns text language sql
as $$
    select string_agg(to_char(t::timestamptz at time zone 'UTC', 'YYYY-MM-DD HH24:MI'), ', ')
    from (select jsonb_array_elements_text(run('set_schedule', jsonb_build_object('endpoint', 'agent', 'name', 'a',
        'queue', 'inbox', 'title', 'a', 'cron', p_cron, 'tz', p_tz)) #> '{schedule,next_times}') t limit 3) first
$$;

select is(times(cron), expected, cron) from (values
    ('* * * * *',             '2030-01-07 12:01, 2030-01-07 12:02, 2030-01-07 12:03'),
    (E' 5/25\t 12  * * * ',   '2030-01-07 12:05, 2030-01-07 12:30, 2030-01-07 12:55'),
    ('0 1,8-17/9 * * *',      '2030-01-07 17:00, 2030-01-08 01:00, 2030-01-08 08:00'),
    ('0 0 * Feb-MAR FRI-sun', '2030-02-01 00:00, 2030-02-02 00:00, 2030-02-03 00:00'),
    ('0 0 * * 7',             '2030-01-13 00:00, 2030-01-20 00:00, 2030-01-27 00:00'),
    ('0 0 13 * fri',          '2030-01-11 00:00, 2030-01-13 00:00, 2030-01-18 00:00'),
    ('0 0 */2 * fri',         '2030-01-11 00:00, 2030-01-25 00:00, 2030-02-01 00:00'),
    ('0 0 31 * *',            '2030-01-31 00:00, 2030-03-31 00:00, 2030-05-31 00:00'),
    ('0 0 29 2 *',            '2032-02-29 00:00, 2036-02-29 00:00, 2040-02-29 00:00'),
    ('0 0 29 2 */7',          '2032-02-29 00:00, 2060-02-29 00:00, 2088-02-29 00:00'),
    ('0 0 30 2 mon',          '2030-02-04 00:00, 2030-02-11 00:00, 2030-02-18 00:00')) cases (cron, expected);
select is(times(shortcut), times(cron), shortcut) from (values
    ('@hourly', '0 * * * *'), ('@DAILY', '0 0 * * *'), ('@midnight', '0 0 * * *'), ('@weekly', '0 0 * * sun'),
    ('@monthly', '0 0 1 * *'), ('@yearly', '0 0 1 1 *'), ('@annually', '0 0 1 1 *')) cases (shortcut, cron);

select expect(quote_nullable(cron) || ' is refused',
    format($$ select set_schedule('agent', 'a', %L, 'inbox', 'a') $$, cron), 'invalid_argument: cron')
from unnest(array[null, '', '* * * *', '* * * * * *', '@reboot', '60 * * * *', '* 24 * * *', '* * 0 * *', '* * 32 * *',
    '* * * 0 *', '* * * 13 *', '* * * * 8', '5-1 * * * *', '*/0 * * * *', '*/90 * * * *', '1,,2 * * * *', '1, * * * *',
    '-1 * * * *', '*-5 * * * *', '99999999999 * * * *', '٣ * * * *', 'mon * * * *', '* * * 1jan *', '* * * * monday',
    '* * L * *', '0 0 30 2 *', '0 0 31 apr,jun */2', repeat('1,', 100) || '1 * * * *']) cron;
select expect(tz || ' is refused', format($$ select times('@daily', %L) $$, tz), 'invalid_argument: tz')
from unnest('{Mars/Olympus,+02:00,FOO5}'::text[]) tz;

-- In Berlin, 02:00 to 03:00 is left out on 31 March at 01:00 UTC, and comes twice on 27 October from 00:00 UTC.
select set_clock('2030-03-31 00:00Z');
select is(times(cron, 'Europe/Berlin'), expected, cron || ' in the gap') from (values
    ('30 2 * * *',      '2030-03-31 01:00, 2030-04-01 00:30, 2030-04-02 00:30'),
    ('0,30 2,3 * * *',  '2030-03-31 01:00, 2030-03-31 01:30, 2030-04-01 00:00'),
    ('30 * * * *',      '2030-03-31 00:30, 2030-03-31 01:30, 2030-03-31 02:30')) cases (cron, expected);
select set_clock('2030-10-27 00:00Z');
select is(times(cron, 'Europe/Berlin'), expected, cron || ' in the overlap') from (values
    ('30 2 * * *',      '2030-10-27 00:30, 2030-10-28 01:30, 2030-10-29 01:30'),
    ('*/30 2 * * *',    '2030-10-27 00:30, 2030-10-28 01:00, 2030-10-28 01:30'),
    ('*/30 * * * *',    '2030-10-27 00:30, 2030-10-27 01:00, 2030-10-27 01:30')) cases (cron, expected);
select is(times('* */24 8-14 3 */7', 'America/Havana'), '2031-03-09 05:00, 2032-03-14 05:00, 2033-03-13 05:00',
    'times that always fall into a gap');
