-- Cron expressions and their times. As in budgets/windows.sql, local time is that of the TimeZone setting.

-- Raises invalid_argument unless the expression matches some date. The loops below rely on that.
create or replace function switchboard_private.parse_cron(p_cron text) returns cron_fields
language plpgsql
as $$
declare
    v_shortcuts constant jsonb := '{"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
        "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *"}';
    v_parts text[];
    v_cron  cron_fields;
begin
    perform check_length('cron', p_cron, 200);
    p_cron  := lower(one_line(p_cron, 200) collate "C");
    v_parts := string_to_array(coalesce(v_shortcuts->>p_cron, p_cron), ' ');
    if cardinality(v_parts) is distinct from 5 then
        perform raise_invalid('cron', 'must have five fields (minute, hour, day, month, weekday) as in "30 2 * * *", '
                                      'or be @hourly, @daily, @weekly, @monthly or @yearly');
    end if;
    v_cron.minutes  := parse_cron_field('minute', v_parts[1], 0, 59);
    v_cron.hours    := parse_cron_field('hour', v_parts[2], 0, 23);
    v_cron.days     := parse_cron_field('day', v_parts[3], 1, 31);
    v_cron.months   := parse_cron_field('month', v_parts[4], 1, 12,
                                        '{jan,feb,mar,apr,may,jun,jul,aug,sep,oct,nov,dec}');
    v_cron.weekdays := array_replace(
        parse_cron_field('weekday', v_parts[5], 0, 7, '{sun,mon,tue,wed,thu,fri,sat}'), 7, 0);
    v_cron.is_either_day := v_parts[3] not like '*%' and v_parts[5] not like '*%';
    v_cron.is_fixed_time := v_parts[2] not like '*%' or cardinality(v_cron.hours) = 1;

    -- Every date falls on every weekday in some year. 2000 was a leap year.
    if not v_cron.is_either_day and not exists (
        select from unnest(v_cron.months) m where extract(month from make_date(2000, m, 1) + v_cron.days[1] - 1) = m)
    then
        perform raise_invalid('cron', 'never matches; choose a day that exists in one of its months');
    end if;
    return v_cron;
end $$;


-- The values of one field, sorted. p_names: the names of the values from p_min on.
create or replace function switchboard_private.parse_cron_field(
    p_field text, p_text text, p_min integer, p_max integer, p_names text[] default '{}')
returns integer[]
language plpgsql
as $$
declare
    v_values integer[];
    v_item   text;
    v_parts  text[];
    v_first  integer;
    v_last   integer;
    v_step   integer;
begin
    for v_index in 1..cardinality(p_names) loop
        p_text := regexp_replace(p_text, E'\\m' || p_names[v_index] || E'\\M', (p_min + v_index - 1)::text, 'g');
    end loop;
    foreach v_item in array string_to_array(p_text, ',') loop
        v_parts := regexp_match(v_item collate "C", '^(?:[*]|([0-9]{1,2})(?:-([0-9]{1,2}))?)(?:/([0-9]{1,2}))?$');
        v_first := coalesce(v_parts[1]::integer, p_min);
        v_last  := coalesce(v_parts[2]::integer, case when v_parts[3] is null then v_parts[1]::integer end, p_max);
        v_step  := coalesce(v_parts[3]::integer, 1);
        if p_field = 'weekday' and v_first > 0 and v_last = 0 then  -- as in fri-sun
            v_last := 7;
        end if;
        if v_parts is null or v_first not between p_min and v_last or v_last > p_max
           or v_step not between 1 and p_max - p_min + 1 then
            perform raise_invalid('cron', format('has an invalid %s; use *, values from %s to %s, lists (1,3), '
                'ascending ranges (1-5) or steps (*/2) of at most %s', p_field, p_min, p_max, p_max - p_min + 1));
        end if;
        v_values := v_values || array(select generate_series(v_first, v_last, v_step));
    end loop;
    return array(select distinct unnest(v_values) order by 1);
end $$;


-- The first time of the expression after p_after.
-- A fixed time is the first instant at which the clock shows it or a later time, so it comes once when the clocks
-- change. With a wildcard hour, every instant counts at which the clock shows a matching time.
create or replace function switchboard_private.next_cron_time(p_cron cron_fields, p_tz text, p_after timestamptz)
returns timestamptz
language plpgsql
set timezone = 'UTC'
as $$
declare
    v_local    timestamp;
    v_first    timestamptz;
    v_repeated timestamptz;
begin
    perform set_config('TimeZone', checked_time_zone(p_tz), true);
    -- If the clocks are about to be put back, earlier local times will come again.
    v_local := least(p_after::timestamp, (p_after + interval '3 hours')::timestamp - interval '3 hours');
    loop
        v_local := next_local_time(p_cron, v_local);
        v_first := first_instant(v_local);
        if p_cron.is_fixed_time or v_first::timestamp = v_local then
            if v_first > p_after then
                return least(v_first, v_repeated);
            elsif not p_cron.is_fixed_time and v_local::timestamptz > p_after then  -- the cast takes the later instant
                v_repeated := least(v_repeated, v_local::timestamptz);
            end if;
        end if;
    end loop;
end $$;


-- The first matching time after p_after on a clock that never changes.
create or replace function switchboard_private.next_local_time(p_cron cron_fields, p_after timestamp) returns timestamp
language plpgsql immutable
as $$
declare
    v_time    timestamp := date_trunc('minute', p_after) + interval '1 minute';
    v_day     boolean;
    v_weekday boolean;
begin
    loop
        v_day     := date_part('day', v_time)::integer = any (p_cron.days);
        v_weekday := date_part('dow', v_time)::integer = any (p_cron.weekdays);
        if date_part('month', v_time)::integer <> all (p_cron.months) then
            v_time := date_trunc('month', v_time) + interval '1 month';
        elsif not (case when p_cron.is_either_day then v_day or v_weekday else v_day and v_weekday end) then
            v_time := date_trunc('day', v_time) + interval '1 day';
        elsif date_part('hour', v_time)::integer <> all (p_cron.hours) then
            v_time := date_trunc('hour', v_time) + interval '1 hour';
        elsif date_part('minute', v_time)::integer <> all (p_cron.minutes) then
            v_time := v_time + interval '1 minute';
        else
            return v_time;
        end if;
    end loop;
end $$;
