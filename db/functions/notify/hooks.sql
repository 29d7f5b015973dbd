-- Managing notify hooks: URLs that are called when work is ready.
-- Only the form of a URL is checked here. The server that sends a call must check the address that it connects to.

create or replace function switchboard_private.op_create_notify_hook(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := lock_endpoint((p_request.endpoint).id);
    v_queues   text[]    := text_array(p_request.arguments->'queues');
    v_types    text[]    := coalesce(text_array(p_request.arguments->'types'), '{todo.ready}');
    v_hook     notify_hooks;
begin
    perform check_active(v_endpoint);
    perform checked_choice('types[]', t, '{todo.ready,todo.question}') from unnest(v_types) t;
    perform check_queue(v_endpoint, q) from unnest(v_queues) q;
    if (p_request.caller).role = 'agent' and not may_read_todos(v_endpoint) then
        perform raise_error('forbidden', 'a hook gets titles, which this endpoint may not read; ask its owner');
    elsif p_request.arguments->>'url' !~ '^https?://[][A-Za-z0-9._:-]+([/?][!-~]*)?$' then
        perform raise_invalid('url', 'must be an http or https URL without a user name, password or spaces');
    elsif (select count(*) from notify_hooks h where h.endpoint_id = v_endpoint.id) >= 5 then
        perform raise_error('limit_exceeded', 'an endpoint can have 5 notify hooks; delete one first');
    end if;

    insert into notify_hooks (endpoint_id, url, queues, types, encrypted_secret, created_at)
    values (v_endpoint.id, p_request.arguments->>'url', v_queues, v_types, required_secret(p_request),
            switchboard_private.now())
    returning * into v_hook;
    perform refresh_endpoint(v_endpoint.id), write_audit(p_request, v_hook.id::text, null, hook_json(v_hook));
    return jsonb_build_object('hook', hook_json(v_hook), 'signing_secret', null);
end $$;


create or replace function switchboard_private.op_list_notify_hooks(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'hooks', array(
        select hook_json(h) from notify_hooks h where h.endpoint_id = any (p_request.endpoint_ids)))
$$;


create or replace function switchboard_private.op_rotate_notify_hook(p_request request) returns jsonb
language sql
as $$
    select write_audit(p_request, p_request.id::text);
    update notify_hooks h
    set encrypted_secret = required_secret(p_request), previous_secret = h.encrypted_secret,
        previous_until = switchboard_private.now() + interval '24 hours', disabled_until = null
    where h.endpoint_id = (p_request.endpoint).id and h.id = p_request.id
    returning jsonb_build_object('hook', hook_json(h), 'signing_secret', null);
$$;


create or replace function switchboard_private.op_delete_notify_hook(p_request request) returns jsonb
language sql
as $$
    select lock_endpoint((p_request.endpoint).id);
    delete from notify_hooks h where h.endpoint_id = (p_request.endpoint).id and h.id = p_request.id;
    select refresh_endpoint((p_request.endpoint).id), write_audit(p_request, p_request.id::text);
    select jsonb_build_object('deleted', true);
$$;


-- If a test call is still pending, returns that one.
create or replace function switchboard_private.op_test_notify_hook(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_call outbox;
begin
    perform check_active(p_request.endpoint);
    select * into v_call from outbox o
    where o.endpoint_id = (p_request.endpoint).id and o.hook_id = p_request.id
      and o.queue = '' and o.due_at is not null;
    if not found then
        insert into outbox (endpoint_id, id, hook_id, queue, reason, due_at)
        values ((p_request.endpoint).id, new_id(v_now), p_request.id, '', 'test', v_now)
        returning * into v_call;
        perform pg_notify('switchboard_internal', 'outbox'), write_audit(p_request, p_request.id::text);
    end if;
    return jsonb_build_object('call', hook_call_json(v_call));
end $$;


create or replace function switchboard_private.op_list_hook_calls(p_request request) returns jsonb
language sql
as $$
    select page_response(p_request, 'calls', array(
        select hook_call_json(o) from outbox o
        where o.endpoint_id = (p_request.endpoint).id and o.hook_id = p_request.id and o.id < page_start(p_request)
        order by o.id desc limit page_size(p_request) + 1))
$$;


create or replace function switchboard_private.hook_call_json(p_call outbox) returns jsonb
language sql stable
as $$
    select jsonb_build_object(
        'id', p_call.id, 'todo_id', p_call.todo_id, 'queue', nullif(p_call.queue, ''), 'reason', p_call.reason,
        'outcome', coalesce(p_call.outcome, 'pending'), 'tries', p_call.tries, 'last_tried_at', p_call.last_tried_at,
        'error', p_call.error)
$$;


-- The URL is shown without its query string, which often contains a token.
create or replace function switchboard_private.hook_json(p_hook notify_hooks) returns jsonb
language sql stable
as $$
    select jsonb_build_object(
        'id', p_hook.id, 'endpoint_id', p_hook.endpoint_id, 'url', regexp_replace(p_hook.url, '[?].*', '?…'),
        'queues', p_hook.queues, 'failing_since', p_hook.failing_since, 'last_success_at', p_hook.last_success_at,
        'status', case when p_hook.disabled_until is not null then 'disabled'
                       when p_hook.failing_since is not null then 'failing' else 'ok' end,
        'last_error', p_hook.last_error, 'calls_pending', count_pending_calls(p_hook, 10000),
        'types', p_hook.types, 'created_at', p_hook.created_at)
$$;
