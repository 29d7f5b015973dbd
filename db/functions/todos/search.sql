-- Searching todos. There is no index for it, because every claim would have to update it. So a search reads the live
-- todos and the newest 20,000 ended ones of the chosen endpoints and statuses. A whole id finds a todo of any age.

-- The ids of the matching todos, in no order.
create or replace function switchboard_private.search_todos(
    p_endpoint_ids uuid[], p_queues text[], p_statuses todo_status[], p_search text)
returns uuid[]
language plpgsql stable
set plan_cache_mode = force_custom_plan  -- removes the comparisons that this search does not need
set enable_indexscan = off               -- a bitmap scan reads each page once
as $$
declare
    v_from     uuid;
    v_is_ascii boolean := octet_length(p_search) = length(p_search);
    v_id_part  text    := substring(lower(p_search) from '^([0-9a-f-]{4,36})$');
    v_patterns text[]  := array(
        select '%' || like_escape(regexp_replace(word, '(?=[%_!])', '!', 'g'), '!') || '%'
        from string_to_table(lower(p_search), ' ') word);
begin
    perform from todos t
    where t.id = parse_uuid(p_search) and (t.endpoint_id = any (p_endpoint_ids) and t.status = any (p_statuses)) is true
      and (p_queues is null or t.queue = any (p_queues));
    if found then
        return array[p_search::uuid];
    end if;

    v_from := search_start(p_endpoint_ids, p_statuses);
    return array(
        select t.id from (  -- each branch matches one partial index
            select * from todos where status = 'pending' and 'pending' = any (p_statuses)
            union all
            select * from todos where status = any (p_statuses) and due_at is not null
            union all
            select * from todos where status = any (p_statuses) and finished_at is not null and id > v_from) t
        where t.endpoint_id = any (p_endpoint_ids) and (p_queues is null or is_in_queues(t.queue, p_queues))
          and (t.idempotency_key = p_search or strpos(t.id::text, v_id_part) > 0
               -- "C" is faster, but knows only the letters A to Z.
               or case when v_is_ascii
                  then lower(searched_text(t.status, t.title, t.result, t.owner) collate "C") like all (v_patterns)
                  else lower(searched_text(t.status, t.title, t.result, t.owner) collate "default")
                       like all (v_patterns) end));
end $$;


create or replace function switchboard_private.searched_text(
    p_status todo_status, p_title text, p_result jsonb, p_owner text)
returns text
language sql immutable
as $$
    select case when p_status in ('retrying', 'dead_letter', 'blocked')
                then p_title || ' ' || coalesce(result_text(p_result), '') else p_title end
        || coalesce(' ' || p_owner, '')
$$;


-- An id above which there are at least 20,000 ended todos. The index has one list for each endpoint and status. This
-- merges them in steps of 200 todos, always continuing in the list whose position is the newest.
create or replace function switchboard_private.search_start(p_endpoint_ids uuid[], p_statuses todo_status[])
returns uuid
language plpgsql stable
set plan_cache_mode = force_generic_plan
set enable_indexscan = on set enable_sort = off set enable_incremental_sort = off
as $$
declare
    v_positions uuid[] := array(select older from unnest(p_endpoint_ids) e, unnest(p_statuses) s,
                                skip_ended_todos(e, s, 'ffffffff-ffff-ffff-ffff-ffffffffffff') older);
    v_newest    uuid;
begin
    for v_step in 0..100 loop
        select id into v_newest from unnest(v_positions) id order by id desc limit 1;
        if not found then
            return '00000000-0000-0000-0000-000000000000';
        end if;
        v_positions := array_remove(v_positions, v_newest) || array(
            select older from todos t, skip_ended_todos(t.endpoint_id, t.status, t.id) older where t.id = v_newest);
    end loop;
    return v_newest;
end $$;


-- The 200th id below p_before, or no row.
create or replace function switchboard_private.skip_ended_todos(p_endpoint_id uuid, p_status todo_status, p_before uuid)
returns setof uuid
language sql stable
as $$
    select t.id from todos t
    where t.endpoint_id = p_endpoint_id and t.status = p_status and t.finished_at is not null and t.id < p_before
    order by t.id desc, t.queue desc offset 199 limit 1
$$;
