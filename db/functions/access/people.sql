-- People own endpoints and sign in as operators.

create or replace function switchboard.create_human(p_name text) returns table (id uuid, name text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
begin
    if coalesce(p_name, '') = '' or p_name <> one_line(p_name, 100) or p_name like '%/%'
       or parse_uuid(p_name) is not null then
        perform raise_invalid('name', 'must be one line of up to 100 characters without slashes or extra spaces, '
                                      'and must not be a UUID');
    end if;
    insert into humans as h (name, created_at) values (p_name, switchboard_private.now())
    on conflict do nothing returning h.id, h.name into id, name;
    if not found then
        perform raise_error('conflict', 'this name is taken; choose another one');
    end if;
    perform add_audit_entry(null, null, 'create_human', id::text, null, jsonb_build_object('name', name), id);
    return next;
end $$;

comment on function switchboard.create_human is
'Adds a person who can own endpoints. p_name: unique, up to 100 characters, no slash.
Errors: invalid_argument, conflict (the name is taken).';


create or replace function switchboard_private.op_create_human(p_request request) returns jsonb
language sql
as $$
    select switchboard.create_human(p_request.arguments->>'name');
    select jsonb_build_object('human', find_human(p_request.arguments->>'name'));
$$;


create or replace function switchboard_private.op_list_humans(p_request request) returns jsonb
language sql
as $$
    select sorted_page(p_request, 'humans', array(select to_jsonb(h) from humans h))
        || jsonb_build_object('total', (select count(*) from humans))
$$;


create or replace function switchboard_private.op_whoami(p_request request) returns jsonb
language sql
as $$ select jsonb_build_object('human', find_human(requested_human(p_request)::text)) $$;


create or replace function switchboard_private.find_human(p_name_or_id text) returns humans
language plpgsql
as $$
declare
    v_human humans;
begin
    select * into v_human from humans h where h.name = p_name_or_id or h.id = parse_uuid(p_name_or_id);
    if not found then
        perform raise_not_found('person');
    end if;
    return v_human;
end $$;


-- The person that an operation is for. An administrator names one; operators can name only themselves.
create or replace function switchboard_private.requested_human(p_request request) returns uuid
language plpgsql
as $$
declare
    v_caller caller := p_request.caller;
    v_name   text   := coalesce(p_request.arguments->>'human', v_caller.human_id::text);
begin
    if v_name is null then
        perform raise_invalid('human', 'is required: name the person that this is for');
    elsif v_caller.role = 'operator' and v_name not in (v_caller.name, v_caller.human_id::text) then
        perform raise_not_found('person');
    end if;
    return (find_human(v_name)).id;
end $$;


-- Like requested_human, but an administrator who names nobody gets all people.
create or replace function switchboard_private.listed_humans(p_request request) returns uuid[]
language sql
as $$
    select case when (p_request.caller).role = 'administrator' and not p_request.arguments ? 'human'
                then array(select h.id from humans h) else array[requested_human(p_request)] end
$$;
