-- The entry point for MCP, REST, commands and the board: identify the caller, check that it may use the operation,
-- check the names, types and sizes of the arguments, find the endpoint, and run the function op_<name> or, if that
-- would only pass the arguments on, the public function. The operations are defined in py/switchboard/register.

-- Returns the response, or {"error": {"code", "message", ...}} after undoing the changes. PostgreSQL's own errors are
-- raised. A signing secret comes only as p_encrypted_secret; the argument signing_secret is a placeholder.
create or replace function switchboard_server.call(
    p_credential text, p_operation text, p_arguments jsonb default '{}', p_encrypted_secret bytea default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off set timezone = 'UTC'
as $$
declare
    v_caller caller := find_caller(p_credential);
    v_detail jsonb;
begin
    if v_caller.role is null then
        perform raise_error('unauthenticated', 'the credential is not valid; ask its owner for a current one');
    end if;
    return run_operation(v_caller, p_operation, p_arguments, p_encrypted_secret);
exception when sqlstate 'SB000' then  -- any of our own errors
    get stacked diagnostics v_detail = pg_exception_detail;
    return jsonb_build_object('error', v_detail || jsonb_build_object('message', sqlerrm));
end $$;


create or replace function switchboard.run(
    p_operation text, p_arguments jsonb default '{}', p_encrypted_secret bytea default null, p_as text default null)
returns jsonb
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off set timezone = 'UTC'
as $$
declare
    v_caller caller := row('administrator', session_user, null, null, null, null, null)::caller;
begin
    if p_as <> '' then
        select 'operator', h.name, h.id, null, null, 'login ' || session_user, null
        into v_caller from find_human(p_as) h;
    end if;
    return run_operation(v_caller, p_operation, p_arguments, p_encrypted_secret);
end $$;

comment on function switchboard.run is
'Runs an operation (see the view operations) as an administrator, or as the person p_as, and returns its response.
Example: run(''list_webhooks'', ''{"endpoint": "agent"}''). Errors: those of the operation.';


create or replace function switchboard_private.run_operation(
    p_caller caller, p_operation text, p_arguments jsonb, p_encrypted_secret bytea)
returns jsonb
language plpgsql
as $$
declare
    v_operation operations;
    v_request   request;
    v_response    jsonb;
begin
    if p_caller.role = 'agent' then
        v_request.endpoint := find_endpoint(p_caller.name);
    end if;
    select * into v_operation from operations o
    where o.name = p_operation and case p_caller.role
        when 'agent'         then o.name = any ((v_request.endpoint).operations)
        when 'operator'      then o.access <> 'administrator'
        when 'administrator' then true end;
    if not found then
        perform raise_error('forbidden', 'this operation does not exist or is not granted; use a listed one');
    elsif p_caller.role = 'agent' then
        v_operation.arguments := v_operation.agent_arguments;
        v_operation.required  := v_operation.agent_required;
    end if;

    v_request.operation        := p_operation;
    v_request.caller           := p_caller;
    v_request.encrypted_secret := p_encrypted_secret;
    v_request.arguments        := checked_object('arguments', coalesce(nullif(p_arguments, 'null'), '{}'),
                                                 v_operation.arguments, v_operation.required, v_operation.limits);
    v_request.id := parse_uuid(v_request.arguments->>'id');
    if v_operation.target is not null then
        v_request := find_target(v_request, v_operation.target);
    end if;

    if v_operation.result_name is not null then
        return jsonb_build_object(v_operation.result_name, call_public(v_request));
    end if;
    execute format('select switchboard_private.%I($1)', 'op_' || v_operation.name) into v_response using v_request;
    return v_response;
end $$;


-- Returns the result of switchboard.<operation>. Each parameter p_<name> gets the argument <name>, if there is one.
create or replace function switchboard_private.call_public(p_request request, p_overrides jsonb default '{}')
returns jsonb
language plpgsql
as $$
declare
    v_arguments jsonb := p_request.arguments || p_overrides
        || jsonb_build_object('endpoint', (p_request.endpoint).slug, 'actor', actor_of(p_request));
    v_query     text;
    v_result    jsonb;
begin
    select format('select to_jsonb(switchboard.%I(%s)) from jsonb_to_record($1) a (%s)', p_request.operation,
                  string_agg(format('%I => a.%I', parameter, name), ', '),
                  string_agg(format('%I %s', name, type::regtype), ', ')) into v_query
    from pg_proc f, unnest(f.proargnames[:f.pronargs], f.proargtypes) p (parameter, type), substr(parameter, 3) name
    where f.oid = ('switchboard.' || p_request.operation)::regproc and v_arguments ? name;
    execute v_query into v_result using v_arguments;
    return v_result;
end $$;


-- Tenancy for operations: sets the endpoint of a request. An agent has its own. For an operator it is the one that is
-- named or that owns the id, among the operator's endpoints. An administrator can reach all endpoints.
create or replace function switchboard_private.find_target(p_request request, p_target text) returns request
language plpgsql
as $$
declare
    v_caller caller := p_request.caller;
    v_id     uuid;
begin
    if p_request.arguments ? 'endpoint' then
        p_request.endpoint := find_endpoint(p_request.arguments->>'endpoint');
        if (p_request.endpoint).id is null
           or (v_caller.role <> 'administrator' and (p_request.endpoint).human_id <> v_caller.human_id) then
            perform raise_not_found('endpoint');
        end if;
    end if;
    if (p_request.endpoint).id is not null then
        p_request.endpoint_ids := array[(p_request.endpoint).id];
    else
        p_request.endpoint_ids := array(
            select e.id from endpoints e where v_caller.role = 'administrator' or e.human_id = v_caller.human_id);
    end if;
    if p_target in ('endpoint', 'endpoints') then
        return p_request;
    end if;

    select candidate into v_id from unnest(p_request.endpoint_ids) candidate
    where case p_target
        when 'todo'    then (select true from todos x where x.endpoint_id = candidate and x.id = p_request.id)
        when 'event'   then (select true from events x where x.endpoint_id = candidate and x.id = p_request.id)
        when 'webhook' then (select true from webhooks x where x.endpoint_id = candidate and x.id = p_request.id)
        when 'hook'    then (select true from notify_hooks x where x.endpoint_id = candidate and x.id = p_request.id)
    end;
    if not found then
        perform raise_not_found(p_target);
    end if;
    p_request.endpoint := (select e from endpoints e where e.id = v_id);
    return p_request;
end $$;


-- The queues whose todos the caller may read. Null means all, including quarantine.
create or replace function switchboard_private.visible_queues(p_request request) returns text[]
language sql immutable
as $$ select case when (p_request.caller).role = 'agent' then (p_request.endpoint).queues end $$;
