-- Operator tokens. A token is deleted together with the token or identity that it was made with, directly or in a
-- session. It outlives that session.

create or replace function switchboard_private.op_create_token(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_caller     caller      := p_request.caller;
    v_token      text        := 'sbo_' || new_token();
    v_human      uuid        := requested_human(p_request);
    v_expires_at timestamptz := p_request.arguments->>'expires_at';
    v_new        credentials;
begin
    if v_expires_at <= switchboard_private.now() then
        perform raise_invalid('expires_at', 'must be in the future');
    elsif cardinality(v_caller.credential_ids) >= 20 then
        perform raise_error('limit_exceeded', 'too many tokens were made from each other; use rotate_token instead');
    end if;
    insert into credentials (kind, digest, human_id, name, created_at, expires_at, parent_id, identity_id, origin_ids,
                             created_by)
    values ('token', hash_token(v_token), v_human, p_request.arguments->>'name', switchboard_private.now(),
            least(v_expires_at, (select c.expires_at from credentials c where c.id = v_caller.token_id)),
            v_caller.token_id, v_caller.identity_id, coalesce(v_caller.credential_ids, '{}'),
            v_caller.role || ':' || caller_name(v_caller))
    returning * into v_new;
    perform write_audit(p_request, v_new.id::text, null, jsonb_build_object('name', v_new.name), v_human);
    return jsonb_build_object('id', v_new.id, 'token', v_token, 'expires_at', v_new.expires_at);
exception when foreign_key_violation then
    perform raise_error('unauthenticated', 'your access has just been revoked; use another token');
    return null;
end $$;


create or replace function switchboard_private.op_list_tokens(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'tokens', array(
        select jsonb_build_object('id', c.id, 'name', c.name, 'created_at', c.created_at, 'expires_at', c.expires_at,
                                  'last_used_at', c.last_used_at, 'human', h.name, 'created_by', c.created_by,
                                  'ends_with', coalesce(c.parent_id, c.identity_id))
        from credentials c join humans h on h.id = c.human_id where h.id = any (people) and c.kind = 'token'))
    from listed_humans(p_request) people
$$;


-- A caller who rotates a token learns its secret, and must not keep that access after losing their own. So a token or
-- an identity can rotate only a token that is revoked together with it.
create or replace function switchboard_private.op_rotate_token(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_caller caller      := p_request.caller;
    v_token  text        := 'sbo_' || new_token();
    v_old    credentials := lock_credential(p_request, 'token');
begin
    if coalesce(v_caller.token_id, v_caller.identity_id) <> all (v_old.origin_ids || v_old.id) then
        perform raise_error('forbidden', 'this token was not made with your token or identity; sign in with it');
    elsif v_old.expires_at <= switchboard_private.now() then
        perform raise_error('conflict', 'the token has expired; create a new one');
    end if;
    update credentials c set digest = hash_token(v_token) where c.id = v_old.id;
    delete from credentials c
    where c.parent_id = v_old.id and c.kind = 'session' and (c.id = any (v_caller.credential_ids)) is not true;
    perform write_audit(p_request, v_old.id::text, null, jsonb_build_object('name', v_old.name), v_old.human_id);
    return jsonb_build_object('id', v_old.id, 'token', v_token, 'expires_at', v_old.expires_at);
end $$;


create or replace function switchboard_private.op_revoke_token(p_request request) returns jsonb
language sql
as $$ select revoke_credential(p_request, 'token') $$;


create or replace function switchboard_private.revoke_credential(p_request request, p_kind text) returns jsonb
language plpgsql
as $$
declare
    v_old      credentials := lock_credential(p_request, p_kind);
    v_response jsonb       := '{"revoked": true}' || revoke_tokens_made_with(p_request);
begin
    delete from credentials c where c.id = v_old.id;
    perform write_audit(p_request, v_old.id::text, jsonb_build_object('name', v_old.name), null, v_old.human_id);
    return v_response;
end $$;


-- Deletes and logs the tokens that were made with the token or identity in the argument "id". A token that is created
-- at the same time is deleted by its foreign key, without a log entry.
create or replace function switchboard_private.revoke_tokens_made_with(p_request request) returns jsonb
language sql
as $$
    with recursive made (id) as (
        select c.id from credentials c where p_request.id in (c.parent_id, c.identity_id)
        union select c.id from credentials c join made on c.parent_id = made.id
    ), deleted as (delete from credentials c where c.id in (table made) and c.kind = 'token' returning *)
    select jsonb_strip_nulls(jsonb_build_object('also_revoked_tokens', nullif(count(logged), 0)))
    from deleted d, add_audit_entry(null, actor_of(p_request), 'revoke_token', d.id::text,
        jsonb_build_object('name', d.name, 'ended_with', p_request.id), null, d.human_id) logged
$$;


create or replace function switchboard_private.lock_credential(p_request request, p_kind text) returns credentials
language plpgsql
as $$
declare
    v_credential credentials;
begin
    select * into v_credential from credentials c
    where c.id = p_request.id and c.kind = p_kind
      and ((p_request.caller).role = 'administrator' or c.human_id = (p_request.caller).human_id)
    for update;
    if not found then
        perform raise_not_found(p_kind);
    end if;
    return v_credential;
end $$;


-- Names a token, or the token, identity or link that started a session, with the beginning of its id.
create or replace function switchboard_private.credential_label(p_credential credentials) returns text
language sql stable
as $$
    select one_line(concat(case p_credential.kind when 'token' then 'token ' end, p_credential.name), 100) || ', '
        || left(coalesce(case p_credential.kind when 'session'
                             then coalesce(p_credential.parent_id, p_credential.identity_id) end,
                         p_credential.id)::text, 8)
$$;
