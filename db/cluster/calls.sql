-- The public functions whose shard does not follow from their first argument alone.
-- If there is a function proxy_<name>, the generated function <name> calls it.

create or replace function switchboard_private.proxy_call(
    p_credential text, p_operation text, p_arguments jsonb, p_encrypted_secret bytea)
returns jsonb
language plpgsql
as $$
declare
    v_shard text := route_secret('credential', p_credential);
begin
    -- Without a slug, authenticate accepts only people, so an agent cannot find out which slugs exist.
    if p_operation = 'vend_endpoint' and switchboard_remote.authenticate(v_shard, p_credential, null) is not null then
        begin
            perform reserve_name('endpoint', argument(p_arguments, 'slug'));
        exception when sqlstate 'SB409' then
            return jsonb_build_object('error', jsonb_build_object('code', 'conflict', 'message', sqlerrm));
        end;
    end if;
    return switchboard_remote.call(v_shard, p_credential, p_operation, p_arguments, p_encrypted_secret);
end $$;


create or replace function switchboard_private.proxy_run(
    p_operation text, p_arguments jsonb, p_encrypted_secret bytea, p_as text)
returns jsonb
language plpgsql
as $$
declare
    v_shard text := route_operation(p_operation, p_arguments, p_as);
begin
    if v_shard is not null then
        return switchboard_remote.run(v_shard, p_operation, p_arguments, p_encrypted_secret, p_as);
    elsif p_operation in ('change_todos', 'get_statistics') then
        perform raise_invalid('endpoint', 'is required in a cluster, unless you act as a person');
    end if;
    return merge_responses(p_arguments, array(
        select switchboard_remote.run(shard, p_operation, p_arguments, null, null) from unnest(shard_names()) shard));
end $$;


-- Returns the shard for an administrator's operation, or null if it concerns all shards. Reserves any new name.
create or replace function switchboard_private.route_operation(
    p_operation text, p_arguments jsonb, p_as text default null)
returns text
language plpgsql
as $$
declare
    v_shard text;
begin
    if p_operation in ('bind_login', 'unbind_login') then  -- unlike other cached keys, a login can change its owner
        delete from routes r where r.kind = 'login' and r.key = argument(p_arguments, 'login');
    end if;
    v_shard := case
        when p_as <> ''                              then route('person', p_as)
        when argument(p_arguments, 'endpoint') <> '' then route('endpoint', argument(p_arguments, 'endpoint'))
        when argument(p_arguments, 'human') <> ''    then route('person', argument(p_arguments, 'human'))
        when argument(p_arguments, 'id') <> ''       then route('id', argument(p_arguments, 'id'))
        when p_operation = 'unbind_login'
        then route('person', (ask_shards('login', argument(p_arguments, 'login'))).human_id::text)
        when p_operation in ('vend_endpoint', 'bind_login') then first_shard()  -- it reports the missing argument
    end;
    case p_operation
        when 'vend_endpoint' then perform reserve_name('endpoint', argument(p_arguments, 'slug'));
        when 'bind_login'    then perform reserve_name('login', argument(p_arguments, 'login'));
        when 'add_identity'  then
            perform reserve_name('identity',
                                 array[argument(p_arguments, 'issuer'), argument(p_arguments, 'account')]::text);
        when 'create_human'  then
            perform reserve_name('person', argument(p_arguments, 'name'));
            return coalesce(v_shard, shard_with_fewest_people());
        else null;
    end case;
    return v_shard;
end $$;


-- Null unless the argument is a string. The shard refuses other types, and a number may be very long as text.
create or replace function switchboard_private.argument(p_arguments jsonb, p_name text) returns text
language sql immutable
as $$ select case when jsonb_typeof(p_arguments->p_name) = 'string' then p_arguments->>p_name end $$;


-- Checks that no shard has this name. The lock keeps others from taking it until the transaction ends.
create or replace function switchboard_private.reserve_name(p_kind text, p_key text) returns void
language plpgsql
as $$
begin
    perform lock_names();
    if (ask_shards(p_kind, p_key)).human_id is not null then
        perform raise_error('conflict', case p_kind
            when 'person'   then 'this name is taken; choose another one'
            when 'endpoint' then 'this slug is taken; choose another one'
            when 'login'    then 'this login is already bound; call unbind_login first'
            when 'identity' then 'this account already belongs to a person; remove that identity first' end);
    end if;
end $$;


create or replace function switchboard_private.lock_names() returns void
language sql
as $$ select pg_advisory_xact_lock(hashtext('names'), 0) $$;


create or replace function switchboard_private.shard_with_fewest_people() returns text
language sql
as $$
    select shard from unnest(shard_names()) shard,
    switchboard_remote.run(shard, 'list_humans', '{}', null, null) response
    order by response->'total', shard limit 1
$$;
