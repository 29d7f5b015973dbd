-- What differs between senders: how far they are trusted, and where a delivery has its id, type, actor and title.
-- Signatures are checked by the server, which has the key to the secrets.

create or replace function switchboard_private.source_types() returns text[]
language sql immutable
as $$ select array['github', 'gitea', 'stripe', 'slack', 'standard', 'cairn', 'generic', 'open'] $$;


create or replace function switchboard_private.sender_trust(p_source_type text) returns text
language sql immutable
as $$ select case p_source_type when 'open' then 'open' when 'generic' then 'token' else 'signed' end $$;


-- Sets the type, the actor and the delivery id. Without the sender's id, that is the digest of the body.
create or replace function switchboard_private.identify_event(p_event events, p_json jsonb) returns events
language plpgsql stable
as $$
declare
    v_id text := case p_event.source_type
        when 'github'   then first_text(p_event.headers, '{x-github-delivery}')
        when 'gitea'    then first_text(p_event.headers, '{x-gitea-delivery}')
        when 'standard' then first_text(p_event.headers, '{webhook-id}')
        when 'stripe'   then first_text(p_json, '{id}')
        when 'slack'    then first_text(p_json, '{event_id}')
        when 'cairn'    then first_text(p_json, '{event_id}')
        else first_text(p_event.headers, '{x-delivery-id, webhook-id}') end;
begin
    p_event.delivery_id := case when v_id is null then encode(sha256(p_event.body), 'hex')
                                when octet_length(v_id) > 256 then encode(hash_token(v_id), 'hex') else v_id end;
    p_event.actor       := one_line(first_text(p_json, actor_paths(p_event.source_type)), 200);
    p_event.event_type  := one_line(case p_event.source_type
        when 'github' then first_text(p_event.headers, '{x-github-event}')
        when 'gitea'  then first_text(p_event.headers, '{x-gitea-event}')
        when 'slack'  then first_text(p_json, '{event.type, type}')
        else first_text(p_json, '{type, event}') end, 128);
    return p_event;
end $$;


-- Where the names of the account that caused an event are. A Slack bot has several.
create or replace function switchboard_private.actor_paths(p_source_type text) returns text[]
language sql immutable
as $$
    select case when p_source_type in ('github', 'gitea') then array['sender.login']
        when p_source_type = 'slack'
            then '{event.user, event.bot_id, event.message.user, event.message.bot_id, user.id}'
        else '{actor, actor.login, actor.id, sender, sender.login, sender.id}' end
$$;


-- For example "example/project pull request #2 opened: Fix the build", or "stripe invoice.paid".
create or replace function switchboard_private.event_title(p_event events, p_json jsonb) returns text
language plpgsql stable
as $$
declare
    v_item    jsonb := coalesce(p_json->'pull_request', p_json->'issue', p_json->'discussion', p_json->'release',
                                p_json->'workflow_run', p_json->'check_run');
    v_prefix  text;
    v_summary text;
begin
    if p_event.source_type in ('github', 'gitea') then
        v_prefix := concat_ws(' ',
            coalesce(first_text(p_json, '{repository.full_name}'), p_event.source_type),
            replace(p_event.event_type, '_', ' '), '#' || first_text(v_item, '{number}'),
            first_text(p_json, '{action}'), regexp_replace(first_text(p_json, '{ref}'), '^refs/(heads|tags)/', ''));
        v_summary := coalesce(first_text(v_item, '{title, name}'),
                              split_part(first_text(p_json, '{head_commit.message}'), E'\n', 1));
    else
        v_prefix  := concat_ws(' ', p_event.source_type, coalesce(p_event.event_type, 'delivery'));
        v_summary := first_text(p_json, '{title, subject, summary, event.text, message}');
    end if;
    return coalesce(nullif(one_line(concat_ws(': ', v_prefix, v_summary), 500), ''), 'delivery');
end $$;


-- The first of these paths that holds a number or a string other than "".
create or replace function switchboard_private.first_text(p_json jsonb, p_paths text[]) returns text
language plpgsql immutable
as $$
begin
    return (select value #>> '{}'
            from unnest(p_paths) path, jsonb_extract_path(p_json, variadic string_to_array(path, '.')) value
            where jsonb_typeof(value) in ('string', 'number') and value <> '""' limit 1);
end $$;
