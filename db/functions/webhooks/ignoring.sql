-- A webhook can ignore deliveries by their actor (the account that caused the event), their type or a field.

-- The first rule that matches, such as "actor review-bot". Null if the delivery is to become a todo.
create or replace function switchboard_private.matching_ignore_rule(p_webhook webhooks, p_event events, p_json jsonb)
returns text
language plpgsql stable
as $$
begin
    return coalesce(
        (select 'actor ' || rule from unnest(p_webhook.ignore_actors) rule
         where lower(rule) in (select lower(one_line(first_text(p_json, array[path]), 200))
                               from unnest(actor_paths(p_event.source_type)) path) limit 1),
        (select 'event ' || rule from unnest(p_webhook.ignore_events) rule
         where rule in (p_event.event_type, p_event.event_type || '.' || first_text(p_json, '{action}')) limit 1),
        (select 'field ' || rule from unnest(p_webhook.ignore_fields) rule, split_part(rule, '=', 1) path
         cross join jsonb_extract_path(p_json, variadic string_to_array(path, '.')) value
         where (rule = path and value <> 'null')  -- a long list or object equals no rule, so it is not turned into text
            or rule = path || '=' || case when pg_column_size(value) < 200 then value #>> '{}'
                                          else first_text(p_json, array[path]) end limit 1));
end $$;


-- The rules in an argument, or p_current if it was left out. An empty list counts as left out, so "none" clears them.
create or replace function switchboard_private.ignore_rules(p_request request, p_name text, p_current text[])
returns text[]
language plpgsql
as $$
declare
    v_rules text[] := text_array(p_request.arguments->p_name);
begin
    if '' = any (v_rules) then
        perform raise_invalid(p_name, 'must have no empty entry; pass "none" to clear it');
    elsif exists (select from unnest(v_rules) rule where rule ~ E'^\\s|\\s$|[\r\n]') then
        perform raise_invalid(p_name, 'must have no entry with a line break, or with a space at its start or end');
    end if;
    return coalesce(array_remove(v_rules, 'none'), p_current);
end $$;
