-- Searching todos. There is no index for it, because every claim would have to update it. So a search reads the live
-- todos and the newest 20,000 ended ones of the chosen endpoints and statuses. A whole id finds a todo of any age.

-- The ids of the matching todos, in no order.
create or replace function switchboard_private.search_todos(
    p_endpoint_ids uuid[], p_queues text[], p_statuses todo_status[], p_search text)
returns setof uuid
language plpgsql stable
set plan_cache_mode = force_custom_plan  -- removes the comparisons that this search does not need
set enable_sort = off set enable_incremental_sort = off
as $$
declare
    v_from     uuid;
    v_is_ascii boolean := octet_length(p_search) = length(p_search);
    v_id_part  text    := substring(lower(p_search) from '^([0-9a-f-]{4,36})$');
    v_patterns text[]  := array(
        select '%' || like_escape(regexp_replace(word, '(?=[%_!])', '!', 'g'), '!') || '%'
        from string_to_table(lower(p_search), ' ') word);
begin
    return query
    select t.id from todos t
    where t.id = parse_uuid(p_search) and (t.endpoint_id = any (p_endpoint_ids) and t.status = any (p_statuses)) is true
      and (p_queues is null or t.queue = any (p_queues));
    if found then
        return;
    end if;

    v_from := search_start(p_endpoint_ids, p_statuses);
    return query
    select t.id from unnest(p_endpoint_ids) e, unnest(p_statuses) s, lateral (
        select c.id from todos_with_status(e, s, v_from) c
        where (p_queues is null or c.queue = any (p_queues))
          and (c.idempotency_key = p_search or strpos(c.id::text, v_id_part) > 0
               -- "C" is several times faster, but knows only the letters A to Z.
               or case when v_is_ascii then lower(searched_text(c) collate "C") like all (v_patterns)
                       else lower(searched_text(c) collate "default") like all (v_patterns) end)
        offset 0) t;
end $$;


create or replace function switchboard_private.searched_text(p_todo todos) returns text
language sql immutable
as $$
    select case when p_todo.status in ('retrying', 'dead_letter', 'blocked')
                then p_todo.title || ' ' || coalesce(result_text(p_todo.result), '') else p_todo.title end
        || coalesce(' ' || p_todo.owner, '')
$$;


-- The id above which there are at least 20,000 ended todos. Sorting only every 500th id is faster than sorting all.
create or replace function switchboard_private.search_start(p_endpoint_ids uuid[], p_statuses todo_status[])
returns uuid
language sql stable
as $$
    with recursive samples (endpoint_id, status, id, number) as (
        select e, s, uuid 'ffffffff-ffff-ffff-ffff-ffffffffffff', 0 from unnest(p_endpoint_ids) e, unnest(p_statuses) s
        union all
        select s.endpoint_id, s.status, older.id, s.number + 1 from samples s, lateral (
            select t.id from todos t
            where t.endpoint_id = s.endpoint_id and t.status = s.status and t.finished_at is not null and t.id < s.id
            order by t.id desc, t.queue desc offset 499 limit 1) older
        where s.number <= 40)
    select coalesce((select id from samples where number > 0 order by id desc offset 40 limit 1),
                    '00000000-0000-0000-0000-000000000000')
$$;
