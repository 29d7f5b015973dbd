-- Events are the stored deliveries. They can be listed, read in pieces and replayed.

create or replace function switchboard_private.op_list_events(p_request request) returns jsonb
language sql
as $$
    select page_response(p_request, 'events', array(
        select event_json(page.event)
        from unnest(p_request.endpoint_ids) endpoint, lateral (
            (select e.id, e as event from events e
             where e.endpoint_id = endpoint and e.id < page_start(p_request) and not p_request.arguments ? 'webhook'
             order by e.id desc limit page_size(p_request) + 1)
            union all
            (select e.id, e from events e
             where e.endpoint_id = endpoint and e.id < page_start(p_request)
               and e.webhook_id = parse_uuid(p_request.arguments->>'webhook')
             order by e.id desc limit page_size(p_request) + 1)) page
        order by page.id desc limit page_size(p_request) + 1))
$$;


create or replace function switchboard_private.op_list_refused_deliveries(p_request request) returns jsonb
language sql
as $$
    select page_response(p_request, 'refused_deliveries', array(
        select to_jsonb(r) || jsonb_build_object('endpoint', endpoint_slug(r.endpoint_id)) from refused_deliveries r
        where r.endpoint_id = any (p_request.endpoint_ids) and r.id < page_start(p_request)
          and matches_filter(p_request, 'webhook', r.webhook_id::text)
        order by r.id desc limit page_size(p_request) + 1))
$$;


create or replace function switchboard_private.op_get_event(p_request request) returns jsonb
language sql
as $$
    select jsonb_build_object('event', event_json(e) || jsonb_build_object('headers', e.headers))
    from events e where e.endpoint_id = (p_request.endpoint).id and e.id = p_request.id
$$;


create or replace function switchboard_private.op_read_event(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_event events;
    v_text  text;
begin
    -- An agent may read an event only if it may read the event's todo.
    select e.* into v_event from events e
    where e.endpoint_id = (p_request.endpoint).id and e.id = p_request.id
      and (visible_queues(p_request) is null
           or (select t.queue from todos t where t.id = e.todo_id) = any (visible_queues(p_request)));
    if not found then
        perform raise_not_found('event');
    end if;
    v_text := parse_utf8(v_event.body);
    return jsonb_build_object('event', event_json(v_event) - '{title,todo_state,todo_status,in_quarantine}'::text[]
                                       || jsonb_build_object('headers', v_event.headers),
                              'encoding', case when v_text is null then 'base64' else 'utf-8' end)
        || text_piece(coalesce(v_text, replace(encode(v_event.body, 'base64'), E'\n', '')), p_request);
end $$;


create or replace function switchboard_private.op_replay_event(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_target endpoints := p_request.endpoint;
    v_event  events;
    v_todo   switchboard.created_todo;
begin
    select * into v_event from events e
    where e.endpoint_id = (p_request.endpoint).id and e.id = p_request.id for update;
    if not found then
        perform raise_not_found('event');
    end if;
    if p_request.arguments ? 'target' then
        v_target := checked_target(p_request, v_event.queue);
    end if;
    if v_target.id <> v_event.endpoint_id then  -- the target gets its own copy of the event
        v_event.id := new_id(switchboard_private.now());
    end if;
    select t.* into v_todo from parse_body(v_event.body, v_event.form_json) b,
        add_todo_from_event(v_target, v_event, b.document, b.payload, p_quarantine => false) t;
    perform write_audit(p_request, p_request.id::text, null, jsonb_build_object('todo_id', v_todo.id));
    return todo_response(read_todo(v_target.id, null, v_todo.id)) || jsonb_build_object('created', v_todo.created);
end $$;


-- An event and what became of it, unless its todo has been pruned.
create or replace function switchboard_private.event_json(p_event events) returns jsonb
language sql stable
as $$
    select jsonb_build_object(
        'id', p_event.id, 'endpoint_id', p_event.endpoint_id, 'webhook_id', p_event.webhook_id,
        'todo_id', p_event.todo_id, 'queue', p_event.queue, 'source_type', p_event.source_type,
        'delivery_id', p_event.delivery_id, 'event_type', p_event.event_type, 'received_at', p_event.received_at,
        'bytes', octet_length(p_event.body), 'endpoint', endpoint_slug(p_event.endpoint_id),
        'trust_mode', sender_trust(p_event.source_type), 'actor', p_event.actor) || coalesce((
            select jsonb_build_object('title', t.title, 'todo_state', (as_todo(t)).state, 'todo_status', t.status,
                                      'in_quarantine', t.queue = 'quarantine' and t.finished_at is null)
            from todos t where t.id = p_event.todo_id), '{}')
$$;
