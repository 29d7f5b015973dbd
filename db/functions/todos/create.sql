-- Creating todos (SPEC-0003, "Idempotent Enqueue and Dedup").
-- A todo is live until it is done, canceled or a dead letter. Live todos of an endpoint have unique idempotency keys.

create or replace function switchboard.create_todo(
    p_endpoint         text,
    p_queue            text,
    p_title            text,
    p_payload          jsonb default '{}',
    p_idempotency_key  text default null,
    p_kind             text default null,
    p_source           text default null,
    p_assignee         text default null,
    p_max_attempts     integer default 5,
    p_available_at     timestamptz default null,
    p_after            uuid[] default null,
    p_priority         text default 'normal',
    p_concurrency_key  text default null,
    p_debounce_seconds integer default null,
    p_instructions     text default null)
returns switchboard.created_todo
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint, 'create_todo');
    v_todo     switchboard.created_todo;
begin
    v_todo := add_todo(v_endpoint, new_todo(v_endpoint, switchboard_private.now(), 'sql', p_queue, p_title, p_payload,
        p_idempotency_key, p_kind, p_source, p_assignee, p_max_attempts, p_available_at,
        p_priority, p_concurrency_key, p_debounce_seconds, p_instructions), p_after);
    if not v_todo.created then
        select *, false into v_todo from hide_unless_readable(v_endpoint, read_todo(v_endpoint.id, null, v_todo.id));
    end if;
    return v_todo;
end $$;

comment on function switchboard.create_todo is
'Creates a todo and returns it. If a live todo has the same idempotency key, or if it is merged into a todo, returns
that one with created = false; its text is left out if you may neither claim nor read todos.
p_title: cut to 500 characters. p_payload: any JSON but null, up to 256 KiB and 64 levels.
p_idempotency_key: up to 512 bytes. p_kind, p_source: labels of up to 128 characters. p_max_attempts: 1 to 100.
p_assignee: the only one who may claim it; the endpoint''s slug, a login bound to it, or its owner''s name.
p_available_at: it cannot be claimed before this time.
p_after: up to 1,000 todos of the same person that must be done first. Until then, it is blocked.
p_priority: high, normal or low. p_instructions: what the worker should do, up to 8 KiB; not for bound logins.
p_concurrency_key: up to 512 bytes. The todos of an endpoint that have the same key go one at a time, in order.
p_debounce_seconds: 0 to 86400. The todo starts this much later, and similar todos that follow are merged into it until
it is claimed. Requires p_concurrency_key, and excludes p_available_at and p_after.
Errors: invalid_argument, too_large, limit_exceeded (1,000 todos already name one of p_after),
forbidden (queue, instructions), not_found, conflict (endpoint revoked or expired). SPEC-0003.';


create or replace function switchboard.create_todos(p_endpoint text, p_todos jsonb)
returns table (id uuid, created boolean)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint, 'create_todo');
    v_now      timestamptz := switchboard_private.now();
    v_keys     text[];
    v_stored   switchboard.created_todo[];
    v_index    integer;
    v_fields   jsonb;
    v_detail   jsonb;
begin
    perform check_active(v_endpoint);
    if jsonb_typeof(p_todos) is distinct from 'array' or jsonb_array_length(p_todos) > 1000 then
        perform raise_invalid('todos', 'must be an array of at most 1,000 objects');
    end if;
    v_keys := array(select distinct key collate "C" from jsonb_array_elements(p_todos) e,
                    string_field(e, 'concurrency_key') key where octet_length(key) <= 512);
    if v_keys <> '{}' then
        -- Also the keys of the todos in "after". Another batch could lock those todos, and then wait for ours.
        perform lock_key(k.endpoint_id, k.key) from (
            select v_endpoint.id, unnest(v_keys) collate "C"
            union
            select t.endpoint_id, t.concurrency_key from todos t where t.id = any (array(
                select p.id from todos_of_same_person(v_endpoint, array(
                    select parse_uuid(a #>> '{}')
                    from jsonb_path_query(p_todos, '$[*].after[*] ? (@.type() == "string")') a)) p
                where not p.is_done))
            order by 1, 2) k (endpoint_id, key);
    end if;

    -- In the order of their idempotency keys, so that two batches with the same ones cannot deadlock. Their times keep
    -- the caller's order. Todos with a concurrency key must be added in that order. They can deadlock only if another
    -- batch has the same idempotency keys with other concurrency keys, and then this starts again.
    for v_round in 1..5 loop
        begin
            for v_fields, v_index in
                select * from jsonb_array_elements(p_todos) with ordinality e
                window duplicates as (partition by string_field(e.value, 'idempotency_key') collate "C")
                order by case when count(string_field(e.value, 'concurrency_key')) over duplicates = 0
                              then string_field(e.value, 'idempotency_key') end collate "C", e.ordinality
            loop
                v_stored[v_index] := find_or_insert_todo(v_endpoint,
                    parse_todo(v_endpoint, v_now + (v_index - 1) * interval '1 microsecond', 'sql', v_fields),
                    parse_after(v_fields->'after'));
            end loop;
            exit;
        exception
            when sqlstate 'SB000' then  -- any of our own errors
                get stacked diagnostics v_detail = pg_exception_detail;
                perform raise_error(v_detail->>'code', sqlerrm, v_detail || jsonb_build_object('index', v_index - 1));
            when deadlock_detected then
                if v_round = 5 then
                    raise;
                end if;
        end;
    end loop;

    perform record_activity(v_endpoint.id, t.queue, 'created', count(*)::integer),
            notify_ready(v_endpoint, t.queue, array_agg(t.id) filter (where t.status = 'pending'), 'created')
    from unnest(v_stored) t where t.created group by t.queue;
    if exists (select from unnest(v_stored) t where t.created and t.blocked_on = 'todos') then
        perform lock_dependencies(v_endpoint, array(
            select distinct unnest(parse_after(fields->'after')) from jsonb_array_elements(p_todos) fields));
        perform add_dependencies(v_endpoint, t.id, parse_after(p_todos->(t.ordinality::integer - 1)->'after'))
        from unnest(v_stored) with ordinality t where t.created and t.blocked_on = 'todos';
    end if;
    perform pass_key(v_endpoint, key, 'created') from unnest(v_keys) key;
    return query select t.id, t.created from unnest(v_stored) t;
end $$;

comment on function switchboard.create_todos is
'Creates up to 1,000 todos and returns one row for each, in order. If one is invalid, none is created.
p_todos: an array of objects with the arguments of create_todo, such as [{"queue": "inbox", "title": "Hello"}].
Errors: those of create_todo; "index" in DETAIL is the position of the invalid element, counted from 0.';


-- Null unless the field is a string with text. A number may be very long as text.
create or replace function switchboard_private.string_field(p_object jsonb, p_name text) returns text
language sql immutable
as $$ select case jsonb_typeof(p_object->p_name) when 'string' then nullif(p_object->>p_name, '') end $$;


-- Checks the arguments and builds the row, without storing it.
create or replace function switchboard_private.new_todo(
    p_endpoint endpoints, p_now timestamptz, p_trust_mode text, p_queue text, p_title text, p_payload jsonb,
    p_idempotency_key text, p_kind text, p_source text, p_assignee text default null,
    p_max_attempts integer default null, p_available_at timestamptz default null, p_priority text default null,
    p_concurrency_key text default null, p_debounce_seconds integer default null, p_instructions text default null)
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

    v_todo.id           := new_id(p_now);
    v_todo.created_at   := p_now;
    v_todo.max_attempts := coalesce(p_max_attempts, 5);
    v_todo.queue        := p_queue;
    v_todo.assignee     := coalesce(p_assignee, '');
    v_todo.trust_mode   := p_trust_mode;
    v_todo.title        := shorten(p_title, 500);
    v_todo.payload      := checked_json('payload', coalesce(p_payload, '{}'));
    if p_available_at > p_now then
        perform check_time('available_at', p_available_at);
        v_todo.due_at := p_available_at;
    end if;

    v_todo.priority := 'normal';
    if p_priority <> 'normal' or coalesce(p_concurrency_key, p_instructions) is not null then
        v_todo.priority        := checked_priority(nullif(p_priority, ''));
        v_todo.concurrency_key := checked_key(p_concurrency_key);
        v_todo.instructions    := checked_instructions(p_instructions);
    end if;
    if p_debounce_seconds is not null then
        perform checked_range('debounce_seconds', p_debounce_seconds, 0, 86400);
        if v_todo.concurrency_key is null then
            perform raise_invalid('debounce_seconds', 'requires a concurrency_key');
        elsif p_available_at is not null then
            perform raise_invalid('debounce_seconds', 'cannot be used together with available_at');
        end if;
        v_todo.debounced_by := session_user;
        v_todo.due_at   := p_now + nullif(p_debounce_seconds, 0) * interval '1 second';
    end if;
    return v_todo;
end $$;


create or replace function switchboard_private.checked_key(p_key text) returns text
language plpgsql strict
as $$
begin
    if octet_length(p_key) > 512 then
        perform raise_invalid('concurrency_key', 'must be at most 512 bytes long');
    end if;
    return nullif(p_key, '');
end $$;


-- Agents cannot pass instructions either: the register does not offer them the argument.
create or replace function switchboard_private.checked_instructions(p_instructions text) returns text
language plpgsql strict
as $$
begin
    if p_instructions <> '' and not pg_has_role(session_user, 'switchboard_app', 'member') then
        perform raise_error('forbidden', 'a bound login cannot give instructions; use the payload',
                            '{"field": "instructions"}');
    elsif octet_length(p_instructions) > 8192 then
        perform raise_invalid('instructions', 'must be at most 8 KiB long');
    end if;
    return nullif(p_instructions, '');
end $$;


-- new_todo with its arguments in a JSON object.
create or replace function switchboard_private.parse_todo(
    p_endpoint endpoints, p_now timestamptz, p_trust_mode text, p_fields jsonb)
returns todos
language plpgsql
as $$
declare
    v_names constant text[] := '{queue, title, payload, idempotency_key, kind, source, assignee, max_attempts,
                                 available_at, after, priority, concurrency_key, debounce_seconds, instructions}';
begin
    if jsonb_typeof(p_fields) <> 'object' or p_fields - v_names <> '{}' then
        perform raise_invalid('todos', 'must contain objects with only these keys: ' || array_to_string(v_names, ', '));
    end if;
    -- Checking the types is slow, and is not needed for a todo that has only strings and a payload.
    if p_fields ?| '{max_attempts,available_at,after,debounce_seconds}'
       or p_fields - 'payload' @? 'strict $.* ? (@.type() != "string")' then
        p_fields := checked_object('todos', p_fields, (select arguments from operations where name = 'create_todo'));
    end if;
    return new_todo(p_endpoint, p_now, p_trust_mode, p_fields->>'queue', p_fields->>'title', p_fields->'payload',
        p_fields->>'idempotency_key', p_fields->>'kind', p_fields->>'source', p_fields->>'assignee',
        (p_fields->>'max_attempts')::integer, (p_fields->>'available_at')::timestamptz, p_fields->>'priority',
        p_fields->>'concurrency_key', (p_fields->>'debounce_seconds')::integer, p_fields->>'instructions');
end $$;


create or replace function switchboard_private.parse_after(p_after jsonb) returns uuid[]
language sql immutable strict
as $$
    select array_agg(parse_uuid(id)) from jsonb_array_elements_text(p_after) id where p_after not in ('null', '""')
$$;


-- Stores one todo, counts it and sends its notifications.
create or replace function switchboard_private.add_todo(p_endpoint endpoints, p_todo todos, p_after uuid[] default null)
returns switchboard.created_todo
language plpgsql
as $$
declare
    v_stored switchboard.created_todo := find_or_insert_todo(p_endpoint, p_todo, p_after);
begin
    if not v_stored.created then
        return v_stored;
    end if;
    perform record_activity(p_endpoint.id, p_todo.queue, 'created');
    if v_stored.status = 'pending' then
        perform notify_ready(p_endpoint, p_todo.queue, array[p_todo.id], 'created');
        return v_stored;
    elsif v_stored.blocked_on = 'todos' then
        perform lock_dependencies(p_endpoint, p_after), add_dependencies(p_endpoint, p_todo.id, p_after);
    elsif v_stored.blocked_on = 'key' then
        perform pass_key(p_endpoint, p_todo.concurrency_key, 'created');
    end if;
    select (as_todo(t)).*, true into v_stored from todos t where t.id = p_todo.id;
    return v_stored;
end $$;


-- A todo that asks for its key is stored as blocked, and the caller calls pass_key.
-- Looks before it inserts, because ON CONFLICT would wait for any open transaction that has changed the live todo.
create or replace function switchboard_private.find_or_insert_todo(p_endpoint endpoints, p_todo todos, p_after uuid[])
returns switchboard.created_todo
language plpgsql
set plan_cache_mode = force_generic_plan  -- otherwise, after the table has grown, a session plans every call again
as $$
declare
    v_must_lock boolean := p_todo.concurrency_key is not null;
    v_merged_id uuid;
    v_stored    switchboard.created_todo;
begin
    if cardinality(p_after) > 1000 then
        perform raise_invalid('after', 'must have at most 1,000 ids');
    elsif p_after <> '{}' and p_todo.debounced_by is not null then
        perform raise_invalid('debounce_seconds', 'cannot be used together with after');
    elsif p_todo.priority <> 'normal' then
        perform enable_priorities(p_endpoint.id);
    end if;
    p_todo.blocked_on := case when p_after <> '{}' then 'todos'
                              when v_must_lock and p_todo.due_at is null and p_todo.queue <> 'quarantine'
                              then 'key' end;
    p_todo.status     := case when p_todo.blocked_on is not null then 'blocked'
                              when p_todo.due_at is not null then 'scheduled' else 'pending'::todo_status end;
    loop
        if p_todo.idempotency_key is not null then
            select (as_todo(t)).*, false into v_stored from live_todo(p_endpoint.id, p_todo.idempotency_key) t;
            exit when found;
        end if;
        if v_must_lock then  -- only now, so that a repeated call does not wait for the key
            perform lock_key(p_endpoint.id, p_todo.concurrency_key);
            v_must_lock     := false;
            p_todo.order_at := coalesce(
                p_todo.due_at, key_position(p_endpoint.id, p_todo.concurrency_key, p_todo.created_at));
            continue;
        elsif p_todo.debounced_by is not null then
            v_merged_id := merge_todo(p_endpoint, p_todo);
            select (as_todo(t)).*, false into v_stored from todos t where t.id = v_merged_id;
            exit when found;
        end if;
        insert into todos as t (endpoint_id, id, created_at, pending_since, order_at, status, queued_at, blocked_on,
            due_at, max_attempts, queue, assignee, trust_mode, idempotency_key, event_id, kind, source, title, payload,
            priority, concurrency_key, debounced_by, instructions)
        values (p_endpoint.id, p_todo.id, p_todo.created_at, p_todo.created_at,
            coalesce(p_todo.order_at, p_todo.created_at), p_todo.status,
            case p_todo.status when 'pending' then p_todo.created_at end, p_todo.blocked_on,
            p_todo.due_at, p_todo.max_attempts, p_todo.queue, p_todo.assignee, p_todo.trust_mode,
            p_todo.idempotency_key, p_todo.event_id, p_todo.kind, p_todo.source, p_todo.title, p_todo.payload,
            p_todo.priority, p_todo.concurrency_key, p_todo.debounced_by, p_todo.instructions)
        on conflict (endpoint_id, idempotency_key) where idempotency_key is not null and finished_at is null do nothing
        returning (as_todo(t)).*, true into v_stored;
        if found then
            return v_stored;
        end if;
    end loop;

    if v_stored.queue <> all (p_endpoint.queues) and p_todo.event_id is null then
        perform raise_error('conflict', 'a todo in a queue that you cannot read has this idempotency key; use another');
    elsif v_stored.id = any (p_after) then
        perform raise_invalid('after', 'must not contain the todo itself; use another idempotency_key');
    end if;
    return v_stored;
end $$;


-- The live todo that has an idempotency key, or into which a todo with that key was merged.
create or replace function switchboard_private.live_todo(p_endpoint_id uuid, p_key text) returns setof todos
language sql stable
as $$
    select * from todos t
    where t.endpoint_id = p_endpoint_id and t.idempotency_key = p_key and t.finished_at is null
    union all
    select * from todos t
    where t.id = (select m.todo_id from merged_idempotency_keys m
                  where m.endpoint_id = p_endpoint_id and m.idempotency_key = p_key)
      and (t.finished_at is null) is true
$$;
