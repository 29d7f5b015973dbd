-- A window begins at the first instant at which the local clock shows its start time or later.
-- In 2024, Berlin skipped 02:00 to 03:00 on 31 March and repeated that hour on 27 October. Instants are in UTC.

select is(admission_window(period, tz, start, weekday, ('2024-' || at)::timestamptz)::text,
          (('2024-' || begins)::timestamptz, ('2024-' || begins)::timestamptz + length::interval)::text, name)
from (values
    ('start is included', 'day',  'UTC',                 '00:00', null,  '01-10 00:00', '01-10 00:00', '24:00'),
    ('before the start',  'day',  'UTC',                 '09:00', null,  '01-10 08:59', '01-09 09:00', '24:00'),
    ('winter',            'day',  'America/Los_Angeles', '00:00', null,  '01-10 12:00', '01-10 08:00', '24:00'),
    ('summer',            'day',  'America/Los_Angeles', '00:00', null,  '07-10 12:00', '07-10 07:00', '24:00'),
    ('CET in summer',     'day',  'CET',                 '00:00', null,  '07-10 12:00', '07-09 22:00', '24:00'),
    ('short day',         'day',  'Europe/Berlin',       '00:00', null,  '03-31 12:00', '03-30 23:00', '23:00'),
    ('long day',          'day',  'Europe/Berlin',       '00:00', null,  '10-27 12:00', '10-26 22:00', '25:00'),
    ('before the gap',    'day',  'Europe/Berlin',       '02:30', null,  '03-31 00:59', '03-30 01:30', '23:30'),
    ('start in the gap',  'day',  'Europe/Berlin',       '02:30', null,  '03-31 01:00', '03-31 01:00', '23:30'),
    ('first 02:15',       'day',  'Europe/Berlin',       '02:30', null,  '10-27 00:15', '10-26 00:30', '24:00'),
    ('second 02:15',      'day',  'Europe/Berlin',       '02:30', null,  '10-27 01:15', '10-27 00:30', '25:00'),
    ('no midnight',       'day',  'America/Santiago',    '00:00', null,  '09-08 12:00', '09-08 04:00', '23:00'),
    ('half-hour change',  'day',  'Australia/Lord_Howe', '00:00', null,  '10-06 00:00', '10-05 13:30', '23:30'),
    ('hour at +5:45',     'hour', 'Asia/Kathmandu',      '00:00', null,  '01-10 12:00', '01-10 11:15', '1:00'),
    ('hour from :20',     'hour', 'UTC',                 '07:20', null,  '01-10 12:00', '01-10 11:20', '1:00'),
    ('repeated hour',     'hour', 'Europe/Berlin',       '00:00', null,  '10-27 01:30', '10-27 00:00', '2:00'),
    ('week at +14',       'week', 'Pacific/Kiritimati',  '00:00', 'Mon', '01-07 10:30', '01-07 10:00', '168:00'),
    ('week at -11',       'week', 'Pacific/Pago_Pago',   '00:00', 'Mon', '01-08 10:30', '01-01 11:00', '168:00'),
    ('short week',        'week', 'Europe/Berlin',       '00:00', 'Sun', '04-02 00:00', '03-30 23:00', '167:00')
) cases (name, period, tz, start, weekday, at, begins, length)
where tz <> 'CET' or exists (select from pg_timezone_names where name = 'CET');  -- Some systems lack the old names.

select is_empty($$
    select tz, period, start, at
    from (values ('Europe/Berlin', timestamptz '2024-03-31 01:00Z'), ('Europe/Berlin', '2024-10-27 01:00Z'),
                 ('Australia/Lord_Howe', '2024-04-06 15:00Z'), ('Pacific/Apia', '2011-12-30 10:00Z')) z (tz, change),
         unnest('{hour,day}'::text[]) period, unnest('{00:00,01:45,02:30}'::text[]) start,
         generate_series(change - interval '2 hours', change + interval '2 hours', '15 minutes') at,
         admission_window(period, tz, start, null, at) w, admission_window(period, tz, start, null, w.window_end) next
    where (w.window_start <= at and at < w.window_end and next.window_start = w.window_end) is not true $$,
    'windows have no gaps and do not overlap when the clocks change');

select expect(tz || ' is not a zone', format($$ select admission_window('day', %L, '00:00', null, now()) $$, tz),
              'invalid_argument: tz')
from unnest('{FOO5,UTC+3,+02:00,5,PST,localtime,../UTC}'::text[]) tz;
select is(setting, reset_val, 'the caller keeps its time zone') from pg_settings where name = 'TimeZone';
