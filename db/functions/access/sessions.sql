-- Signing in to the board. One-time links and sessions are rows of credentials, so call() accepts a session like a
-- token. A session is deleted together with the token or identity that started it.

-- Returns the credential of a new session, or null. p_secret is the code of a link, an operator's token, or null with
-- an OpenID Connect identity that the server has verified. A person keeps the 100 most recently used sessions.
create or replace function switchboard_server.sign_in(
    p_secret text, p_issuer text default null, p_subject text default null)
returns text
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_now    timestamptz := switchboard_private.now();
    v_secret text        := 'sbs_' || new_token();
    v_new    credentials;
begin
    if p_secret is null then
        select i.human_id, i.id, 'OpenID Connect' into v_new.human_id, v_new.identity_id, v_new.name
        from identities i where i.issuer = p_issuer and i.subject = p_subject for key share;
    elsif starts_with(p_secret, 'sbl_') then
        delete from credentials c where c.digest = hash_token(p_secret) and c.kind = 'link' and c.expires_at > v_now
        returning c.human_id, 'link' into v_new.human_id, v_new.name;
    else
        update credentials c set last_used_at = v_now
        where c.digest = hash_token(p_secret) and c.kind = 'token' and coalesce(c.expires_at, 'infinity') > v_now
        returning c.human_id, c.id, c.expires_at, concat_ws(' ', 'token', c.name)
        into v_new.human_id, v_new.parent_id, v_new.expires_at, v_new.name;
    end if;
    if not found then
        return null;
    end if;

    delete from credentials where id in (
        select c.id from credentials c where c.human_id = v_new.human_id and c.kind = 'session'
        order by c.last_used_at desc offset 99);
    insert into credentials (kind, digest, human_id, parent_id, identity_id, name, created_at, last_used_at, expires_at)
    values ('session', hash_token(v_secret), v_new.human_id, v_new.parent_id, v_new.identity_id, v_new.name, v_now,
            v_now, least(v_new.expires_at, v_now + interval '30 days'));
    return v_secret;
end $$;


create or replace function switchboard_server.sign_out(p_session text) returns void
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ delete from credentials c where c.digest = hash_token(p_session) and c.kind = 'session' $$;


create or replace function switchboard_private.op_create_sign_in_link(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_now     timestamptz := switchboard_private.now();
    v_code    text        := 'sbl_' || new_token();
    v_minutes integer     := coalesce(checked_range('minutes', (p_request.arguments->'minutes')::integer, 1, 1440), 10);
    v_link    credentials;
begin
    insert into credentials (kind, digest, human_id, created_at, expires_at)
    values ('link', hash_token(v_code), requested_human(p_request), v_now, v_now + v_minutes * interval '1 minute')
    returning * into v_link;
    perform write_audit(p_request, null, p_human_id => v_link.human_id);
    return jsonb_build_object('path', '/sign-in?code=' || v_code, 'expires_at', v_link.expires_at);
end $$;


create or replace function switchboard_private.op_list_sessions(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('sessions', array(
        select jsonb_build_object('id', c.id, 'signed_in_with', c.name, 'created_at', c.created_at,
                                  'last_used_at', c.last_used_at, 'expires_at', c.expires_at, 'human', h.name)
        from credentials c join humans h on h.id = c.human_id
        where h.id = any (people) and c.kind = 'session' and session_end(c) > switchboard_private.now()
        order by c.created_at desc))
    from listed_humans(p_request) people
$$;


create or replace function switchboard_private.op_revoke_session(p_request request) returns jsonb
language sql
as $$ select revoke_credential(p_request, 'session') $$;


create or replace function switchboard_private.op_revoke_sessions(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_human uuid := requested_human(p_request);
begin
    delete from credentials c where c.human_id = v_human and c.kind in ('link', 'session');
    perform write_audit(p_request, null, p_human_id => v_human);
    return jsonb_build_object('revoked', true);
end $$;


create or replace function switchboard_private.op_add_identity(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_identity identities;
begin
    perform check_length(name, p_request.arguments->>name, 255) from unnest(array['issuer', 'account']) name;
    insert into identities (human_id, issuer, subject, created_at)
    values (requested_human(p_request), p_request.arguments->>'issuer', p_request.arguments->>'account',
            switchboard_private.now())
    on conflict do nothing returning * into v_identity;
    if not found then
        perform raise_error('conflict', 'this account already belongs to a person; remove that identity first');
    end if;
    perform write_audit(p_request, v_identity.id::text, null, identity_json(v_identity), v_identity.human_id);
    return jsonb_build_object('identity', identity_json(v_identity));
end $$;


create or replace function switchboard_private.op_list_identities(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('identities', array(select identity_json(i) from identities i order by i.created_at))
$$;


create or replace function switchboard_private.op_remove_identity(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_identity identities;
begin
    delete from identities i where i.id = p_request.id returning * into v_identity;
    if not found then
        perform raise_not_found('identity');
    end if;
    perform write_audit(p_request, v_identity.id::text, identity_json(v_identity), null, v_identity.human_id);
    return jsonb_build_object('deleted', true);
end $$;


create or replace function switchboard_private.identity_json(p_identity identities) returns jsonb
language sql stable
as $$
    select jsonb_build_object('id', p_identity.id, 'human', h.name, 'issuer', p_identity.issuer,
                              'account', p_identity.subject, 'created_at', p_identity.created_at)
    from humans h where h.id = p_identity.human_id
$$;


create or replace function switchboard_private.session_end(p_session credentials) returns timestamptz
language sql stable
as $$ select least(p_session.expires_at, p_session.last_used_at + interval '7 days') $$;


-- For the job prune: deletes the links and sessions that have ended.
create or replace function switchboard_private.prune_sessions() returns integer
language sql
as $$
    with deleted as (
        delete from credentials where id in (
            select c.id from credentials c
            where c.kind in ('link', 'session') and session_end(c) <= switchboard_private.now()
            for update skip locked)
        returning 1)
    select count(*)::integer from deleted
$$;
