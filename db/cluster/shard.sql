-- The only thing that a cluster adds to a shard. The other files in this folder are for the proxy.

create schema if not exists switchboard_shard authorization switchboard_owner;
set local role switchboard_owner;

-- The person who owns a key, if that person is on this shard. A worker can only ask about its own login.
create or replace function switchboard_shard.find_owner(p_kind text, p_key text) returns uuid
language plpgsql stable security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_id     uuid  := parse_uuid(p_key);
    v_digest bytea := case when p_kind in ('credential', 'webhook') then decode(p_key, 'hex') end;
begin
    if not (select sees_all from reader) and (p_kind, p_key) is distinct from ('login', session_user::text) then
        return null;
    end if;
    return case p_kind
        when 'person'     then (select id from humans where name = p_key or id = v_id)
        when 'endpoint'   then (select human_id from endpoints where slug = p_key or id = v_id)
        when 'credential' then (select human_id from credentials where digest = v_digest)
        when 'identity'   then (select human_id from identities where array[issuer, subject]::text = p_key)
        when 'login'      then (select e.human_id from bound_logins b join endpoints e on e.id = b.endpoint_id
                                where b.login = p_key)
        when 'webhook'    then (select e.human_id from webhooks w join endpoints e on e.id = w.endpoint_id
                                where v_digest in (w.token_digest, w.previous_digest))
        when 'id'         then coalesce(
            (select e.human_id from todos x join endpoints e on e.id = x.endpoint_id where x.id = v_id),
            (select e.human_id from events x join endpoints e on e.id = x.endpoint_id where x.id = v_id limit 1),
            (select e.human_id from webhooks x join endpoints e on e.id = x.endpoint_id where x.id = v_id),
            (select e.human_id from notify_hooks x join endpoints e on e.id = x.endpoint_id where x.id = v_id),
            (select human_id from credentials where id = v_id),
            (select human_id from identities where id = v_id))
    end;
end $$;

grant usage on schema switchboard_shard to switchboard_app, switchboard_readonly, switchboard_worker;
