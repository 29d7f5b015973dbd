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
    v_now     timestamptz := switchboard_private.now();
    v_secret  text        := 'sbs_' || new_token();
    v_new     credentials;
    v_request request;
begin
    if p_secret is null then
        select i.human_id, i.id, array[i.id], 'OpenID Connect ' || coalesce(i.name, i.subject)
        into v_new.human_id, v_new.identity_id, v_new.origin_ids, v_new.name
        from identities i where i.issuer = p_issuer and i.subject = p_subject for key share;
    elsif starts_with(p_secret, 'sbl_') then
        delete from credentials c where c.digest = hash_token(p_secret) and c.kind = 'link' and c.expires_at > v_now
        returning c.human_id, c.id, c.origin_ids, c.created_by, concat_ws(' ', 'link', c.name)  -- it keeps the id
        into v_new.human_id, v_new.id, v_new.origin_ids, v_new.created_by, v_new.name;
    else
        update credentials c set last_used_at = v_now
        where c.digest = hash_token(p_secret) and c.kind = 'token' and coalesce(c.expires_at, 'infinity') > v_now
        returning c.human_id, c.id, c.identity_id, c.origin_ids || c.id, c.expires_at, concat_ws(' ', 'token', c.name)
        into v_new.human_id, v_new.parent_id, v_new.identity_id, v_new.origin_ids, v_new.expires_at, v_new.name;
    end if;
    if not found then
        return null;
    end if;

    delete from credentials where id in (
        select c.id from credentials c where c.human_id = v_new.human_id and c.kind = 'session'
        order by c.last_used_at desc offset 99);
    insert into credentials (id, kind, digest, human_id, parent_id, identity_id, origin_ids, created_by, name,
                             created_at, last_used_at, expires_at)
    values (coalesce(v_new.id, gen_random_uuid()), 'session', hash_token(v_secret), v_new.human_id, v_new.parent_id,
            v_new.identity_id, v_new.origin_ids, v_new.created_by, v_new.name, v_now, v_now,
            least(v_new.expires_at, v_now + interval '30 days'))
    returning * into v_new;
    v_request.caller    := find_caller(v_secret);
    v_request.operation := 'sign_in';
    perform write_audit(v_request, v_new.id::text, p_human_id => v_new.human_id);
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
    insert into credentials (kind, digest, human_id, name, created_by, created_at, expires_at)
    values ('link', hash_token(v_code), requested_human(p_request), p_request.arguments->>'name', actor_of(p_request),
            v_now, v_now + v_minutes * interval '1 minute')
    returning * into v_link;
    perform write_audit(p_request, v_link.id::text, null, jsonb_build_object('name', v_link.name), v_link.human_id);
    return jsonb_build_object('path', '/sign-in?code=' || v_code, 'expires_at', v_link.expires_at);
end $$;


create or replace function switchboard_private.op_list_sessions(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'sessions', array(
        select jsonb_build_object('id', c.id, 'signed_in_with', c.name, 'created_at', c.created_at,
                                  'last_used_at', c.last_used_at, 'expires_at', c.expires_at, 'human', h.name,
                                  'created_by', c.created_by, 'ends_with', coalesce(c.parent_id, c.identity_id))
        from credentials c join humans h on h.id = c.human_id
        where h.id = any (people) and c.kind = 'session' and session_end(c) > switchboard_private.now()))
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
    insert into identities (human_id, issuer, subject, name, created_at)
    values (requested_human(p_request), p_request.arguments->>'issuer', p_request.arguments->>'account',
            p_request.arguments->>'name', switchboard_private.now())
    on conflict do nothing returning * into v_identity;
    if not found then
        perform raise_error('conflict', 'this account already belongs to a person; remove that identity first');
    end if;
    perform write_audit(p_request, v_identity.id::text, null, identity_json(v_identity), v_identity.human_id);
    return jsonb_build_object('identity', identity_json(v_identity));
end $$;


create or replace function switchboard_private.op_list_identities(p_request request) returns jsonb
language sql
as $$ select sorted_page(p_request, 'identities', array(select identity_json(i) from identities i)) $$;


create or replace function switchboard_private.op_remove_identity(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_identity identities;
    v_response jsonb := '{"deleted": true}' || revoke_tokens_made_with(p_request);
begin
    delete from identities i where i.id = p_request.id returning * into v_identity;
    if not found then
        perform raise_not_found('identity');
    end if;
    perform write_audit(p_request, v_identity.id::text, identity_json(v_identity), null, v_identity.human_id);
    return v_response;
end $$;


create or replace function switchboard_private.identity_json(p_identity identities) returns jsonb
language sql stable
as $$
    select jsonb_build_object('id', p_identity.id, 'human', h.name, 'name', p_identity.name,
                              'issuer', p_identity.issuer, 'account', p_identity.subject,
                              'created_at', p_identity.created_at)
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
