-- Tenancy for callers in SQL (SPEC-0003, "Endpoint Ownership").
--
-- Every public function finds its endpoint here and uses the endpoint's id in each query. An unknown, malformed or
-- foreign endpoint has a null id, so it matches no rows. Members of switchboard_app, switchboard_admin and
-- switchboard_readonly may name any endpoint. A bound login gets only its own, and only for the granted operations.

create or replace function switchboard_private.find_endpoint(
    p_endpoint text, p_operation text default null, p_owner text default null)
returns endpoints
language plpgsql stable
as $$
declare
    v_endpoint endpoints;
begin
    if not pg_has_role(session_user, 'switchboard_app', 'member') then
        -- A login that is both a worker and read-only must not be able to change other endpoints.
        if pg_has_role(session_user, 'switchboard_worker', 'member')
           or not pg_has_role(session_user, 'switchboard_readonly', 'member') then
            return find_bound_endpoint(p_endpoint, p_operation, p_owner);
        end if;
    end if;

    select * into v_endpoint from endpoints e where e.slug = p_endpoint;
    if not found then
        select * into v_endpoint from endpoints e where e.id = parse_uuid(p_endpoint);
    end if;
    return v_endpoint;
end $$;


create or replace function switchboard_private.find_bound_endpoint(p_endpoint text, p_operation text, p_owner text)
returns endpoints
language plpgsql
as $$
declare
    v_endpoint endpoints;
begin
    select * into v_endpoint from endpoints e
    where e.id = (select b.endpoint_id from bound_logins b
                  where b.login = session_user and pg_get_userbyid(b.login_role) = b.login);

    if not found or v_endpoint.active_until <= switchboard_private.now()
       or (p_endpoint not in ('', v_endpoint.slug) and lower(p_endpoint) <> v_endpoint.id::text) then
        return null;
    elsif p_operation <> all (v_endpoint.operations) then
        perform raise_error('forbidden', format('this endpoint may not call %s; ask its owner', p_operation));
    elsif split_part(p_owner, '/', 1) <> session_user then
        perform raise_error('forbidden', 'owner must be the name of your login, alone or followed by /anything',
                            '{"field": "owner"}');
    end if;
    return v_endpoint;
end $$;


create or replace function switchboard_private.check_active(p_endpoint endpoints) returns void
language plpgsql
as $$
begin
    if p_endpoint.id is null then
        perform raise_not_found('endpoint');
    elsif p_endpoint.revoked_at is not null then
        perform raise_error('conflict', 'the endpoint is revoked; use another endpoint');
    elsif p_endpoint.active_until <= switchboard_private.now() then
        perform raise_error('conflict', 'the endpoint has expired; set a later expiry with update_endpoint');
    end if;
end $$;


-- Whether the grant shows the agent its todos. Everything else that would reveal their text asks this first.
create or replace function switchboard_private.may_read_todos(p_endpoint endpoints) returns boolean
language sql immutable
as $$ select p_endpoint.operations && '{claim,claim_next,get_todo,list_todos}' $$;


-- For responses about a todo that the caller did not just create.
-- p_is_agent: the call came with the endpoint's credential.
create or replace function switchboard_private.hide_unless_readable(
    p_endpoint endpoints, p_todo switchboard.todo, p_is_agent boolean default false)
returns switchboard.todo
language sql stable
as $$
    select case when not may_read_todos(p_endpoint)
                     and (p_is_agent or not pg_has_role(session_user, 'switchboard_app', 'member'))
        then jsonb_populate_record(p_todo, '{"title": "", "payload": null, "result": null, "progress": null,
                                             "idempotency_key": null, "kind": null, "source": null, "merged": null,
                                             "concurrency_key": null, "instructions": null, "cancel_reason": null}')
        else p_todo end
$$;
