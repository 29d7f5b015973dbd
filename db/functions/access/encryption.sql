-- For `switchboard secrets rotate`, which encrypts each signing secret with another key. The database has no keys.

create or replace function switchboard_server.list_secrets()
returns table (kind text, endpoint text, id uuid, encrypted_secret bytea)
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select s.kind, e.slug, s.id, unnest(valid_secrets(s.encrypted_secret, s.previous_secret, s.previous_until))
    from (select 'webhook' as kind, endpoint_id, id, encrypted_secret, previous_secret, previous_until from webhooks
          union all
          select 'hook', endpoint_id, id, encrypted_secret, previous_secret, previous_until from notify_hooks) s
    join endpoints e on e.id = s.endpoint_id
    where s.encrypted_secret is not null and e.revoked_at is null
$$;


-- False if p_old is no longer stored. A rotation may have made it the previous secret since it was listed.
create or replace function switchboard_server.replace_secret(p_endpoint text, p_id uuid, p_old bytea, p_new bytea)
returns boolean
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint_id uuid := (find_endpoint(p_endpoint)).id;
begin
    update webhooks w
    set encrypted_secret = case when w.encrypted_secret = p_old then p_new else w.encrypted_secret end,
        previous_secret  = case when w.previous_secret = p_old then p_new else w.previous_secret end
    where w.endpoint_id = v_endpoint_id and w.id = p_id and p_old in (w.encrypted_secret, w.previous_secret);
    if not found then
        update notify_hooks h
        set encrypted_secret = case when h.encrypted_secret = p_old then p_new else h.encrypted_secret end,
            previous_secret  = case when h.previous_secret = p_old then p_new else h.previous_secret end
        where h.endpoint_id = v_endpoint_id and h.id = p_id and p_old in (h.encrypted_secret, h.previous_secret);
    end if;
    return found;
end $$;
