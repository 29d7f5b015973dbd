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
as $$ select first_page(p_name, p_items, page_size(p_request)) $$;


-- A page of a list that is not sorted by id. The items may be in any order, and may include those of earlier pages.
create or replace function switchboard_private.sorted_page(
    p_request request, p_name text, p_items jsonb[], p_limit integer default null)
returns jsonb
language sql stable
as $$
    select first_page(p_name, array(select item from unnest(p_items) item where follows_before(p_request, p_name, item)
                                    order by page_key(p_name, item) collate "C"), p_limit)
$$;


create or replace function switchboard_private.follows_before(p_request request, p_name text, p_item jsonb)
returns boolean
language sql stable
as $$
    select not p_request.arguments ? 'before' or page_key(p_name, p_item) collate "C" > p_request.arguments->>'before'
$$;
