-- Receiving deliveries. The server finds the webhook, checks the signature, and then calls receive_delivery or
-- refuse_delivery. A delivery that passed the check is never refused because of its content.

create or replace function switchboard.find_webhook(p_token text)
returns table (endpoint_id uuid, id uuid, source_type text, encrypted_secrets bytea[])
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_webhook webhooks := webhook_by_token(p_token);  -- in FROM, it would fail while a migration adds a column
begin
    return query
    select v_webhook.endpoint_id, v_webhook.id, v_webhook.source_type,
           valid_secrets(v_webhook.encrypted_secret, v_webhook.previous_secret, v_webhook.previous_until)
    where v_webhook.id is not null;
end $$;

comment on function switchboard.find_webhook is
'For the server: returns the incoming webhook with this token in its URL, or no row. For 24 hours after a rotation,
the previous secret follows the current one.';


create or replace function switchboard.receive_delivery(
    p_token text, p_body bytea, p_headers jsonb, p_form_json text default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_webhook webhooks := webhook_by_token(p_token);
    v_todos   jsonb    := '[]';
    v_event   events;
    v_json    jsonb;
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
    v_event.headers     := p_headers;
    v_event.body        := p_body;
    v_event.form_json   := p_form_json;
    v_json              := parse_body(v_event);
    v_event.delivery_id := find_delivery_id(v_event, v_json);
    v_event.event_type  := find_event_type(v_event, v_json);
    v_event.actor       := (find_actors(v_event, v_json))[1];
    v_rule              := matching_ignore_rule(v_webhook, v_event, v_json);

    if v_event.source_type = 'slack' and v_event.event_type = 'url_verification' then
        return jsonb_build_object('challenge', scalar_text(v_json->'challenge'));
    elsif v_rule is not null then
        perform record_ignored(v_webhook, v_rule);
    elsif (v_event.source_type, v_event.event_type) is distinct from ('github', 'ping') then
        for v_target in
            select * from endpoints e
            where e.id = any (v_webhook.routes || v_webhook.endpoint_id) and can_receive(e, v_webhook.queue)
            order by e.id <> v_webhook.endpoint_id, e.id  -- a fixed order, so that two deliveries cannot deadlock
        loop
            v_todos := v_todos || deliver(v_webhook, v_target, v_event, v_json);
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

comment on function switchboard.receive_delivery is
'For the server: stores a delivery whose signature it has checked, and creates a todo for each target endpoint.
Returns {todos, created, verified, trust_mode}, or {challenge} for Slack. p_headers: lowercase names, without secrets.
p_form_json: the JSON inside a form-encoded body. Errors: not_found, unavailable (no active target).
If the webhook ignores the delivery, it is only counted, and the key ignored names the rule.';


create or replace function switchboard.refuse_delivery(p_token text, p_reason text) returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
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

comment on function switchboard.refuse_delivery is
'For the server: records the time and reason of a refused delivery. Each endpoint keeps the newest 1,000.';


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
    p_webhook webhooks, p_target endpoints, p_event events, p_json jsonb)
returns jsonb
language plpgsql
as $$
declare
    v_new    todos;
    v_stored switchboard.created_todo;
begin
    select e.todo_id, e.queue, false into v_stored.id, v_stored.queue, v_stored.created from events e
    where p_webhook.dedupe_hours > 0 and e.delivery_id = p_event.delivery_id
      and (e.endpoint_id = p_target.id and e.webhook_id = p_webhook.id) is true  -- only events_delivery fits
      and e.received_at > p_event.received_at - p_webhook.dedupe_hours * interval '1 hour'
    order by e.received_at desc limit 1;

    if not found then
        p_event.endpoint_id := p_target.id;
        p_event.id          := new_id(p_event.received_at);
        v_new               := todo_from_event(p_target, p_event, p_json);
        if p_webhook.quarantine then
            v_new.queue := 'quarantine';
        end if;
        v_stored := add_todo(p_target, v_new);
        if v_stored.created then
            p_event.todo_id := v_stored.id;
            p_event.subject := coalesce(one_line(p_json #>> '{event,channel}', 200), v_new.title);
            insert into events values (p_event.*);
        end if;
    end if;
    return jsonb_build_object('id', v_stored.id, 'endpoint_id', p_target.id, 'queue', v_stored.queue,
                              'created', v_stored.created);
end $$;


-- If the body cannot be a payload, the payload says why, and the agent reads the body with read_event.
create or replace function switchboard_private.todo_from_event(p_endpoint endpoints, p_event events, p_json jsonb)
returns todos
language plpgsql
as $$
declare
    v_reason text  := 'the body is not JSON that can be stored';
    v_todo   todos := new_todo(p_endpoint, switchboard_private.now(), sender_trust(p_event.source_type), p_event.queue,
        event_title(p_event, p_json), null, concat(p_event.webhook_id, ':', p_event.delivery_id), p_event.event_type,
        p_event.source_type);
begin
    v_todo.event_id := p_event.id;
    begin
        v_todo.payload := checked_json('payload', nullif(p_json, 'null'));
    exception when sqlstate 'SB400' or sqlstate 'SB413' then
        v_todo.payload := null;
        v_reason       := 'the body is too large or too deeply nested for a payload';
    end;
    v_todo.payload := coalesce(v_todo.payload, jsonb_build_object(
        'event_id', p_event.id, 'bytes', octet_length(p_event.body),
        'content_type', shorten(p_event.headers->>'content-type', 200), 'reason', v_reason));
    return v_todo;
end $$;


-- Null if the body is not JSON that PostgreSQL can store. A byte order mark is ignored.
create or replace function switchboard_private.parse_body(p_event events) returns jsonb
language plpgsql stable
as $$
begin
    return ltrim(coalesce(p_event.form_json, parse_utf8(p_event.body)), E'\uFEFF')::jsonb;
exception when data_exception or program_limit_exceeded then
    return null;
end $$;
