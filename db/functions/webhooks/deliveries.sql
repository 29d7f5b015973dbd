-- Receiving deliveries. The server finds the webhook, checks the signature, and then calls receive_delivery or
-- refuse_delivery. A delivery that passed the check is never refused because of its content.
--
-- A short body can be very long as text, because of numbers such as 1e131000. So its JSON is read only in two ways:
-- as a whole through checked_json, once for all targets, and as single values through first_text.

create or replace function switchboard_server.find_webhook(p_token text)
returns table (person_id uuid, endpoint_id uuid, id uuid, source_type text, encrypted_secrets bytea[])
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_webhook webhooks := webhook_by_token(p_token);  -- in FROM, it would fail while a migration adds a column
begin
    return query
    select e.human_id, e.id, v_webhook.id, v_webhook.source_type,
           valid_secrets(v_webhook.encrypted_secret, v_webhook.previous_secret, v_webhook.previous_until)
    from endpoints e where e.id = v_webhook.endpoint_id;
end $$;


-- Stores a verified delivery, and creates a todo for each target endpoint. An ignored delivery is only counted.
-- p_headers: lowercase names, without secrets. p_form_json: the JSON inside a form-encoded body.
create or replace function switchboard_server.receive_delivery(
    p_token text, p_body bytea, p_headers jsonb, p_form_json text default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_webhook webhooks := webhook_by_token(p_token);
    v_todos   jsonb    := '[]';
    v_body    record   := parse_body(p_body, p_form_json);
    v_event   events;
    v_target  endpoints;
    v_rule    text;
begin
    if v_webhook.id is null then
        perform raise_not_found('webhook');
    end if;
    v_event.webhook_id  := v_webhook.id;
    v_event.source_type := v_webhook.source_type;
    v_event.queue       := v_webhook.queue;
    v_event.received_at := switchboard_private.now();
    v_event.headers     := p_headers - array(
        select key from jsonb_each(p_headers) where jsonb_typeof(value) <> 'string');
    v_event.body        := p_body;
    v_event.form_json   := p_form_json;
    v_event             := identify_event(v_event, v_body.document);
    v_rule              := matching_ignore_rule(v_webhook, v_event, v_body.document);

    if v_event.source_type = 'slack' and v_event.event_type = 'url_verification' then
        return jsonb_build_object('challenge', first_text(v_body.document, '{challenge}'));
    elsif v_rule is not null then
        update webhooks w set ignored = w.ignored + 1, last_ignored_at = v_event.received_at, last_ignored_rule = v_rule
        where w.endpoint_id = v_webhook.endpoint_id and w.id = v_webhook.id;
        perform count_delivery(v_webhook, 'ignored');
    elsif (v_event.source_type, v_event.event_type) is distinct from ('github', 'ping') then
        for v_target in
            select * from endpoints e
            where e.id = any (v_webhook.routes || v_webhook.endpoint_id) and can_receive(e, v_webhook.queue)
            order by e.id <> v_webhook.endpoint_id, e.id  -- a fixed order, so that two deliveries cannot deadlock
        loop
            v_todos := v_todos || deliver(v_webhook, v_target, v_event, v_body.document, v_body.payload);
        end loop;
        if not found then
            perform raise_error('unavailable', 'no active endpoint receives this webhook; tell its owner');
        end if;
        perform count_delivery(v_webhook,
                               case when v_todos @> '[{"created": true}]' then 'accepted' else 'duplicate' end);
    end if;
    return jsonb_build_object(
        'todos', v_todos, 'created', (select count(*) from jsonb_array_elements(v_todos) t where t->'created' = 'true'),
        'verified', sender_trust(v_event.source_type) = 'signed', 'trust_mode', sender_trust(v_event.source_type))
        || jsonb_strip_nulls(jsonb_build_object('ignored', v_rule));
end $$;


-- Each endpoint keeps the time and reason of its newest 1,000 refused deliveries.
create or replace function switchboard_server.refuse_delivery(p_token text, p_reason text) returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_webhook webhooks    := webhook_by_token(p_token);
    v_now     timestamptz := switchboard_private.now();
begin
    if v_webhook.id is not null then
        perform count_delivery(v_webhook, 'refused');
        insert into refused_deliveries (endpoint_id, id, webhook_id, received_at, reason)
        values (v_webhook.endpoint_id, new_id(v_now), v_webhook.id, v_now, one_line(p_reason, 100));
        delete from refused_deliveries where ctid = any (array(
            select r.ctid from refused_deliveries r
            where r.endpoint_id = v_webhook.endpoint_id and r.id <= (
                select n.id from refused_deliveries n where n.endpoint_id = v_webhook.endpoint_id
                order by n.id desc offset 1000 limit 1)
            for update skip locked));
    end if;
end $$;


create or replace function switchboard_private.count_delivery(p_webhook webhooks, p_verdict text) returns void
language sql
as $$
    select record_activity(p_webhook.endpoint_id, p_webhook.queue,
                           concat_ws(':', 'delivery', p_webhook.source_type, p_verdict))
$$;


create or replace function switchboard_private.webhook_by_token(p_token text) returns webhooks
language plpgsql
as $$
begin
    return (select w from webhooks w
            where w.token_digest = hash_token(p_token)
               or (w.previous_digest = hash_token(p_token) and w.previous_until > switchboard_private.now()));
end $$;


-- Creates the todo and the event for one target, unless the delivery is a duplicate there.
create or replace function switchboard_private.deliver(
    p_webhook webhooks, p_target endpoints, p_event events, p_json jsonb, p_payload jsonb)
returns jsonb
language plpgsql
as $$
declare
    v_stored switchboard.created_todo;
begin
    select e.todo_id, e.queue, false into v_stored.id, v_stored.queue, v_stored.created from events e
    where p_webhook.dedupe_hours > 0 and e.delivery_id = p_event.delivery_id
      and e.endpoint_id = p_target.id and e.webhook_id = p_webhook.id
      and e.received_at > p_event.received_at - p_webhook.dedupe_hours * interval '1 hour'
    order by e.received_at desc limit 1;

    if not found then
        p_event.id := new_id(p_event.received_at);
        v_stored   := add_todo_from_event(p_target, p_event, p_json, p_payload, p_webhook.quarantine);
    end if;
    return jsonb_build_object('id', v_stored.id, 'endpoint_id', p_target.id, 'queue', v_stored.queue,
                              'created', v_stored.created);
end $$;


-- Stores the event with its new todo, unless a live todo has the same delivery id. If the body cannot be a payload,
-- the payload says why, and the agent reads the body with read_event.
create or replace function switchboard_private.add_todo_from_event(
    p_endpoint endpoints, p_event events, p_json jsonb, p_payload jsonb, p_quarantine boolean)
returns switchboard.created_todo
language plpgsql
as $$
declare
    v_todo   todos := new_todo(p_endpoint, switchboard_private.now(), sender_trust(p_event.source_type), p_event.queue,
        event_title(p_event, p_json), null, concat(p_event.webhook_id, ':', p_event.delivery_id), p_event.event_type,
        p_event.source_type);
    v_stored switchboard.created_todo;
begin
    v_todo.event_id := p_event.id;
    v_todo.queue    := case when p_quarantine then 'quarantine' else p_event.queue end;
    v_todo.payload  := coalesce(p_payload, jsonb_build_object(
        'event_id', p_event.id, 'bytes', octet_length(p_event.body),
        'content_type', shorten(p_event.headers->>'content-type', 200),
        'reason', case when p_json is null then 'the body is not JSON that can be stored'
                       else 'the body is too large or too deeply nested for a payload' end));
    v_stored := add_todo(p_endpoint, v_todo);

    insert into events (endpoint_id, id, webhook_id, todo_id, received_at, source_type, queue, delivery_id, event_type,
                        headers, body, form_json, actor, subject)
    select p_endpoint.id, p_event.id, p_event.webhook_id, v_stored.id, p_event.received_at, p_event.source_type,
           p_event.queue, p_event.delivery_id, p_event.event_type, p_event.headers, p_event.body, p_event.form_json,
           p_event.actor, coalesce(one_line(first_text(p_json, '{event.channel}'), 200), v_todo.title)
    where v_stored.created
    on conflict (endpoint_id, id) do update set todo_id = v_stored.id;  -- a replay
    return v_stored;
end $$;


-- document is null if the body is not JSON that PostgreSQL can store. payload is also null if it is over the limits.
-- A byte order mark is ignored.
create or replace function switchboard_private.parse_body(
    p_body bytea, p_form_json text, out document jsonb, out payload jsonb)
language plpgsql
as $$
begin
    document := nullif(ltrim(coalesce(p_form_json, convert_from(p_body, 'UTF8')), E'\uFEFF')::jsonb, 'null');
    payload  := checked_json('payload', document);
exception when data_exception or program_limit_exceeded or sqlstate 'SB000' then  -- SB000: any of our own errors
    return;
end $$;
