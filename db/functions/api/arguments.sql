-- Validates arguments against the part of JSON Schema that the register uses.

-- Returns the object without its empty values: many clients send null, "" or [] for an argument they do not use.
create or replace function switchboard_private.validate_object(p_schema jsonb, p_object jsonb) returns jsonb
language plpgsql
as $$
declare
    v_valid jsonb := '{}';
    v_name  text;
    v_value jsonb;
begin
    if jsonb_typeof(p_object) <> 'object' then
        perform raise_invalid('arguments', 'must be an object');
    end if;
    for v_name, v_value in select * from jsonb_each(p_object) loop
        if not p_schema->'properties' ? v_name then
            perform raise_invalid(one_line(v_name, 50), 'is not a known argument; the known ones are: '
                || coalesce((select string_agg(k, ', ') from jsonb_object_keys(p_schema->'properties') k), 'none'));
        -- These two accept any JSON. Their schema says "object" because some model providers require a type.
        elsif v_name in ('payload', 'result') and v_value <> 'null' then
            v_valid := v_valid || jsonb_build_object(v_name, v_value);
        elsif v_value not in ('null', '""', '[]') then
            v_valid := v_valid
                || jsonb_build_object(v_name, validate_value(v_name, p_schema->'properties'->v_name, v_value));
        end if;
    end loop;
    perform raise_invalid(r, 'is required')
    from jsonb_array_elements_text(p_schema->'required') r where not v_valid ? r;
    return v_valid;
end $$;


create or replace function switchboard_private.validate_value(p_name text, p_schema jsonb, p_value jsonb) returns jsonb
language plpgsql
as $$
declare
    v_type text := p_schema->>'type';
begin
    if v_type = 'integer' and jsonb_typeof(p_value) = 'number' and p_value::numeric = trunc(p_value::numeric) then
        if p_value < p_schema->'minimum' then
            perform raise_invalid(p_name, 'must be at least ' || (p_schema->>'minimum'));
        elsif p_value > p_schema->'maximum' then
            perform raise_invalid(p_name, 'must be at most ' || (p_schema->>'maximum'));
        end if;
        return to_jsonb(least(p_value::numeric, 1e9)::integer);
    elsif jsonb_typeof(p_value) <> v_type then
        perform raise_invalid(p_name, 'must be of type ' || v_type);
    elsif v_type = 'object' then
        return validate_object(p_schema, p_value);
    elsif v_type = 'array' then
        perform validate_value(p_name || '[]', p_schema->'items', item) from jsonb_array_elements(p_value) item;
    elsif not p_schema->'enum' @> p_value then
        perform raise_invalid(p_name, 'must be one of: ' || translate(p_schema->>'enum', '[]"', ''));
    elsif p_schema->>'format' = 'date-time' then
        perform check_time(p_name, parse_time(p_name, p_value #>> '{}'));
    elsif p_schema ? 'maxLength' then
        perform check_length(p_name, p_value #>> '{}', (p_schema->'maxLength')::integer);
    end if;
    return p_value;
end $$;


create or replace function switchboard_private.page_size(p_request request) returns integer
language sql immutable
as $$ select least(coalesce((p_request.arguments->'limit')::integer, 50), 200) $$;


-- Lists are sorted by id, newest first. A page holds the ids below this one; a malformed id gives an empty page.
create or replace function switchboard_private.page_start(p_request request) returns uuid
language sql immutable
as $$
    select coalesce(parse_uuid(coalesce(p_request.arguments->>'before', 'ffffffff-ffff-ffff-ffff-ffffffffffff')),
                    '00000000-0000-0000-0000-000000000000')
$$;


-- True if the caller left the filter out, or gave this value.
create or replace function switchboard_private.matches_filter(p_request request, p_name text, p_value text)
returns boolean
language sql immutable
as $$ select not p_request.arguments ? p_name or p_request.arguments->>p_name = p_value $$;
