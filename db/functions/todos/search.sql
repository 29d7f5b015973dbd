-- Searching todos. There is no index for it, because every claim would have to update it. So a search reads the live
-- todos and the newest 20,000 ended ones of the chosen endpoints and statuses. A whole id finds a todo of any age.

-- The ids of the matching todos, in no order.
create or replace function switchboard_private.search_todos(
    p_endpoint_ids uuid[], p_queues text[], p_statuses todo_status[], p_search text)
returns uuid[]
language plpgsql stable
set plan_cache_mode = force_custom_plan  -- removes the comparisons that this search does not need
as $$
declare
    v_from     uuid;
    v_is_ascii boolean := octet_length(p_search) = length(p_search);
    v_id_part  text    := substring(lower(p_search) from '^([0-9a-f-]{4,36})$');
    v_patterns text[]  := array(
        select '%' || like_escape(regexp_replace(word, '(?=[%_!])', '!', 'g'), '!') || '%'
        from string_to_table(lower(p_search), ' ') word);
begin
    if (select t.endpoint_id = any (p_endpoint_ids) and t.status = any (p_statuses)
               and (p_queues is null or t.queue = any (p_queues))
        from todos t where t.id = parse_uuid(p_search)) then
        return array[p_search::uuid];
    end if;

    v_from   := coalesce(nth_ended_todo(p_endpoint_ids, p_statuses, 20001), '00000000-0000-0000-0000-000000000000');
    p_queues := coalesce(p_queues, array(select distinct name from queues where endpoint_id = any (p_endpoint_ids)));
    return array(
        select t.id from (  -- each branch matches one range of an index
            select * from todos where status = 'claimed' and due_at is not null
            union all
            select * from todos where status in ('pending', 'scheduled', 'blocked', 'retrying')
            union all
            select * from todos where status in ('done', 'canceled', 'dead_letter') and id > v_from) t,
        lateral (select t.title || coalesce(' ' || case when t.status not in ('pending', 'scheduled', 'claimed', 'done')
                                                        then result_text(t.result) end, '')
                                || coalesce(' ' || t.owner, '')) s (searched)
        where t.endpoint_id = any (p_endpoint_ids) and t.status = any (p_statuses) and t.queue = any (p_queues)
          and (p_search in (t.idempotency_key, t.concurrency_key, t.assignee) or strpos(t.id::text, v_id_part) > 0
               -- "C" is faster, but knows only the letters A to Z.
               or case when v_is_ascii then lower(searched collate "C") like all (v_patterns)
                       else lower(searched collate "default") like all (v_patterns) end));
end $$;


-- The id of the ended todo at p_position, counted from the newest. Null if there are fewer.
create or replace function switchboard_private.nth_ended_todo(
    p_endpoint_ids uuid[], p_statuses todo_status[], p_position integer)
returns uuid
language sql stable
as $$
    select t.id from queues q, unnest(p_statuses) s,
    lateral (select id from newest_todos(q.endpoint_id, q.name, s) limit p_position) t
    where q.endpoint_id = any (p_endpoint_ids) and s in ('done', 'canceled', 'dead_letter')
    order by t.id desc offset p_position - 1 limit 1
$$;
