-- Checks of arguments. Each raises an error that names the field.
-- Creates, claims and completions call them only after a cheaper inline test has found something to check.

-- Checks the keys of a JSON object and the types of their values, so that casting them is safe. Returns the object
-- without its empty values: many clients send null, "" or [] for an argument that they do not use.
-- p_types: for each key, one of string, date-time, integer, boolean, array (of strings), object and any.
-- p_limits: the longest string or array for each key, and under "key[]" the longest string in an array.
create or replace function switchboard_private.checked_object(
    p_field text, p_object jsonb, p_types jsonb, p_required text[] default null, p_limits jsonb default null)
returns jsonb
language plpgsql
as $$
declare
    v_name  text;
    v_value jsonb;
    v_type  text;
    v_limit integer;
begin
    if jsonb_typeof(p_object) is distinct from 'object' then
        perform raise_invalid(p_field, 'must be an object');
    end if;
    for v_name, v_value, v_type, v_limit in
        select key, value, p_types->>key, (p_limits->key)::integer from jsonb_each(p_object)
    loop
        if v_type is null then
            perform raise_invalid(one_line(v_name, 50), 'is not a known argument; see the view operations');
        elsif v_value = 'null' or (v_value in ('""', '[]') and v_type <> 'any') then
            p_object := p_object - v_name;
        elsif jsonb_typeof(v_value) = 'string' and v_type <> 'array' and length(p_object->>v_name) > v_limit then
            perform check_length(v_name, p_object->>v_name, v_limit);
        elsif v_type = 'date-time' and jsonb_typeof(v_value) = 'string' then
            perform check_time(v_name, parse_time(v_name, v_value #>> '{}'));
        elsif v_type = 'integer' and v_value @? 'strict $ ? (@.type() == "number" && @ == @.floor())' then
            p_object[v_name] := to_jsonb(greatest(least(v_value::numeric, 1e9), -1e9)::integer);
        elsif v_type not in ('any', jsonb_typeof(v_value)) then
            perform raise_invalid(v_name, 'must be of type ' || v_type);
        elsif v_type = 'array' then
            v_limit := coalesce(v_limit, 1000);
            if v_value->v_limit is not null or v_value @? 'strict $[*] ? (@.type() != "string")' then
                perform raise_invalid(v_name, format('must be an array of at most %s strings', v_limit));
            end if;
            perform check_length(v_name || '[]', item, (p_limits->(v_name || '[]'))::integer)
            from jsonb_array_elements_text(v_value) item;
        end if;
    end loop;
    perform raise_invalid(name, 'is required') from unnest(p_required) name where not p_object ? name;
    return p_object;
end $$;


create or replace function switchboard_private.checked_range(
    p_field text, p_value integer, p_min integer, p_max integer default null)
returns integer
language plpgsql immutable
as $$
begin
    if p_value < p_min or p_value > p_max then
        perform raise_invalid(p_field, concat('must be at least ', p_min, ' and at most ' || p_max));
    end if;
    return p_value;
end $$;


create or replace function switchboard_private.checked_choice(p_field text, p_value text, p_choices text[]) returns text
language plpgsql immutable
as $$
begin
    if p_value <> all (p_choices) then
        perform raise_invalid(p_field, 'must be one of: ' || array_to_string(p_choices, ', '));
    end if;
    return p_value;
end $$;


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
declare
    v_numbers record;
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
        end if;
        -- The numbers are measured one by one, before the whole value becomes text: 1e131000 takes 131 kB there.
        select bool_or(is_huge) as has_huge, sum(length(n::text)) filter (where not is_huge) as length into v_numbers
        from (select n, abs(n::numeric) >= 1e1000 or scale(n::numeric) > 1000 as is_huge
              from jsonb_array_elements(jsonb_path_query_array(p_value, 'strict $.** ? (@.type() == "number")')) n) x;
        if v_numbers.has_huge then
            perform raise_invalid(p_field, 'must not contain a number of more than 1,000 digits');
        elsif (case when v_numbers.length > 262144 then false else octet_length(p_value::text) <= 262144 end) then
            return p_value;
        end if;
    end if;
    perform raise_error('too_large', p_field || ' must be at most 256 KiB; store it elsewhere and send a link',
                        jsonb_build_object('field', p_field));
    return null;
end $$;
