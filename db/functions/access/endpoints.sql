-- An endpoint belongs to one person and has its own todos. Its grant is the queues and operations that it may use.

create or replace function switchboard.vend_endpoint(
    p_human             text,
    p_slug              text,
    p_queues            text[],
    p_operations        text[] default null,
    p_channels          boolean default null,
    p_lease_ttl_seconds integer default null,
    p_expires_at        timestamptz default null)
returns table (endpoint_id uuid, slug text, credential text)
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select (answer #>> '{endpoint,id}')::uuid, answer #>> '{endpoint,slug}', answer->>'credential'
    from switchboard.run('vend_endpoint', jsonb_build_object(
        'human', p_human, 'slug', p_slug, 'queues', p_queues, 'operations', p_operations, 'channels', p_channels,
        'lease_ttl_seconds', p_lease_ttl_seconds, 'expires_at', p_expires_at)) answer
$$;

comment on function switchboard.vend_endpoint is
'Creates an endpoint and returns its credential, which is shown only once.
p_human: the owner''s name or id. p_slug: the name in its URL. For the other arguments, see update_endpoint.
Errors: invalid_argument, not_found (person), conflict (the slug is taken).';


create or replace function switchboard.update_endpoint(
    p_endpoint             text,
    p_queues               text[] default null,
    p_operations           text[] default null,
    p_channels             boolean default null,
    p_lease_ttl_seconds    integer default null,
    p_expires_at           timestamptz default null,
    p_retention_days       integer default null,
    p_retention_rows       integer default null,
    p_max_webhooks         integer default null,
    p_max_claim_seconds    integer default null,
    p_webhook_source_types text[] default null)
returns jsonb
language sql security definer
set search_path = switchboard_private, pg_temp
as $$
    select switchboard.run('update_endpoint', jsonb_build_object(
        'endpoint', p_endpoint, 'queues', p_queues, 'operations', p_operations, 'channels', p_channels,
        'lease_ttl_seconds', p_lease_ttl_seconds, 'expires_at', nullif(p_expires_at, 'infinity'),
        'never_expires', p_expires_at = 'infinity', 'retention_days', p_retention_days,
        'retention_rows', p_retention_rows, 'max_webhooks', p_max_webhooks, 'max_claim_seconds', p_max_claim_seconds,
        'webhook_source_types', p_webhook_source_types))->'endpoint'
$$;

comment on function switchboard.update_endpoint is
'Changes the settings that are not null or empty, and returns the endpoint.
p_queues: 1 to 32 names. The todos of a removed queue stay until it is added again or they are discarded.
p_operations: all that it may call. ''{default,create_todo}'' extends the default grant; ''{none}'' grants nothing.
p_channels: refuse MCP 2026-07-28, so that Claude Code uses a revision with channels.
p_lease_ttl_seconds: the default lease, initially 300. p_expires_at: ''infinity'' removes the expiry.
p_retention_days (1 to 3,650) and p_retention_rows (up to 1,000,000; 0 for no limit): how much ended work is kept.
p_max_webhooks: 0 to 50. p_webhook_source_types: the senders for which its agent may create webhooks.
p_max_claim_seconds: how long a claim can last, including heartbeats.
Errors: invalid_argument, not_found, conflict (revoked).';


create or replace function switchboard.revoke_endpoint(p_endpoint text) returns jsonb
language sql security definer
set search_path = switchboard_private, pg_temp
as $$ select switchboard.run('revoke_endpoint', jsonb_build_object('endpoint', p_endpoint))->'endpoint' $$;

comment on function switchboard.revoke_endpoint is
'Revokes an endpoint permanently and returns it. Its credential, bound logins and webhooks stop working at once.
Its live todos become dead letters: the first 1,000 now, and the rest during maintenance. Errors: not_found.';


create or replace function switchboard_private.op_vend_endpoint(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_slug     text := p_request.arguments->>'slug';
    v_endpoint endpoints;
begin
    perform check_name('slug', v_slug);
    if parse_uuid(v_slug) is not null then
        perform raise_invalid('slug', 'must not be a UUID');
    end if;
    insert into endpoints (human_id, slug, queues, operations, created_at)
    values (requested_human(p_request), v_slug, '{}', checked_grant('{default}'), switchboard_private.now())
    on conflict do nothing returning * into v_endpoint;
    if not found then
        perform raise_error('conflict', 'this slug is taken; choose another one');
    end if;
    insert into scan_hints (endpoint_id, set_at, due_from, pending_from)
    values (v_endpoint.id, '-infinity', '-infinity', '{}');

    v_endpoint         := save_settings(v_endpoint.id, p_request.arguments);
    p_request.endpoint := v_endpoint;
    perform write_audit(p_request, null, null, endpoint_json(v_endpoint));
    return jsonb_build_object('endpoint', endpoint_json(v_endpoint), 'credential', add_credential(v_endpoint),
                              'path', '/mcp/' || v_slug);
end $$;


create or replace function switchboard_private.op_update_endpoint(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_old endpoints := lock_endpoint((p_request.endpoint).id);
    v_new endpoints;
begin
    if v_old.revoked_at is not null then
        perform raise_error('conflict', 'a revoked endpoint cannot be changed; create a new one');
    end if;
    v_new := save_settings(v_old.id, p_request.arguments);
    perform write_audit(p_request, null, endpoint_json(v_old), endpoint_json(v_new)),
            pg_notify('switchboard_control', v_old.id::text);
    return jsonb_build_object('endpoint', endpoint_json(v_new));
end $$;


create or replace function switchboard_private.op_revoke_endpoint(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints;
begin
    update endpoints e set revoked_at = coalesce(e.revoked_at, switchboard_private.now())
    where e.id = (p_request.endpoint).id returning * into v_endpoint;
    delete from credentials c where c.endpoint_id = v_endpoint.id;
    update webhooks w set routes = '{}' where w.endpoint_id = v_endpoint.id;
    -- Only one batch, so that a large backlog cannot make the revocation time out.
    perform end_live_todos(v_endpoint, 1000), write_audit(p_request, null),
            pg_notify('switchboard_control', v_endpoint.id::text);
    return jsonb_build_object('endpoint', endpoint_json(v_endpoint));
end $$;


create or replace function switchboard_private.op_get_endpoint(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object(
        'endpoint', endpoint_json(p_request.endpoint), 'path', '/mcp/' || (p_request.endpoint).slug,
        'credentials', array(
            select jsonb_build_object('created_at', c.created_at, 'expires_at', c.expires_at,
                                      'last_used_at', c.last_used_at)
            from credentials c where c.endpoint_id = (p_request.endpoint).id order by c.created_at))
$$;


create or replace function switchboard_private.op_list_endpoints(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('endpoints', array(
        select endpoint_json(e) from endpoints e where e.id = any (p_request.endpoint_ids) order by e.slug))
$$;


create or replace function switchboard_private.save_settings(p_endpoint_id uuid, p_settings jsonb) returns endpoints
language plpgsql
as $$
declare
    v_queues     text[]      := text_array(p_settings->'queues');
    v_expires_at timestamptz := p_settings->>'expires_at';
begin
    perform check_name('queue', q) from unnest(v_queues) q;
    if cardinality(v_queues) > 32 then
        perform raise_invalid('queues', 'must have at most 32 names');
    elsif 'quarantine' = any (v_queues) then
        perform raise_invalid('queues', 'must not contain the reserved name quarantine');
    elsif v_expires_at <= switchboard_private.now() then
        perform raise_invalid('expires_at', 'must be in the future');
    end if;

    update endpoints e
    set queues         = coalesce(v_queues, e.queues),
        operations     = coalesce(checked_grant(text_array(p_settings->'operations')), e.operations),
        channels       = coalesce((p_settings->'channels')::boolean, e.channels),
        lease_seconds  = least(coalesce((p_settings->'lease_ttl_seconds')::integer, e.lease_seconds), 86400),
        retention_days = coalesce((p_settings->'retention_days')::integer, e.retention_days),
        retention_rows = coalesce((p_settings->'retention_rows')::integer, e.retention_rows),
        max_webhooks   = coalesce((p_settings->'max_webhooks')::integer, e.max_webhooks),
        expires_at     = case when p_settings->'never_expires' = 'true' then null
                              else coalesce(v_expires_at, e.expires_at) end,
        max_claim_seconds    = coalesce((p_settings->'max_claim_seconds')::integer, e.max_claim_seconds),
        webhook_source_types = coalesce(text_array(p_settings->'webhook_source_types'), e.webhook_source_types)
    where e.id = p_endpoint_id;
    return refresh_endpoint(p_endpoint_id);
end $$;


-- Expands "default". An endpoint that may claim may also read its budgets (SPEC-0030).
create or replace function switchboard_private.checked_grant(p_names text[]) returns text[]
language plpgsql strict
as $$
declare
    v_allowed text[] := array(select o.name from operations o where o.access in ('default', 'by_name') order by o.name);
begin
    if not p_names <@ (v_allowed || array['default', 'none']) then
        perform raise_invalid('operations', 'may contain only: default, none, ' || array_to_string(v_allowed, ', '));
    end if;
    return array(
        select o.name from operations o
        where o.name = any (p_names) or (o.access = 'default' and 'default' = any (p_names))
           or (o.name = 'admission_status' and p_names && '{claim,claim_next}')
        order by o.name);
end $$;


-- Take this lock before changing an endpoint's settings, budgets, hooks or logins.
-- Claims and completions never take it.
create or replace function switchboard_private.lock_endpoint(p_endpoint_id uuid) returns endpoints
language sql
as $$ select * from endpoints e where e.id = p_endpoint_id for no key update $$;


-- Updates the columns of a locked endpoint that are copied from other tables.
create or replace function switchboard_private.refresh_endpoint(p_endpoint_id uuid) returns endpoints
language sql
as $$
    update endpoints e
    set assignees        = array(select e.slug
                                 union select h.name from humans h where h.id = e.human_id
                                 union select b.login from bound_logins b where b.endpoint_id = e.id),
        limited_queues   = array(select p.queue from admission_policies p
                                 where p.endpoint_id = e.id and p.queue = any (e.queues)),
        has_notify_hooks = exists (select from notify_hooks h
                                   where h.endpoint_id = e.id and 'todo.ready' = any (h.types))
    where e.id = p_endpoint_id
    returning e
$$;


create or replace function switchboard_private.endpoint_json(p_endpoint endpoints) returns jsonb
language sql
as $$
    select to_jsonb(p_endpoint) - '{active_until,limited_queues,has_notify_hooks,lease_seconds}'::text[]
        || jsonb_build_object(
            'lease_ttl_seconds', p_endpoint.lease_seconds,
            'active', p_endpoint.active_until > switchboard_private.now(),
            'last_seen_at', max(c.last_used_at),
            'connected', max(c.last_used_at) > switchboard_private.now() - interval '5 minutes' is true)
    from credentials c where c.endpoint_id = p_endpoint.id
$$;


create or replace function switchboard_private.endpoint_slug(p_endpoint_id uuid) returns text
language sql stable
as $$ select e.slug from endpoints e where e.id = p_endpoint_id $$;
