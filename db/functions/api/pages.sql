-- Paging and filters of lists.

create or replace function switchboard_private.page_size(p_request request) returns integer
language sql immutable
as $$ select least(coalesce(checked_range('limit', (p_request.arguments->'limit')::integer, 1), 50), 200) $$;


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


-- A page of a list. Pass up to page_size + 1 items: the extra one shows that there is a next page.
create or replace function switchboard_private.page_response(p_request request, p_name text, p_items jsonb[])
returns jsonb
language sql stable
as $$
    select case when cardinality(p_items) > size
        then jsonb_build_object(p_name, p_items[:size], 'next_before', p_items[size]->'id')
        else jsonb_build_object(p_name, p_items) end
    from page_size(p_request) size
$$;
