-- The size and the order of pages. The proxy of a cluster also loads this file.

-- The first p_limit items that fit into 1 MB, but at least one. next_before is set if there are more.
create or replace function switchboard_private.first_page(
    p_name text, p_items jsonb[], p_limit integer default null, p_has_more boolean default false)
returns jsonb
language plpgsql stable
as $$
declare
    v_count integer := 0;
    v_bytes integer := 0;
begin
    while v_count < least(cardinality(p_items), p_limit) loop
        v_bytes := v_bytes + octet_length(p_items[v_count + 1]::text);
        exit when v_bytes > 1000000 and v_count > 0;
        v_count := v_count + 1;
    end loop;
    return jsonb_build_object(p_name, p_items[:v_count]) || case when p_has_more or v_count < cardinality(p_items)
        then jsonb_build_object('next_before', page_key(p_name, p_items[v_count])) else '{}' end;
end $$;


-- The position of an item in its list. Most lists are sorted by id. The others have a key that is safe in a URL.
create or replace function switchboard_private.page_key(p_name text, p_item jsonb) returns text
language sql stable
as $$
    select coalesce(encode(convert_to(case
        when p_name = 'humans'              then p_item->>'name'
        when p_name = 'endpoints'           then p_item->>'slug'
        when p_name = 'schedules'           then concat_ws(' ', p_item->>'endpoint', p_item->>'name')
        when p_name in ('queues', 'totals') then concat_ws(' ', p_item->>'endpoint', p_item->>'queue',
                                                           p_item->>'counter')
        when p_name in ('questions', 'claims', 'webhooks', 'hooks', 'tokens', 'sessions', 'identities')
        then coalesce(p_item->>'asked_at', p_item->>'claimed_at', p_item->>'created_at') || (p_item->>'id')
    end, 'UTF8'), 'hex'), p_item->>'id')
$$;


-- For a list in a report, which has no pages: its first 1,000 items, and whether there are more.
create or replace function switchboard_private.first_items(p_name text, p_items jsonb[]) returns jsonb
language sql stable
as $$
    select jsonb_build_object(p_name, p_items[:1000])
        || case when cardinality(p_items) > 1000 then jsonb '{"truncated": true}' else '{}' end
$$;
