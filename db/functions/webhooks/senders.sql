-- What differs between senders: how far they are trusted, and where a delivery has its id, type, actor and title.
-- Signatures are checked by the server, which has the key to the secrets.

create or replace function switchboard_private.sender_trust(p_source_type text) returns text
language sql immutable
as $$ select case p_source_type when 'open' then 'open' when 'generic' then 'token' else 'signed' end $$;


-- The sender's id of a delivery, or else the digest of its body.
create or replace function switchboard_private.find_delivery_id(p_event events, p_json jsonb) returns text
language plpgsql stable
as $$
declare
    v_id text := case p_event.source_type
        when 'github'   then scalar_text(p_event.headers->'x-github-delivery')
        when 'gitea'    then scalar_text(p_event.headers->'x-gitea-delivery')
        when 'standard' then scalar_text(p_event.headers->'webhook-id')
        when 'stripe'   then scalar_text(p_json->'id')
        when 'slack'    then scalar_text(p_json->'event_id')
        when 'cairn'    then scalar_text(p_json->'event_id')
        else coalesce(scalar_text(p_event.headers->'x-delivery-id'), scalar_text(p_event.headers->'webhook-id'))
    end;
begin
    return case when v_id is null then encode(sha256(p_event.body), 'hex')
                when octet_length(v_id) > 256 then encode(hash_token(v_id), 'hex')
                else v_id end;
end $$;


create or replace function switchboard_private.find_event_type(p_event events, p_json jsonb) returns text
language sql immutable
as $$
    select one_line(case p_event.source_type
        when 'github' then p_event.headers->>'x-github-event'
        when 'gitea'  then p_event.headers->>'x-gitea-event'
        when 'slack'  then coalesce(scalar_text(p_json #> '{event,type}'), scalar_text(p_json->'type'))
        else coalesce(scalar_text(p_json->'type'), scalar_text(p_json->'event'))
    end, 128)
$$;


-- The names of the account that caused an event. A Slack bot has several.
create or replace function switchboard_private.find_actors(p_event events, p_json jsonb) returns text[]
language plpgsql immutable
as $$
declare
    v_paths text[] := case
        when p_event.source_type in ('github', 'gitea') then array['sender.login']
        when p_event.source_type = 'slack'
            then '{event.user, event.bot_id, event.message.user, event.message.bot_id, user.id}'
        else '{actor, actor.login, actor.id, sender, sender.login, sender.id}' end;
begin
    return array(select one_line(actor, 200)
                 from unnest(v_paths) path, scalar_text(p_json #> string_to_array(path, '.')) actor
                 where actor is not null);
end $$;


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
            coalesce(scalar_text(p_json #> '{repository,full_name}'), p_event.source_type),
            replace(p_event.event_type, '_', ' '), '#' || scalar_text(v_item->'number'), scalar_text(p_json->'action'),
            regexp_replace(scalar_text(p_json->'ref'), '^refs/(heads|tags)/', ''));
        v_summary := coalesce(scalar_text(v_item->'title'), scalar_text(v_item->'name'),
                              split_part(scalar_text(p_json #> '{head_commit,message}'), E'\n', 1));
    else
        v_prefix  := concat_ws(' ', p_event.source_type, coalesce(p_event.event_type, 'delivery'));
        v_summary := coalesce(scalar_text(p_json->'title'), scalar_text(p_json->'subject'),
            scalar_text(p_json->'summary'), scalar_text(p_json #> '{event,text}'), scalar_text(p_json->'message'));
    end if;
    return coalesce(nullif(one_line(concat_ws(': ', v_prefix, v_summary), 500), ''), 'delivery');
end $$;


-- A string or number as text. Null for an empty string and for any other kind of value.
create or replace function switchboard_private.scalar_text(p_value jsonb) returns text
language sql immutable
as $$ select case when jsonb_typeof(p_value) in ('string', 'number') then nullif(p_value #>> '{}', '') end $$;
