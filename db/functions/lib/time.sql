-- The clock, and ids that sort by time.

-- Always call this with its schema: a plain now() is PostgreSQL's, the start of the transaction. Read it into a
-- variable first, because a volatile function in WHERE cannot use an index. Tests replace it.
create or replace function switchboard_private.now() returns timestamptz
language sql
as $$ select pg_catalog.clock_timestamp() $$;


-- A version 7 UUID (RFC 9562): milliseconds, the version with the microseconds, and the variant with random bits.
create or replace function switchboard_private.new_id(p_at timestamptz) returns uuid
language plpgsql
as $$
declare
    v_microseconds bigint := (date_part('epoch', p_at) * 1000000)::bigint;
begin
    return (lpad(to_hex(((v_microseconds / 1000) << 16) + x'7000'::integer + v_microseconds % 1000), 16, '0')
            || to_hex(x'8000000000000000'::bigint | (random() * 2 ^ 62)::bigint))::uuid;
end $$;


create or replace function switchboard_private.parse_time(p_field text, p_text text) returns timestamptz
language plpgsql
as $$
begin
    if p_text !~* '^[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9:.]+(Z|[+-][0-9:]+)$' then
        raise invalid_datetime_format;
    end if;
    return p_text::timestamptz;
exception when data_exception then
    perform raise_invalid(p_field, 'must be a time with a zone, such as 2030-01-31T18:00:00Z');
    return null;
end $$;
