-- The windows of a budget: fixed hours, days or weeks on the local clock of a time zone (SPEC-0030).
--
-- These functions change the TimeZone setting, which PostgreSQL restores when they return. AT TIME ZONE would be wrong
-- here: it reads names such as CET as abbreviations, without daylight saving time.

create or replace function switchboard.admission_window(
    p_period text, p_tz text, p_start text, p_weekday text, p_at timestamptz,
    out window_start timestamptz, out window_end timestamptz)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_length interval := case when p_period in ('hour', 'day', 'week') then '1 ' || p_period end;
    v_day    integer  := array_position(array['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'], p_weekday);
    v_start  text     := coalesce(nullif(p_start, ''), '00:00');
    v_local  timestamp;
begin
    if v_length is null then
        perform raise_invalid('period', 'must be one of: hour, day, week');
    elsif v_start !~ '^([01][0-9]|2[0-3]):[0-5][0-9]$' then
        perform raise_invalid('start', 'must be a time from 00:00 to 23:59');
    elsif (p_period = 'week' and v_day is null) or (p_period <> 'week' and p_weekday <> '') then
        perform raise_invalid('weekday', 'must be Mon to Sun for a week, and left out for an hour or a day');
    elsif (p_at between '1970-01-01Z' and '9999-01-01Z') is not true then
        perform raise_invalid('at', 'must be a time between the years 1970 and 9999');
    end if;
    perform set_config('TimeZone', checked_time_zone(p_tz), true);

    -- 1 January 1900 was a Monday.
    v_local    := date_bin(v_length, p_at::timestamp, make_date(1900, 1, coalesce(v_day, 1)) + v_start::time);
    window_end := first_instant(v_local);
    while window_end <= p_at loop  -- more than once only after the clocks were put back
        v_local      := v_local + v_length;
        window_start := window_end;
        window_end   := first_instant(v_local);
    end loop;
end $$;

comment on function switchboard.admission_window is
'Returns the budget window that contains p_at. A window begins when the local clock first shows p_start or later.
p_period: hour, day or week. p_tz: a zone such as Europe/Berlin. p_start: HH:MM; for an hour, only the minutes count.
p_weekday: Mon to Sun for a week, otherwise null. Errors: invalid_argument. SPEC-0030.';


-- The first instant at which the local clock shows p_local or later. It lies between the two instants that the UTC
-- offsets of two days before and two days after would give. These are equal unless the clocks change.
create or replace function switchboard_private.first_instant(p_local timestamp) returns timestamptz
language plpgsql stable
as $$
declare
    v_before timestamptz := (p_local - interval '48 hours')::timestamptz + interval '48 hours';
    v_after  timestamptz := (p_local + interval '48 hours')::timestamptz - interval '48 hours';
begin
    if v_before = v_after then
        return v_before;
    end if;
    return (select min(t) from generate_series(least(v_before, v_after), greatest(v_before, v_after), '1 minute') t
            where t::timestamp >= p_local);
end $$;


-- Returns the zone's official spelling. PostgreSQL also accepts POSIX rules such as FOO5, which the pattern excludes.
create or replace function switchboard_private.checked_time_zone(p_name text) returns text
language plpgsql
set timezone = 'UTC'
as $$
begin
    if p_name collate "C" !~* '^([a-z_/-]*|Etc/GMT([+-][0-9]|[+-]1[0-2]|-1[34])|EST5EDT|CST6CDT|MST7MDT|PST8PDT)$'
       or p_name collate "C" ~* '^(posix|right|localtime|factory|-|nan|inf)' then
        raise invalid_parameter_value;
    end if;
    return set_config('TimeZone', coalesce(nullif(p_name, ''), 'UTC'), true);
exception when invalid_parameter_value then
    perform raise_invalid('tz', 'must be the name of a time zone, such as Europe/Berlin');
    return null;
end $$;
