-- An endpoint belongs to one person and has its own todos. Its grant is the queues and operations that it may use.

create or replace function switchboard.vend_endpoint(
    p_human                text,
    p_slug                 text,
    p_queues               text[],
    p_operations           text[] default null,
    p_channels             boolean default null,
    p_lease_ttl_seconds    integer default null,
    p_expires_at           timestamptz default null,
    p_retention_days       integer default null,
    p_retention_rows       integer default null,
    p_max_webhooks         integer default null,
    p_max_claim_seconds    integer default null,
    p_webhook_source_types text[] default null,
    p_notify               boolean default null,
    p_actor                text default null)
returns table (endpoint_id uuid, slug text, credential text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints;
begin
    perform check_name('slug', p_slug);
    if parse_uuid(p_slug) is not null then
        perform raise_invalid('slug', 'must not be a UUID');
    elsif coalesce(p_queues, '{}') = '{}' then
        perform raise_invalid('queues', 'is required');
    end if;
    insert into endpoints (human_id, slug, queues, operations, created_at)
    values ((find_human(p_human)).id, p_slug, '{}', checked_grant('{default}'), switchboard_private.now())
    on conflict do nothing returning * into v_endpoint;
    if not found then
        perform raise_error('conflict', 'this slug is taken; choose another one');
    end if;
    insert into scan_hints (endpoint_id, set_at, due_from, pending_from)
    values (v_endpoint.id, '-infinity', '-infinity', '{}');

    perform switchboard.update_endpoint(p_slug, p_queues, p_operations, p_channels, p_lease_ttl_seconds, p_expires_at,
        p_retention_days, p_retention_rows, p_max_webhooks, p_max_claim_seconds, p_webhook_source_types, p_notify,
        p_actor);
    return query select v_endpoint.id, p_slug, add_credential(v_endpoint);
end $$;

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
    p_webhook_source_types text[] default null,
    p_notify               boolean default null,
    p_actor                text default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_old     endpoints := lock_endpoint((find_endpoint(p_endpoint)).id);
    v_is_new  boolean   := v_old.queues = '{}';  -- vend_endpoint is creating it
    v_queues  text[]    := text_array(to_jsonb(p_queues));
    v_senders text[]    := text_array(to_jsonb(p_webhook_source_types));
    v_new     jsonb;
begin
    if v_old.revoked_at is not null then
        perform raise_error('conflict', 'a revoked endpoint cannot be changed; create a new one');
    elsif cardinality(v_queues) > 32 or 'quarantine' = any (v_queues) then
        perform raise_invalid('queues', 'must have at most 32 names, and not the reserved name quarantine');
    elsif p_expires_at <= switchboard_private.now() then
        perform raise_invalid('expires_at', 'must be in the future');
    end if;
    perform check_time('expires_at', nullif(p_expires_at, 'infinity'));
    perform check_name('queue', q) from unnest(v_queues) q;
    perform checked_choice('webhook_source_types[]', coalesce(s, ''), array_remove(source_types(), 'open'))
    from unnest(v_senders) s;

    update endpoints e
    set queues         = coalesce(v_queues, e.queues),
        operations     = coalesce(checked_grant(nullif(p_operations, '{}')), e.operations),
        channels       = coalesce(p_channels, e.channels),
        notify         = coalesce(p_notify, e.notify),
        expires_at     = nullif(coalesce(p_expires_at, e.expires_at), 'infinity'),
        lease_seconds  = least(coalesce(checked_range('lease_ttl_seconds', p_lease_ttl_seconds, 1), e.lease_seconds),
                               86400),
        retention_days = coalesce(checked_range('retention_days', p_retention_days, 1, 3650), e.retention_days),
        retention_rows = coalesce(checked_range('retention_rows', p_retention_rows, 0, 1000000), e.retention_rows),
        max_webhooks   = coalesce(checked_range('max_webhooks', p_max_webhooks, 0, 50), e.max_webhooks),
        max_claim_seconds    = coalesce(checked_range('max_claim_seconds', p_max_claim_seconds, 1, 2592000),
                                        e.max_claim_seconds),
        webhook_source_types = coalesce(v_senders, e.webhook_source_types)
    where e.id = v_old.id;
    v_new := endpoint_json(refresh_endpoint(v_old.id));
    perform add_audit_entry(v_old, p_actor, case when v_is_new then 'vend_endpoint' else 'update_endpoint' end, null,
                            case when not v_is_new then endpoint_json(v_old) end, v_new),
            pg_notify('switchboard_control', v_old.id::text);
    return v_new;
end $$;

comment on function switchboard.update_endpoint is
'Changes the settings that are not null or empty, and returns the endpoint.
p_queues: 1 to 32 names. The todos of a removed queue stay until it is added again or they are canceled.
p_operations: all that it may call. ''{default,create_todo}'' extends the default grant; ''{none}'' grants nothing.
p_channels: refuse MCP 2026-07-28, so that Claude Code uses a revision with channels.
p_lease_ttl_seconds: the default lease, initially 300. p_expires_at: ''infinity'' removes the expiry.
p_retention_days (1 to 3,650) and p_retention_rows (up to 1,000,000; 0 for no limit): how much ended work is kept.
p_max_webhooks: 0 to 50. p_webhook_source_types: the senders for which its agent may create webhooks.
p_max_claim_seconds: how long a claim can last, including heartbeats.
p_notify: false turns off NOTIFY todo_ready, so that workers find new todos only when they poll.
Errors: invalid_argument, not_found, conflict (revoked).';


create or replace function switchboard.revoke_endpoint(p_endpoint text, p_actor text default null) returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set timezone = 'UTC'
as $$
declare
    v_endpoint endpoints := lock_endpoint((find_endpoint(p_endpoint)).id);
begin
    update endpoints e set revoked_at = coalesce(e.revoked_at, switchboard_private.now())
    where e.id = v_endpoint.id returning * into v_endpoint;
    delete from credentials c where c.endpoint_id = v_endpoint.id;
    update webhooks w set routes = '{}' where w.endpoint_id = v_endpoint.id;
    -- Only one batch, so that a large backlog cannot make the revocation time out.
    perform end_live_todos(v_endpoint, 1000), add_audit_entry(v_endpoint, p_actor, 'revoke_endpoint'),
            pg_notify('switchboard_control', v_endpoint.id::text);
    return endpoint_json(v_endpoint);
end $$;

comment on function switchboard.revoke_endpoint is
'Revokes an endpoint permanently and returns it. Its credential, bound logins and webhooks stop working at once.
Its live todos become dead letters: the first 1,000 now, and the rest during maintenance. Errors: not_found.';


create or replace function switchboard_private.op_vend_endpoint(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('endpoint', endpoint_json(lock_endpoint((vended->>'endpoint_id')::uuid)),
                              'credential', vended->'credential', 'path', '/mcp/' || (vended->>'slug'))
    from call_public(p_request, jsonb_build_object('human', requested_human(p_request))) vended
$$;


create or replace function switchboard_private.op_update_endpoint(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('endpoint', call_public(p_request,
        case p_request.arguments->'never_expires' when 'true' then jsonb '{"expires_at": "infinity"}' else '{}' end))
$$;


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
    select sorted_page(p_request, 'endpoints', array(
        select endpoint_json(e) from endpoints e where e.id = any (p_request.endpoint_ids)))
$$;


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
as $$
    select raise_not_found('endpoint') where p_endpoint_id is null;
    select * from endpoints e where e.id = p_endpoint_id for no key update;
$$;


-- Call this after changing a locked endpoint, or its budgets, hooks or logins. It creates new queues, updates the
-- columns that are copied from other tables, and notifies the queues that the change has reopened.
create or replace function switchboard_private.refresh_endpoint(p_endpoint_id uuid) returns endpoints
language sql
as $$
    with added as (
        insert into queues (endpoint_id, name)
        select e.id, unnest(e.queues || '{quarantine}') from endpoints e where e.id = p_endpoint_id
        on conflict do nothing returning endpoint_id, name
    ), locks as (insert into budget_locks (endpoint_id, queue) table added)
    insert into queue_notifications (endpoint_id, queue) table added;

    update endpoints e
    set assignees        = array(select e.slug
                                 union select h.name from humans h where h.id = e.human_id
                                 union select b.login from bound_logins b where b.endpoint_id = e.id),
        has_budgets      = exists (select from limited_queues(e)),
        has_notify_hooks = exists (select from notify_hooks h
                                   where h.endpoint_id = e.id and 'todo.ready' = any (h.types))
    where e.id = p_endpoint_id;
    select reopen_queues(e) from endpoints e where e.id = p_endpoint_id;
    select * from endpoints e where e.id = p_endpoint_id;
$$;


create or replace function switchboard_private.endpoint_json(p_endpoint endpoints) returns jsonb
language sql
as $$
    select to_jsonb(p_endpoint) - '{active_until,has_budgets,has_notify_hooks,lease_seconds}'::text[]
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
