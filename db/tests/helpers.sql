-- Available in schema tests to every pgTAP file and isolation spec, under any role.

-- Stops the clock at the given time. Other sessions see it after the commit.
create function tests.set_clock(p_time timestamptz) returns void
language plpgsql security definer
as $$
begin
    execute format(
        'create or replace function switchboard_private.now() returns timestamptz language sql volatile as %L',
        format('select %L::timestamptz', p_time));
end $$;

-- Moves the clock forward and stops it there.
create function tests.advance_clock(p_interval interval) returns void
language plpgsql security definer
as $$
begin
    perform tests.set_clock(switchboard_private.now() + p_interval);
end $$;

-- From now on, two seconds pass with each look at the clock.
create function tests.speed_up_clock() returns void
language plpgsql
as $body$
begin
    create sequence tests.looks;
    grant usage on tests.looks to public;
    create or replace function switchboard_private.now() returns timestamptz language sql
    as $$ select timestamptz '2030-02-01Z' + nextval('tests.looks') * interval '2 seconds' $$;
end $body$;

-- Creates an endpoint, and its owner if necessary. Returns the credential.
create function tests.create_endpoint(p_slug text, p_queues text[] = '{inbox}', p_human text = 'ada') returns text
language plpgsql security definer
as $$
begin
    begin
        perform switchboard.create_human(p_human);
    exception when sqlstate 'SB409' then
        null;  -- The owner exists.
    end;
    return (select credential from switchboard.vend_endpoint(p_human, p_slug, p_queues));
end $$;

create function tests.clock() returns timestamptz
language sql security definer
as $$ select switchboard_private.now() $$;

-- The credentials that api() uses, by slug or by the name of the operator.
create table tests.callers (name text primary key, credential text not null);

-- The start of most pgTAP files: Monday noon. Ada owns the endpoint "agent", and Bob owns "other".
create procedure tests.set_up()
language sql
as $$
    select tests.set_clock('2030-01-07 12:00Z'), setseed(0);
    insert into tests.callers values
        ('agent', tests.create_endpoint('agent', '{inbox,reviews}')),
        ('other', tests.create_endpoint('other', '{inbox,reviews}', 'bob')),
        ('ada', switchboard.run('create_token', p_as => 'ada')->>'token'),
        ('bob', switchboard.run('create_token', p_as => 'bob')->>'token');
$$;

-- Creates a todo for each word, and advances the clock by a second after each.
create function tests.add_todos(p_titles text, p_queue text = 'inbox', p_endpoint text = 'agent') returns void
language sql
as $$
    select switchboard.create_todo(p_endpoint, p_queue, title), tests.advance_clock('1 second')
    from string_to_table(p_titles, ' ') title;
    select null::void;
$$;

-- The id of the newest todo with this title.
create function tests.id_of(p_title text) returns uuid
language sql stable security definer
as $$ select id from switchboard_private.todos where title = p_title order by id desc limit 1 $$;

-- Calls an operation as the server does. p_id and p_token are added to the arguments as id and lease_token.
create function tests.api(
    p_caller text, p_operation text, p_arguments jsonb = '{}', p_id uuid = null, p_token text = null)
returns jsonb
language sql security definer
as $$
    select switchboard_server.call(credential, p_operation,
        p_arguments || jsonb_strip_nulls(jsonb_build_object('id', p_id, 'lease_token', p_token)), 'secret')
    from tests.callers where name = p_caller
$$;

create function tests.add_webhook(p_source_type text, out webhook uuid, out token text)
language sql
as $$
    select (answer #>> '{webhook,id}')::uuid, split_part(answer->>'path', '/webhooks/w/', 2)
    from switchboard.run('create_webhook',
        jsonb_build_object('endpoint', 'agent', 'queue', 'inbox', 'source_type', p_source_type), 'secret') answer
$$;

create function tests.add_notify_hook(p_endpoint text = 'agent', p_queues text[] = null) returns uuid
language sql
as $$
    select (switchboard.run('create_notify_hook', jsonb_build_object(
        'endpoint', p_endpoint, 'queues', p_queues, 'url', 'https://example.com/'), 'secret') #>> '{hook,id}')::uuid
$$;

-- Takes a ring of the doorbell for a new stream.
create function tests.ring(p_endpoint text) returns table (todo_id uuid, title text)
language sql
as $$ select todo_id, title from switchboard_server.take_doorbell(p_endpoint, gen_random_uuid(), null) $$;

-- Takes the due calls of notify hooks and reports their outcome. Returns them sorted, as in "created a; stalled b".
create function tests.send_hook_calls(p_error text = null) returns text
language sql
as $$
    select coalesce(string_agg(line, '; ' order by line), '')
    from switchboard_server.take_hook_calls(100) c,
         switchboard_server.finish_hook_call(c.endpoint_id::text, c.id, c.try, p_error),
         concat(c.body->>'reason', ' ', c.body->>'summary') line
$$;

-- The rows of a query, as in "a, 1; b, null". For an error: its name and its field, as in "invalid_argument: title".
create function tests.outcome_of(p_query text) returns text
language plpgsql
as $$
declare
    v_names constant jsonb := '{"SB400": "invalid_argument", "SB403": "forbidden", "SB404": "not_found",
        "SB409": "conflict", "SB411": "limit_exceeded", "SB413": "too_large", "SB429": "deferred",
        "SB503": "unavailable"}';
    v_rows   text[] := '{}';
    v_row    record;
    v_detail text;
begin
    for v_row in execute p_query loop
        v_rows := v_rows || (select string_agg(coalesce(value, 'null'), ', ') from json_each_text(to_json(v_row)));
    end loop;
    return array_to_string(v_rows, '; ');
exception
    when insufficient_privilege then
        return 'permission denied';
    when sqlstate 'SB000' then
        get stacked diagnostics v_detail = pg_exception_detail;
        return concat_ws(': ', coalesce(v_names->>sqlstate, sqlstate), v_detail::jsonb->>'field');
end $$;

create function tests.expect(p_description text, p_query text, p_outcome text) returns text
language sql
as $$ select tap.is(tests.outcome_of(p_query), p_outcome, p_description) $$;

-- Passes if the answer contains p_part.
create function tests.expect_json(p_description text, p_answer jsonb, p_part jsonb) returns text
language sql
as $$ select tap.cmp_ok(p_answer, '@>', p_part, p_description) $$;

-- Passes if the answer of call() is this error, written as in outcome_of().
create function tests.expect_error(p_description text, p_answer jsonb, p_error text) returns text
language sql
as $$
    select tap.is(concat_ws(': ', p_answer #>> '{error,code}', p_answer #>> '{error,field}'), p_error, p_description)
$$;

-- Claims do this at random.
create function tests.advance_hints() returns void
language sql set search_path = switchboard_private, pg_temp
as $$
    select advance_hints(e, jsonb_populate_record(newest_hints(e.id), '{"set_at": null, "due_from": null,
                                                                        "pending_from": null}')) from endpoints e
$$;
