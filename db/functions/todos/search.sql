-- Searching todos. There is no index for it, because every claim would have to update it. So a search reads an
-- endpoint's live todos and its newest ended ones. A whole id finds a todo of any age.

create or replace function switchboard_private.search_todos(
    p_endpoint_id uuid, p_search text, p_queue text, p_statuses todo_status[], p_limit integer, p_before uuid)
returns setof switchboard.todo
language plpgsql
as $$
declare
    v_words text[] := array(
        select '%' || like_escape(regexp_replace(word, '(?=[%_!])', '!', 'g'), '!') || '%'
        from string_to_table(p_search, ' ') word);
begin
    return query
    with candidates as (
        select * from todos t where t.endpoint_id = p_endpoint_id and (t.status = 'pending' or t.due_at is not null)
        union all
        select ended.* from unnest('{done,dead_letter}'::todo_status[]) s, lateral (
            select * from todos t where t.endpoint_id = p_endpoint_id and t.status = s and t.finished_at is not null
            order by t.id desc, t.queue desc limit 20000) ended)
    select (as_todo(t)).* from todos t
    where t.id = any (parse_uuid(p_search) || array(
            select c.id from candidates c
            where starts_with(c.id::text, lower(p_search)) or c.idempotency_key = p_search
               or concat_ws(' ', c.title, c.owner, case when c.status <> 'done' then c.result end)
                  collate "default" ilike all (v_words)))
      and t.endpoint_id = p_endpoint_id and t.id < p_before
      and (p_queue is null or t.queue = p_queue) and t.status = any (p_statuses)
    order by t.id desc limit p_limit;
end $$;
