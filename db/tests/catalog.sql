-- Conventions, checked from the system catalogs and the register.

create temp view functions as
select *, pronamespace = 'switchboard'::regnamespace as is_public from pg_proc
where pronamespace in ('switchboard'::regnamespace, 'switchboard_private'::regnamespace);
create temp view relations as
select *, relnamespace = 'switchboard'::regnamespace as is_public from pg_class
where relnamespace in ('switchboard'::regnamespace, 'switchboard_private'::regnamespace) and relkind in ('r', 'v', 'c');

select cmp_ok(count(*)::integer, '<=', 60, 'at most 60 public functions') from functions where is_public;
select is_empty($$
    select proname from functions where is_public and obj_description(oid, 'pg_proc') is null
    union all
    select relname from relations
    where is_public and coalesce(obj_description(oid, 'pg_class'), obj_description(reltype, 'pg_type')) is null $$,
    'everything public has a comment');
select is_empty('select proname from functions where prosecdef <> is_public', 'exactly the public ones are definers');
select is_empty($$ select proname from functions
    where is_public and ('search_path=switchboard_private, pg_temp' = any (proconfig)) is not true $$,
    'they pin the search path');
select is_empty('select proname from functions group by 1 having count(*) > 1', 'no function is overloaded');
select is_empty($$ select proname from functions where prosrc ~*
    '(?<!switchboard_private\.)\mnow\(|\m(current_(timestamp|date)|localtimestamp|transaction_timestamp)' $$,
    'functions read the time from switchboard_private.now()');
select is_empty($$ select proname from functions where strpos(regexp_replace(prosrc, '\mE''[^'']*''', '', 'g'), '\') > 0
    $$, 'backslashes appear only in escape strings, which do not depend on standard_conforming_strings');
select is_empty($$ select proname from functions, unnest(proargnames, proargtypes::oid[]) a (name, type)
    where is_public and name = 'p_id' and type <> 'uuid'::regtype $$, 'ids are passed as uuid');
select is_empty($$
    select relname, attname from relations r join pg_attribute on attrelid = r.oid
    where relkind = 'r' and attcollation not in (0, '"C"'::regcollation)
      and (attname ~ '(queues?|slug|key|token|owner|assignees?|_id)$'
           or exists (select from pg_index where indrelid = r.oid and attnum = any (indkey))) $$,
    'text that decides identity or is indexed has the collation "C"');
select is_empty($$ select relname from relations where is_public and relkind = 'v'
    and relname not in ('operations', 'answer_schemas')
    and ('security_barrier=true' = any (reloptions)) is not true $$, 'views of endpoint data are security barriers');

-- Privileges
select expect('one role owns everything',
    'select proowner::regrole from functions union select relowner::regrole from relations', 'switchboard_owner');
create temp table allowed (roles, names) as values
    ('{admin,app,worker,readonly}'::text[],
     '{get_todo, list_todos, todo_history, admission_status, admission_window}'::text[]),
    ('{admin,app,readonly}', '{metrics, diagnose}'),
    ('{admin,app,worker}', '{create_todo, create_todos, claim_next, claim, heartbeat, complete, complete_batch,
        complete_and_claim_next, fail, release, ask, retry, retry_failed, admit_claim}'),
    ('{admin,app,cron}', '{reap_expired, requeue_due_retries, sweep_stalled, reopen_admission, retire_endpoints,
        aggregate_statistics, prune, refresh_scan_hints, due_jobs}'),
    ('{admin,app}', '{authenticate, list_tools, call, find_webhook, receive_delivery, refuse_delivery, take_doorbell,
        close_doorbell, take_hook_calls, finish_hook_call, answer, sign_in, sign_out, open_task, call_task}'),
    ('{admin}', '{run, create_human, vend_endpoint, update_endpoint, rotate_credential, revoke_endpoint, bind_login,
        unbind_login, set_admission_policy, clear_admission_policy, pause_queue, resume_queue, list_secrets,
        replace_secret}');
select functions_are('switchboard', array(select unnest(names)::name from allowed));
select line from unnest('{admin,app,worker,readonly,cron}'::text[]) short, concat('switchboard_', short) role,
unnest(array[
    set_eq(format($$ select proname::text collate "default" from functions
                     where is_public and has_function_privilege(%L, oid, 'execute') $$, role),
           array(select unnest(names) from allowed where short = any (roles)), 'the functions of ' || role),
    is_empty(format($$ select relname from relations where has_table_privilege(%L, oid,
        'insert, update, delete, truncate, trigger' || case when is_public then '' else ', select' end) $$, role),
        role || ' reads only public views and writes nothing'),
    schema_privs_are('switchboard', role, '{USAGE}'), schema_privs_are('switchboard_private', role, '{}')]) line;
select is_empty($$
    select proname from functions where has_function_privilege('public', oid, 'execute')
    union all select relname from relations where has_table_privilege('public', oid, 'select')
    union all select nspname from pg_namespace
              where nspname like 'switchboard%' and has_schema_privilege('public', oid, 'usage, create') $$,
    'PUBLIC has no privileges');

-- The register and the MCP tools
select set_eq($$ select substr(proname, 4) from functions where proname ~ '^op_' $$, 'select name from operations',
    'each operation has a function, and each such function an operation');
select is_empty($$ select name from operations, regexp_matches(http_path, '\{(\w+)\}', 'g') parameter
    where not input_schema->'required' ? parameter[1] $$, 'the parameters of a route are required arguments');
select is_empty($$ select key from operations, jsonb_each(input_schema->'properties')
    where value->>'description' is null
       or jsonb_typeof(value #> '{examples,0}') <> replace(value->>'type', 'integer', 'number') $$,
    'each argument has a description and an example of its type');

select create_endpoint('agent') as credential \gset
create temp view tools as select tool->>'name' as name, tool from jsonb_array_elements(list_tools(:'credential')) tool;
select set_eq('select name from tools', '{claim_next, claim, heartbeat, complete, fail, release, list_todos, get_todo,
    ask, read_event, admission_status}'::text[], 'the default grant');
select cmp_ok(length(json_strip_nulls(list_tools(:'credential')::json)::text), '<', 5500,  -- this removes the spaces
    'its tools take under 5,500 characters');
select is_empty($$ select name from tools
    where not tool @> '{"annotations": {"destructiveHint": false, "openWorldHint": false}}' $$,
    'clients can call them without asking for approval');
select set_eq($$ select name from tools where tool @> '{"annotations": {"readOnlyHint": true}}' $$,
    '{list_todos, get_todo, read_event, admission_status}'::text[], 'the tools that only read say so');
select set_eq($$ select name collate "default" from operations where access = 'by_name' $$, '{retry, create_todo,
    set_admission_policy, clear_admission_policy, create_webhook, list_webhooks, rotate_webhook, delete_webhook,
    add_webhook_route, list_webhook_routes, remove_webhook_route, create_notify_hook, list_notify_hooks,
    rotate_notify_hook, delete_notify_hook, pause_queue, move_todo}'::text[], 'what can be granted by name');
select update_endpoint('agent', p_operations => array_agg(name)) from operations where access in ('default', 'by_name');
select is_empty($$ select name from tools
    where tool @? '$.**.properties.* ? (!exists(@."type") || (@."type" == "array" && !exists(@.items."type")))'
       or tool::text ~ '"(additionalProperties|anyOf|oneOf|allOf|\$ref)"' $$,
    'schemas use only what every model provider accepts');
