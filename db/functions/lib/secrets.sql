-- Tokens are generated here and stored as digests. Signing secrets are encrypted by the server before they get here.

-- 244 random bits, safe to use in a URL.
create or replace function switchboard_private.new_token() returns text
language sql
as $$ select translate(encode(uuid_send(gen_random_uuid()) || uuid_send(gen_random_uuid()), 'base64'), '+/=', '-_') $$;


create or replace function switchboard_private.hash_token(p_token text) returns bytea
language sql stable
as $$ select sha256(convert_to(p_token, 'UTF8')) $$;


create or replace function switchboard_private.required_secret(p_request request) returns bytea
language plpgsql
as $$
begin
    if coalesce(p_request.encrypted_secret, '') = '' then
        perform raise_invalid('signing_secret', 'cannot be encrypted in SQL; use the switchboard command or the API');
    end if;
    return p_request.encrypted_secret;
end $$;


-- The current secret, followed by the previous one while it is still valid after a rotation.
create or replace function switchboard_private.valid_secrets(p_current bytea, p_previous bytea, p_until timestamptz)
returns bytea[]
language sql
as $$
    select array_remove(array[p_current, case when p_until > switchboard_private.now() then p_previous end], null)
$$;
