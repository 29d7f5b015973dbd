-- How callers prove who they are: an endpoint's credential, an operator's token, or a database login that is bound to
-- an endpoint. Only the SHA-256 digest of a credential or token is stored.

-- Checks the credential of the endpoint p_slug, or else an operator's token or session. Null if it is not valid.
create or replace function switchboard_server.authenticate(p_credential text, p_slug text default null) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_caller caller      := find_caller(p_credential);
    v_now    timestamptz := switchboard_private.now();
begin
    if v_caller.role is null or p_slug is distinct from (case when v_caller.role = 'agent' then v_caller.name end) then
        return null;
    end if;
    update credentials set last_used_at = v_now
    where id = (select c.id from credentials c
                where c.digest = hash_token(p_credential) and (c.last_used_at > v_now - interval '1 minute') is not true
                for no key update skip locked);
    return (
        select jsonb_build_object(
            'id', coalesce(e.id, c.human_id), 'person_id', c.human_id, 'name', v_caller.name, 'kind', c.kind,
            'channels', e.channels is true,
            'operations', coalesce(e.operations, array(select name from operations where access <> 'administrator')))
        from credentials c left join endpoints e on e.id = c.endpoint_id where c.digest = hash_token(p_credential));
end $$;


-- The first bytes of the digest of every credential and webhook URL. With them, the server refuses a flood of guesses
-- without looking up each one.
create or replace function switchboard_server.list_fingerprints() returns setof bytea
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select substr(digest, 1, 4)
    from (select digest from credentials
          union all select unnest(array[token_digest, previous_digest]) from webhooks) secrets
    where digest is not null
$$;


create or replace function switchboard.rotate_credential(
    p_endpoint text, p_grace_seconds integer default null, p_actor text default null)
returns text
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints   := lock_endpoint((find_endpoint(p_endpoint)).id);
    v_now      timestamptz := switchboard_private.now();
    v_grace    integer     := coalesce(checked_range('grace_seconds', p_grace_seconds, 0, 604800), 0);
begin
    perform check_active(v_endpoint), add_audit_entry(v_endpoint, p_actor, 'rotate_credential'),
            pg_notify('switchboard_control', v_endpoint.id::text);
    delete from credentials c where c.endpoint_id = v_endpoint.id and (v_grace = 0 or c.expires_at <= v_now);
    update credentials c set expires_at = least(c.expires_at, v_now + v_grace * interval '1 second')
    where c.endpoint_id = v_endpoint.id;
    if (select count(*) from credentials c where c.endpoint_id = v_endpoint.id) > 100 then
        perform raise_error('limit_exceeded', '100 old credentials still work; rotate without grace_seconds');
    end if;
    return add_credential(v_endpoint);
end $$;

comment on function switchboard.rotate_credential is
'Returns a new credential for an endpoint, shown only once. The old one stops working at once, or after p_grace_seconds
(up to 7 days). Leases are not affected. Errors: invalid_argument, not_found, conflict (revoked or expired),
limit_exceeded (100 old credentials still work).';


create or replace function switchboard.bind_login(p_endpoint text, p_login text, p_actor text default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_endpoint endpoints := lock_endpoint((find_endpoint(p_endpoint)).id);
begin
    perform check_active(v_endpoint);
    perform from pg_roles r
    where r.rolname = p_login and r.rolname not like '%/%' and pg_has_role(r.oid, 'switchboard_worker', 'member')
      and not pg_has_role(r.oid, 'switchboard_app', 'member')
      and not pg_has_role(r.oid, 'switchboard_readonly', 'member');
    if not found then
        perform raise_invalid('login', 'must be a member of switchboard_worker without a slash in its name, '
                                       'and must not have the app, admin or readonly role');
    end if;
    insert into bound_logins (login, login_role, endpoint_id)
    values (p_login, quote_ident(p_login)::regrole, v_endpoint.id) on conflict do nothing;
    if not found then
        perform raise_error('conflict', 'this login is already bound; call unbind_login first');
    end if;
    perform add_audit_entry(v_endpoint, p_actor, 'bind_login', p_after => jsonb_build_object('login', p_login));
    return endpoint_json(refresh_endpoint(v_endpoint.id));
end $$;

comment on function switchboard.bind_login is
'Lets a database login act as one endpoint, within its grant, and returns the endpoint. The login must be a member of
switchboard_worker. It passes null as p_endpoint, and its own name or name/anything as p_owner.
Errors: invalid_argument, not_found, conflict (already bound, or the endpoint is not active).';


create or replace function switchboard.unbind_login(p_login text, p_actor text default null) returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint_id uuid;
begin
    delete from bound_logins b where b.login = p_login returning b.endpoint_id into v_endpoint_id;
    if not found then
        perform raise_not_found('bound login');
    end if;
    perform lock_endpoint(v_endpoint_id);
    perform add_audit_entry(refresh_endpoint(v_endpoint_id), p_actor, 'unbind_login',
                            p_before => jsonb_build_object('login', p_login));
end $$;

comment on function switchboard.unbind_login is
'Removes a login''s access to its endpoint. Todos assigned to it stay pending until it is bound again or they are
canceled. Errors: not_found.';


create or replace function switchboard_private.op_rotate_credential(p_request request) returns jsonb
language sql
as $$ select jsonb_build_object('path', '/mcp/' || (p_request.endpoint).slug, 'credential', call_public(p_request)) $$;


create or replace function switchboard_private.op_unbind_login(p_request request) returns jsonb
language sql
as $$
    select switchboard.unbind_login(p_request.arguments->>'login', actor_of(p_request));
    select jsonb_build_object('deleted', true);
$$;


-- Null if the credential is unknown or expired, or its endpoint is not active.
create or replace function switchboard_private.find_caller(p_credential text) returns caller
language plpgsql
as $$
begin
    return (
        select row(case when e.id is null then 'operator' else 'agent' end, coalesce(e.slug, h.name), h.id,
                   case c.kind when 'token' then c.id else c.parent_id end, c.identity_id,
                   case when e.id is null then credential_label(c) end,
                   case when e.id is null then c.origin_ids || c.id end)::caller
        from credentials c join humans h on h.id = c.human_id left join endpoints e on e.id = c.endpoint_id
        where c.digest = hash_token(p_credential) and c.kind <> 'link'
          and (c.kind <> 'session' or session_end(c) > switchboard_private.now())
          and least(c.expires_at, e.active_until, 'infinity') > switchboard_private.now());
end $$;


create or replace function switchboard_private.find_agent_endpoint(p_credential text) returns endpoints
language plpgsql
as $$
declare
    v_caller caller := find_caller(p_credential);
begin
    if v_caller.role is distinct from 'agent' then
        perform raise_error('unauthenticated', 'the credential is not valid; ask its owner for a current one');
    end if;
    return find_endpoint(v_caller.name);
end $$;


create or replace function switchboard_private.add_credential(p_endpoint endpoints) returns text
language plpgsql
as $$
declare
    v_credential text := 'sbk_' || new_token();
begin
    insert into credentials (kind, digest, human_id, endpoint_id, created_at)
    values ('endpoint', hash_token(v_credential), p_endpoint.human_id, p_endpoint.id, switchboard_private.now());
    return v_credential;
end $$;
