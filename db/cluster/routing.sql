-- Finding the shard for a call. A key, such as a slug or the digest of a credential, belongs to a person, and all data
-- of a person is on one shard.

-- Returns the shard for a key. Until the transaction ends, a move cannot switch the key's owner to another shard.
-- For an unknown key it returns the first shard, which answers as a single database would.
create or replace function switchboard_private.route(p_kind text, p_key text) returns text
language plpgsql
set lock_timeout = '5s' set enable_seqscan = off set jit = off
as $$
declare
    v_route routes;
begin
    if current_setting('transaction_isolation') <> 'read committed' or pg_is_in_recovery() then
        -- An old snapshot or a standby could miss a move.
        perform raise_error('invalid_argument', 'use the primary proxy, with the isolation level READ COMMITTED');
    end if;
    select * into v_route from routes r where r.kind = p_kind and r.key = p_key and not is_expired(r);
    if not found then
        v_route := ask_shards(p_kind, p_key);
        if v_route.human_id is null then
            return first_shard();
        end if;
        perform remember_route(v_route);
    end if;
    perform pg_advisory_xact_lock_shared(person_lock(v_route.human_id));
    return coalesce((select m.shard from moves m where m.human_id = v_route.human_id), v_route.shard);
end $$;


create or replace function switchboard_private.route_endpoint(p_endpoint text) returns text
language sql
as $$
    select case when pg_has_role(session_user, 'switchboard_worker', 'member')
                     and not pg_has_role(session_user, 'switchboard_app', 'member')
                then route('login', session_user::text collate "default") else route('endpoint', p_endpoint) end
$$;


create or replace function switchboard_private.route_secret(p_kind text, p_secret text) returns text
language sql
as $$ select route(p_kind, encode(sha256(convert_to(p_secret, 'UTF8')), 'hex')) $$;


create or replace function switchboard_private.route_sign_in(p_secret text, p_issuer text, p_subject text) returns text
language sql
as $$
    select case when p_secret is null then route('identity', array[p_issuer, p_subject]::text)
                else route_secret('credential', p_secret) end
$$;


create or replace function switchboard_private.person_lock(p_human_id uuid) returns bigint
language sql immutable
as $$ select uuid_hash_extended(p_human_id, 0) $$;


create or replace function switchboard_private.shard_names() returns text[]
language sql stable
as $$ select array(select name from shards order by name) $$;


create or replace function switchboard_private.first_shard() returns text
language sql stable
as $$ select min(name) from shards $$;


-- Returns null if no shard has the key. Raises unavailable if a shard that cannot be reached may have it.
create or replace function switchboard_private.ask_shards(p_kind text, p_key text) returns routes
language plpgsql
as $$
declare
    v_started_at timestamptz := clock_timestamp();
    v_asked_all  boolean     := true;
    v_human_id   uuid;
    v_shard      text;
begin
    foreach v_shard in array shard_names() loop
        begin
            v_human_id := find_owner_on(v_shard, p_kind, p_key);
        exception when query_canceled then
            raise;  -- the class operator_intervention includes it
        when internal_error or operator_intervention then
            raise log '%', sqlerrm;
            v_asked_all := false;
        end;
        if v_human_id is not null then
            return row(p_kind, p_key, v_human_id, v_shard, v_started_at, null)::routes;
        end if;
    end loop;
    if not v_asked_all then
        perform raise_unreachable();
    elsif exists (select from moves m where m.changed_at between v_started_at and clock_timestamp()) then
        return ask_shards(p_kind, p_key);  -- the owner may have moved to a shard that had already been asked
    end if;
    return null;
end $$;


create or replace function switchboard_private.remember_route(p_route routes) returns void
language plpgsql
as $$
begin
    if p_route.kind in ('id', 'identity') or current_setting('transaction_read_only')::boolean then
        return;
    end if;
    insert into routes (kind, key, human_id, shard, found_at)
    values (p_route.kind, p_route.key, p_route.human_id, p_route.shard, p_route.found_at);
    delete from routes where ctid = any (array(select r.ctid from routes r where is_expired(r) for update skip locked));
end $$;


-- Sessions end, so the routes of credentials would pile up. A login can be bound to another person. That deletes its
-- route, but misses one that an open transaction has just added.
create or replace function switchboard_private.is_expired(p_route routes) returns boolean
language sql stable
as $$
    select case p_route.kind
        when 'credential' then p_route.found_at < statement_timestamp() - interval '30 days'
        when 'login'      then p_route.found_at < statement_timestamp() - interval '10 seconds'
        else false end
$$;


-- Raises the error of a shard as the shard raised it, without the prefixes that PL/Proxy adds.
create or replace function switchboard_private.raise_original(p_state text, p_message text, p_detail text) returns void
language plpgsql
as $$
begin
    if p_state = 'XX000' or p_state like '57P%' then  -- PL/Proxy reports a failed connection as internal_error
        raise log '%', p_message;
        perform raise_unreachable();
    elsif p_state = '55P03' and p_message not like '% REMOTE %' then
        perform raise_error('unavailable', 'the data is being moved to another shard; try again in a few seconds');
    end if;
    raise exception using
        errcode = p_state,
        message = regexp_replace(p_message, '^.*? REMOTE [^:]+?: ', ''),
        detail  = regexp_replace(p_detail, '^Remote detail: ', '');
end $$;


create or replace function switchboard_private.raise_unreachable() returns void
language sql
as $$ select raise_error('unavailable', 'a shard cannot be reached; try again in a few seconds') $$;


-- PL/Proxy sends JSON as text, where 1e131000 takes 131 kB. So the proxy has a limit of its own.
create or replace function switchboard_private.check_numbers(p_argument jsonb) returns void
language plpgsql strict
as $$
begin
    perform from (
        select sum(length(n::text)) over (rows unbounded preceding) as total
        from jsonb_array_elements(jsonb_path_query_array(p_argument, 'strict $.** ? (@.type() == "number")')) n) x
    where total > 1000000 + 4::bigint * pg_column_size(p_argument) limit 1;
    if found then
        perform raise_error('too_large', 'the numbers in the JSON have too many digits; send them as strings');
    end if;
end $$;
