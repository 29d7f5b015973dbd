-- Text helpers. Backslashes appear only in E'' strings, which mean the same whatever the caller's settings are.

create or replace function switchboard_private.shorten(p_text text, p_length integer) returns text
language sql immutable
as $$ select case when length(p_text) > p_length then left(p_text, p_length - 1) || '…' else p_text end $$;


-- Replaces line breaks, control characters and changes of writing direction with a space, then shortens.
create or replace function switchboard_private.one_line(p_text text, p_length integer) returns text
language sql immutable
as $$
    select shorten(
        btrim(regexp_replace(shorten(p_text, 4000),
                             E'[\\u0001-\\u0020\\u007F-\\u009F\\u2028-\\u202E\\u2066-\\u2069]+', ' ', 'g')),
        p_length)
$$;


-- Null if the text is not a UUID.
create or replace function switchboard_private.parse_uuid(p_text text) returns uuid
language plpgsql immutable
as $$
begin
    return case when p_text ~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' then p_text::uuid end;
end $$;


-- Null if the bytes are not text.
create or replace function switchboard_private.parse_utf8(p_bytes bytea) returns text
language plpgsql stable
as $$
begin
    return convert_from(p_bytes, 'UTF8');
exception when data_exception then
    return null;
end $$;


-- A JSON array of strings as a sorted array without duplicates. Null if it is missing or empty.
create or replace function switchboard_private.text_array(p_array jsonb) returns text[]
language sql immutable
as $$ select array_agg(distinct value collate "C") from jsonb_array_elements_text(p_array) $$;
