-- Checks of arguments. Each raises an error that names the field.
-- Creates, claims and completions call them only after a cheaper inline test has found something to check.

create or replace function switchboard_private.check_length(p_field text, p_value text, p_max integer) returns void
language plpgsql
as $$
begin
    if length(p_value) > p_max then
        perform raise_invalid(p_field, format('must be at most %s characters long', p_max));
    end if;
end $$;


-- PostgreSQL accepts times such as 'infinity', which many drivers cannot read back.
create or replace function switchboard_private.check_time(p_field text, p_value timestamptz) returns void
language plpgsql
as $$
begin
    if p_value >= '9999-01-01Z' then
        perform raise_invalid(p_field, 'must be before the year 9999');
    end if;
end $$;


create or replace function switchboard_private.check_name(p_field text, p_name text) returns void
language plpgsql
as $$
begin
    if p_name is null or p_name !~ '^[a-z0-9][a-z0-9._-]{0,62}$' then
        perform raise_invalid(p_field, 'must be 1 to 63 lowercase letters, digits, dots, underscores or hyphens, '
                                       'and start with a letter or digit');
    end if;
end $$;


create or replace function switchboard_private.check_queue(p_endpoint endpoints, p_queue text) returns void
language plpgsql
as $$
begin
    perform check_name('queue', p_queue);
    if p_queue <> all (p_endpoint.queues) then
        perform raise_error('forbidden', 'this endpoint has no such queue; use one of its queues or ask its owner to '
                                         'add it', '{"field": "queue"}');
    end if;
end $$;


-- Returns a payload or result unchanged if it is within the limits.
create or replace function switchboard_private.checked_json(p_field text, p_value jsonb) returns jsonb
language plpgsql strict
as $$
begin
    -- Most values are too small to break any limit.
    if pg_column_size(p_value) < 500 and octet_length(p_value::text) < 1000 and p_value <> 'null' then
        return p_value;
    end if;

    if pg_column_size(p_value) <= 2000000 then  -- anything larger is over the limit, and slow to examine
        if p_value = 'null' then
            perform raise_invalid(p_field, 'must not be JSON null; leave it out instead');
        elsif p_value @? 'strict $.**{64} ? (@.type() == "array" || @.type() == "object")' then
            perform raise_invalid(p_field, 'must be nested at most 64 levels deep');
        -- Numbers are checked before the length of the text, because 1e131000 takes 131 kB as text.
        elsif exists (select from jsonb_array_elements(
                          jsonb_path_query_array(p_value, 'strict $.** ? (@.type() == "number")')) n
                      where abs(n::numeric) >= 1e1000 or scale(n::numeric) > 1000) then
            perform raise_invalid(p_field, 'must not contain a number of more than 1,000 digits');
        elsif octet_length(p_value::text) <= 262144 then
            return p_value;
        end if;
    end if;
    perform raise_error('too_large', p_field || ' must be at most 256 KiB; store it elsewhere and send a link',
                        jsonb_build_object('field', p_field));
    return null;
end $$;
