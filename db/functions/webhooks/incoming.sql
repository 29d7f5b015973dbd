-- Managing incoming webhooks: URLs that turn deliveries into todos.
-- A webhook delivers to its own endpoint. A route adds another endpoint of the same person, which gets its own todo.

create or replace function switchboard_private.op_create_webhook(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := lock_endpoint((p_request.endpoint).id);
    v_type     text      := checked_choice('source_type', p_request.arguments->>'source_type', source_types());
    v_token    text      := new_token();
    v_webhook  webhooks;
begin
    perform check_active(v_endpoint), check_queue(v_endpoint, p_request.arguments->>'queue');
    if v_type = 'open' and (p_request.caller).role = 'agent' then
        perform raise_error('forbidden', 'only the endpoint''s owner can create an open webhook; use generic instead');
    elsif v_type <> all (v_endpoint.webhook_source_types) and (p_request.caller).role = 'agent' then
        perform raise_error('forbidden', 'this sender is not allowed; ask the owner to change webhook_source_types');
    elsif (select count(*) from webhooks w where w.endpoint_id = v_endpoint.id) >= v_endpoint.max_webhooks then
        perform raise_error('limit_exceeded', 'there are too many webhooks; delete one or raise max_webhooks');
    end if;

    insert into webhooks (endpoint_id, source_type, queue, dedupe_hours, token_digest, encrypted_secret, created_at,
                          ignore_actors, ignore_events, ignore_fields)
    values (v_endpoint.id, v_type, p_request.arguments->>'queue',
            coalesce(checked_range('dedupe_hours', (p_request.arguments->'dedupe_hours')::integer, 0, 720), 0),
            hash_token(v_token), webhook_secret(p_request, v_type), switchboard_private.now(),
            ignore_rules(p_request, 'ignore_actors', '{}'), ignore_rules(p_request, 'ignore_events', '{}'),
            ignore_rules(p_request, 'ignore_fields', '{}'))
    returning * into v_webhook;
    perform write_audit(p_request, v_webhook.id::text, null, webhook_json(v_webhook));
    return jsonb_build_object('webhook', webhook_json(v_webhook), 'path', '/webhooks/w/' || v_token)
        || case when sender_trust(v_type) = 'signed' then jsonb '{"signing_secret": null}' else '{}' end;
end $$;


create or replace function switchboard_private.op_list_webhooks(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'webhooks', array(
        select webhook_json(w) from webhooks w where w.endpoint_id = any (p_request.endpoint_ids)))
$$;


create or replace function switchboard_private.op_get_webhook(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('webhook', webhook_json(w)) || op_list_webhook_routes(p_request)
    from webhooks w where w.endpoint_id = (p_request.endpoint).id and w.id = p_request.id
$$;


create or replace function switchboard_private.op_update_webhook(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_old webhooks := lock_webhook(p_request);
    v_new webhooks;
begin
    update webhooks w
    set quarantine    = coalesce((p_request.arguments->'quarantine')::boolean, w.quarantine),
        dedupe_hours  = coalesce(checked_range('dedupe_hours', (p_request.arguments->'dedupe_hours')::integer, 0, 720),
                                 w.dedupe_hours),
        ignore_actors = ignore_rules(p_request, 'ignore_actors', w.ignore_actors),
        ignore_events = ignore_rules(p_request, 'ignore_events', w.ignore_events),
        ignore_fields = ignore_rules(p_request, 'ignore_fields', w.ignore_fields)
    where w.endpoint_id = (p_request.endpoint).id and w.id = p_request.id
    returning * into v_new;
    perform write_audit(p_request, v_new.id::text, webhook_json(v_old), webhook_json(v_new));
    return jsonb_build_object('webhook', webhook_json(v_new));
end $$;


-- A sender that signs gets a new secret. For the others the URL is the secret, so they get a new URL.
create or replace function switchboard_private.op_rotate_webhook(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_webhook webhooks    := lock_webhook(p_request);
    v_until   timestamptz := switchboard_private.now() + interval '24 hours';
    v_secret  bytea       := webhook_secret(p_request, v_webhook.source_type);
    v_token   text        := new_token();
begin
    perform write_audit(p_request, v_webhook.id::text);
    if v_secret is not null then
        update webhooks w
        set encrypted_secret = v_secret, previous_secret = w.encrypted_secret, previous_until = v_until
        where w.endpoint_id = v_webhook.endpoint_id and w.id = v_webhook.id;
        return jsonb_build_object('webhook', webhook_json(v_webhook), 'signing_secret', null);
    end if;
    update webhooks w set token_digest = hash_token(v_token), previous_digest = w.token_digest, previous_until = v_until
    where w.endpoint_id = v_webhook.endpoint_id and w.id = v_webhook.id;
    return jsonb_build_object('webhook', webhook_json(v_webhook), 'path', '/webhooks/w/' || v_token);
end $$;


create or replace function switchboard_private.op_delete_webhook(p_request request) returns jsonb
language sql
as $$
    select write_audit(p_request, p_request.id::text, webhook_json(lock_webhook(p_request)));
    delete from webhooks w where w.endpoint_id = (p_request.endpoint).id and w.id = p_request.id;
    select jsonb_build_object('deleted', true);
$$;


create or replace function switchboard_private.op_add_webhook_route(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_webhook webhooks  := lock_webhook(p_request);
    v_target  endpoints := checked_target(p_request, v_webhook.queue);
begin
    if v_target.id = any (v_webhook.routes || v_webhook.endpoint_id) then
        return op_list_webhook_routes(p_request);
    elsif cardinality(v_webhook.routes) >= 31 then
        perform raise_error('limit_exceeded', 'a webhook can deliver to 32 endpoints; remove a route first');
    end if;
    return save_routes(p_request, v_webhook, v_webhook.routes || v_target.id);
end $$;


create or replace function switchboard_private.op_remove_webhook_route(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_webhook webhooks  := lock_webhook(p_request);
    v_target  endpoints := find_endpoint(p_request.arguments->>'target');
begin
    if (v_target.id = any (v_webhook.routes)) is not true then
        perform raise_not_found('route');
    end if;
    return save_routes(p_request, v_webhook, array_remove(v_webhook.routes, v_target.id));
end $$;


create or replace function switchboard_private.op_list_webhook_routes(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('routes', array(
        select jsonb_build_object('endpoint_id', e.id, 'endpoint', e.slug, 'active', can_receive(e, w.queue))
        from webhooks w join endpoints e on e.id = any (w.routes)
        where w.endpoint_id = (p_request.endpoint).id and w.id = p_request.id order by e.slug))
$$;


create or replace function switchboard_private.save_routes(p_request request, p_webhook webhooks, p_routes uuid[])
returns jsonb
language sql
as $$
    update webhooks w set routes = p_routes where w.endpoint_id = p_webhook.endpoint_id and w.id = p_webhook.id;
    select write_audit(p_request, p_webhook.id::text, to_jsonb(p_webhook.routes), to_jsonb(p_routes));
    select op_list_webhook_routes(p_request);
$$;


-- The endpoint in the argument "target".
create or replace function switchboard_private.checked_target(p_request request, p_queue text) returns endpoints
language plpgsql
as $$
declare
    v_target endpoints := find_endpoint(p_request.arguments->>'target');
begin
    if (v_target.human_id = (p_request.endpoint).human_id and can_receive(v_target, p_queue)) is not true then
        perform raise_error('forbidden', 'target must be an active endpoint of the same person that has the webhook''s '
                                         'queue', '{"field": "target"}');
    end if;
    return v_target;
end $$;


create or replace function switchboard_private.can_receive(p_endpoint endpoints, p_queue text) returns boolean
language sql
as $$ select p_endpoint.active_until > switchboard_private.now() and p_queue = any (p_endpoint.queues) $$;


create or replace function switchboard_private.lock_webhook(p_request request) returns webhooks
language plpgsql
as $$
declare
    v_webhook webhooks;
begin
    select * into v_webhook from webhooks w
    where w.endpoint_id = (p_request.endpoint).id and w.id = p_request.id for update;
    if not found then
        perform raise_not_found('webhook');
    end if;
    return v_webhook;
end $$;


create or replace function switchboard_private.webhook_json(p_webhook webhooks) returns jsonb
language sql stable
as $$
    select jsonb_build_object(
        'id', p_webhook.id, 'endpoint_id', p_webhook.endpoint_id, 'endpoint', endpoint_slug(p_webhook.endpoint_id),
        'queue', p_webhook.queue, 'source_type', p_webhook.source_type,
        'trust_mode', sender_trust(p_webhook.source_type),
        'quarantine', p_webhook.quarantine, 'dedupe_hours', p_webhook.dedupe_hours, 'created_at', p_webhook.created_at,
        'ignore_actors', p_webhook.ignore_actors, 'ignore_events', p_webhook.ignore_events,
        'ignore_fields', p_webhook.ignore_fields, 'ignored', p_webhook.ignored,
        'last_ignored_at', p_webhook.last_ignored_at, 'last_ignored_rule', p_webhook.last_ignored_rule)
$$;


-- The encrypted secret of a request, or null for a sender that does not sign.
create or replace function switchboard_private.webhook_secret(p_request request, p_source_type text) returns bytea
language plpgsql
as $$
begin
    if sender_trust(p_source_type) = 'signed' then
        return required_secret(p_request);
    elsif p_request.arguments ? 'signing_secret' then
        perform raise_invalid('signing_secret', 'must be left out: generic and open webhooks do not check signatures');
    end if;
    return null;
end $$;
