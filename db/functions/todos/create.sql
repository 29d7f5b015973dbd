-- Creating todos (SPEC-0003, "Idempotent Enqueue and Dedup").
-- A todo is live until it is done or a dead letter. An endpoint has at most one live todo per idempotency key.

create or replace function switchboard.create_todo(
    p_endpoint        text,
    p_queue           text,
    p_title           text,
    p_payload         jsonb default '{}',
    p_idempotency_key text default null,
    p_kind            text default null,
    p_source          text default null,
    p_assignee        text default null,
    p_max_attempts    integer default 5,
    p_available_at    timestamptz default null,
    p_after           uuid[] default null)
returns switchboard.created_todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'create_todo');
begin
    return add_todo(v_endpoint, new_todo(v_endpoint, switchboard_private.now(), 'sql', p_queue, p_title, p_payload,
        p_idempotency_key, p_kind, p_source, p_assignee, p_max_attempts, p_available_at, p_after));
end $$;

comment on function switchboard.create_todo is
'Creates a todo and returns it. If a live todo has the same idempotency key, returns that one with created = false.
p_title: cut to 500 characters. p_payload: any JSON but null, up to 256 KiB and 64 levels.
p_idempotency_key: up to 512 bytes. p_kind, p_source: labels of up to 128 characters. p_max_attempts: 1 to 100.
p_assignee: the only one who may claim it; the endpoint''s slug, a login bound to it, or its owner''s name.
p_available_at: it cannot be claimed before this time.
p_after: up to 1,000 todos of the same person that must be done first. Until then, it is blocked.
Errors: invalid_argument, too_large, limit_exceeded (1,000 todos already wait for one of p_after),
forbidden (queue), not_found, conflict (endpoint revoked or expired). SPEC-0003.';


create or replace function switchboard.create_todos(p_endpoint text, p_todos jsonb)
returns table (id uuid, created boolean)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'create_todo');
    v_todos    todos[]   := parse_todos(v_endpoint, p_todos);
    v_ids      uuid[]    := array(select t.id from unnest(v_todos) t);
    v_index    integer;
begin
    insert into todos select * from unnest(v_todos) t where t.idempotency_key is null;

    -- In key order, so that two batches with the same keys cannot deadlock.
    for v_index in
        select t.ordinality from unnest(v_todos) with ordinality t
        where t.idempotency_key is not null order by t.idempotency_key, t.ordinality
    loop
        v_ids[v_index] := (find_or_insert_todo(v_todos[v_index])).id;
    end loop;

    perform record_activity(v_endpoint.id, t.queue, 'created', count(*)::integer),
            notify_ready(v_endpoint, t.queue, array_agg(t.id) filter (where t.status = 'pending'), 'created')
    from unnest(v_todos) with ordinality t
    where t.id = v_ids[t.ordinality]
    group by t.queue;
    if exists (select from unnest(v_todos) t where t.after is not null) then
        perform lock_dependencies(v_endpoint, array(select unnest(t.after) from unnest(v_todos) t));  -- all at once
        perform add_dependencies(v_endpoint, t.id, v_ids[t.ordinality], t.after)
        from unnest(v_todos) with ordinality t where t.after is not null;
    end if;

    return query select v_ids[t.ordinality], t.id = v_ids[t.ordinality] from unnest(v_todos) with ordinality t;
end $$;

comment on function switchboard.create_todos is
'Creates up to 1,000 todos and returns one row for each, in order. If one is invalid, none is created.
p_todos: an array of objects with the arguments of create_todo, such as [{"queue": "inbox", "title": "Hello"}].
Errors: those of create_todo; "index" in DETAIL is the position of the invalid element, counted from 0.';


-- Checks the arguments and builds the row, without storing it.
create or replace function switchboard_private.new_todo(
    p_endpoint endpoints, p_now timestamptz, p_trust_mode text, p_queue text, p_title text, p_payload jsonb,
    p_idempotency_key text, p_kind text, p_source text, p_assignee text default null,
    p_max_attempts integer default null, p_available_at timestamptz default null, p_after uuid[] default null)
returns todos
language plpgsql
as $$
declare
    v_todo todos;
begin
    if (p_endpoint.active_until > p_now and p_queue = any (p_endpoint.queues)) is not true then
        perform check_active(p_endpoint);
        perform check_queue(p_endpoint, p_queue);
    elsif p_title is null or btrim(p_title) = '' then
        perform raise_invalid('title', 'is required');
    elsif p_max_attempts not between 1 and 100 then
        perform raise_invalid('max_attempts', 'must be between 1 and 100');
    elsif coalesce(p_idempotency_key, p_kind, p_source, p_assignee) is not null then
        if octet_length(p_idempotency_key) > 512 then
            perform raise_invalid('idempotency_key', 'must be at most 512 bytes long');
        elsif length(p_kind) > 128 or length(p_source) > 128 then
            perform check_length('kind', p_kind, 128), check_length('source', p_source, 128);
        elsif p_assignee <> '' and p_assignee <> all (p_endpoint.assignees) then
            perform raise_invalid('assignee', 'must be the endpoint''s slug, its owner''s name or a bound login');
        end if;
        v_todo.idempotency_key := nullif(p_idempotency_key, '');
        v_todo.kind            := nullif(p_kind, '');
        v_todo.source          := nullif(p_source, '');
    end if;

    v_todo.endpoint_id     := p_endpoint.id;
    v_todo.id              := new_id(p_now);
    v_todo.created_at      := p_now;
    v_todo.pending_since   := p_now;
    v_todo.queued_at       := p_now;
    v_todo.status          := 'pending';
    v_todo.attempt         := 0;
    v_todo.claims          := 0;
    v_todo.counted_claims  := 0;
    v_todo.releases        := 0;
    v_todo.max_attempts    := coalesce(p_max_attempts, 5);
    v_todo.queue           := p_queue;
    v_todo.assignee        := coalesce(p_assignee, '');
    v_todo.trust_mode      := p_trust_mode;
    v_todo.title           := shorten(p_title, 500);
    v_todo.payload         := checked_json('payload', coalesce(p_payload, '{}'));
    if p_available_at > p_now then
        perform check_time('available_at', p_available_at);
        v_todo.status := 'scheduled';
        v_todo.due_at := p_available_at;
    end if;
    if cardinality(p_after) > 0 then
        v_todo.status     := 'blocked';
        v_todo.due_at     := coalesce(v_todo.due_at, p_now);
        v_todo.after      := array(select distinct unnest(p_after) order by 1);
        v_todo.blocked_by := v_todo.after;
    end if;
    return v_todo;
end $$;


-- new_todo with its arguments in a JSON object.
create or replace function switchboard_private.parse_todo(
    p_endpoint endpoints, p_now timestamptz, p_trust_mode text, p_fields jsonb)
returns todos
language plpgsql
as $$
declare
    v_names constant text[] :=
        '{queue,title,payload,idempotency_key,kind,source,assignee,max_attempts,available_at,after}';
    v_after uuid[];
begin
    if jsonb_typeof(p_fields) <> 'object' or p_fields - v_names <> '{}' then
        perform raise_invalid('todos', 'must contain objects with only these keys: ' || array_to_string(v_names, ', '));
    end if;
    -- The full validation is slow, and is not needed for a todo that has only strings and a payload.
    if p_fields ?| '{max_attempts,available_at,after}'
       or p_fields - 'payload' @? 'strict $.* ? (@.type() != "string")' then
        p_fields := validate_object((select o.agent_schema from operations o where o.name = 'create_todo'), p_fields);
        v_after  := array(select parse_uuid(jsonb_array_elements_text(p_fields->'after')));
    end if;
    return new_todo(p_endpoint, p_now, p_trust_mode, p_fields->>'queue', p_fields->>'title', p_fields->'payload',
        p_fields->>'idempotency_key', p_fields->>'kind', p_fields->>'source', p_fields->>'assignee',
        (p_fields->>'max_attempts')::integer, (p_fields->>'available_at')::timestamptz, v_after);
end $$;


create or replace function switchboard_private.parse_todos(p_endpoint endpoints, p_todos jsonb) returns todos[]
language plpgsql
as $$
declare
    v_now    timestamptz := switchboard_private.now();
    v_todos  todos[]     := '{}';
    v_fields jsonb;
    v_detail text;
begin
    perform check_active(p_endpoint);
    if jsonb_typeof(p_todos) is distinct from 'array' or jsonb_array_length(p_todos) > 1000 then
        perform raise_invalid('todos', 'must be an array of at most 1,000 objects');
    end if;
    begin
        for v_fields in select jsonb_array_elements(p_todos) loop
            v_todos := array_append(v_todos, parse_todo(p_endpoint, v_now, 'sql', v_fields));
            v_now   := v_now + interval '1 microsecond';  -- keeps them in order
        end loop;
    exception when sqlstate 'SB000' then  -- any of our own errors
        get stacked diagnostics v_detail = pg_exception_detail;
        perform raise_error(v_detail::jsonb->>'code', sqlerrm,
                            v_detail::jsonb || jsonb_build_object('index', cardinality(v_todos)));
    end;
    return v_todos;
end $$;


-- Stores one todo, counts it and sends its notifications.
create or replace function switchboard_private.add_todo(p_endpoint endpoints, p_todo todos)
returns switchboard.created_todo
language plpgsql
as $$
declare
    v_result switchboard.created_todo;
begin
    if p_todo.idempotency_key is null then
        insert into todos as t select * from unnest(array[p_todo]) returning (as_todo(t)).*, true into v_result;
    else
        v_result := find_or_insert_todo(p_todo);
    end if;
    if v_result.created then
        perform record_activity(p_endpoint.id, p_todo.queue, 'created'),
                notify_ready(p_endpoint, p_todo.queue,
                             case when p_todo.status = 'pending' then array[p_todo.id] end, 'created');
    elsif v_result.queue <> all (p_endpoint.queues) and p_todo.event_id is null then
        perform raise_error('conflict', 'a todo in a queue that you cannot read has this idempotency key; use another');
    end if;
    if p_todo.after is not null then
        perform add_dependencies(p_endpoint, p_todo.id, v_result.id, p_todo.after);
        select (as_todo(t)).*, v_result.created into v_result from todos t where t.id = v_result.id;
    end if;
    return v_result;
end $$;


-- Looks before it inserts, because ON CONFLICT would wait for any open transaction that has changed the live todo.
create or replace function switchboard_private.find_or_insert_todo(p_todo todos) returns switchboard.created_todo
language plpgsql
set plan_cache_mode = force_generic_plan  -- otherwise, after the table has grown, a session plans every call again
as $$
declare
    v_result switchboard.created_todo;
begin
    loop
        select (as_todo(t)).*, false into v_result from live_todo(p_todo.endpoint_id, p_todo.idempotency_key) t;
        exit when found;

        insert into todos as t values (p_todo.*)
        on conflict (endpoint_id, idempotency_key) where idempotency_key is not null and finished_at is null do nothing
        returning (as_todo(t)).*, true into v_result;
        exit when found;
    end loop;
    return v_result;
end $$;


create or replace function switchboard_private.live_todo(p_endpoint_id uuid, p_key text) returns setof todos
language sql stable
as $$
    select * from todos t
    where t.endpoint_id = p_endpoint_id and t.idempotency_key = p_key and t.finished_at is null
$$;
