-- Conventions, checked from the system catalogs and the register.

create temp view functions as
select *, pronamespace <> 'switchboard_private'::regnamespace as is_public from pg_proc
where pronamespace::regnamespace::text in ('switchboard', 'switchboard_server', 'switchboard_private');
create temp view relations as
select *, relnamespace = 'switchboard'::regnamespace as is_public from pg_class
where relnamespace in ('switchboard'::regnamespace, 'switchboard_private'::regnamespace) and relkind in ('r', 'v', 'c');

select cmp_ok(count(*)::integer, '<=', 50, 'at most 50 functions for users')
from functions where pronamespace = 'switchboard'::regnamespace;
select is_empty($$
    select proname from functions where pronamespace = 'switchboard'::regnamespace
      and obj_description(oid, 'pg_proc') is null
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
    and relname <> 'operations'
    and ('security_barrier=true' = any (reloptions)) is not true $$, 'views of endpoint data are security barriers');
select is_empty($$ select oid::regclass from pg_class c
    where relnamespace::regnamespace::text like 'switchboard%' and relkind = 'r' and relpersistence = 'p'
      and relnatts > 0 and not exists (select from pg_index where indrelid = c.oid and indisprimary) $$,
    'logged tables with columns have a primary key, which logical replication needs');

-- Privileges
select expect('one role owns everything',
    'select proowner::regrole from functions union select relowner::regrole from relations', 'switchboard_owner');
create temp table allowed (roles, names) as values
    ('{admin,server,app,worker,readonly}'::text[],
     '{get_todo, list_todos, todo_history, admission_status, admission_window}'::text[]),
    ('{admin,server,app,readonly}', '{metrics, diagnose}'),
    ('{admin,server,app,worker}', '{create_todo, create_todos, claim_next, claim, heartbeat, complete, complete_batch,
        complete_and_claim_next, fail, release, ask, retry, retry_failed, cancel, cancel_by_key, admit_claim}'),
    ('{admin,server,app,cron}', '{reap_expired, requeue_due_retries, sweep_stalled, reopen_admission,
        retire_endpoints, aggregate_statistics, prune, refresh_scan_hints, run_schedules, due_jobs}'),
    ('{admin,server,app}', '{answer, set_priority, set_schedule, delete_schedule}'),
    ('{admin,server}', '{authenticate, call, find_webhook, receive_delivery, refuse_delivery,
        take_doorbell, close_doorbell, take_hook_calls, finish_hook_call, sign_in, sign_out, open_task, call_task,
        list_fingerprints}'),
    ('{admin}', '{run, create_human, vend_endpoint, update_endpoint, rotate_credential, revoke_endpoint, bind_login,
        unbind_login, set_admission_policy, clear_admission_policy, pause_queue, resume_queue, list_secrets,
        replace_secret}');
select set_eq('select proname from functions where is_public', array(select unnest(names)::name from allowed));
select functions_are('switchboard_server', names::name[] || '{due_jobs, list_secrets, replace_secret}')
from allowed where roles = '{admin,server}';
select line from unnest('{admin,server,app,worker,readonly,cron}'::text[]) short, concat('switchboard_', short) role,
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

-- Operations
select set_eq($$ select substr(proname, 4) from functions where proname ~ '^op_' $$,
    'select name from switchboard_private.operations where result_name is null',
    'each operation without result_name has a function, and each such function an operation');
select is_empty($$
    select o.name, argument from switchboard_private.operations o
    join functions f on f.proname = o.name, jsonb_object_keys(o.arguments) argument
    where (o.result_name is not null
           or exists (select from functions op where op.proname = 'op_' || o.name and op.prosrc ~ 'call_public'))
      and 'p_' || argument <> all (f.proargnames) and argument <> 'never_expires' $$,
    'call_public has a parameter for each argument');
select is_empty($$ select proname from functions where prosrc ~ '\mrun\(' $$, 'no function calls run');
select is_empty($$ select proname from functions where is_public and prosrc ~ '\mop_\w+\(' $$,
    'no public function calls an operation');
-- The exceptions record another trust mode, or show operators more than the grant.
select set_eq($$
    select public.proname from functions public join functions op on op.proname = 'op_' || public.proname
    where public.is_public and op.prosrc !~ ('(switchboard\.' || public.proname || '|call_public)\(') $$,
    '{create_todo, get_todo, list_todos, todo_history}'::name[], 'an operation calls the public function of its name');
select set_eq($$ select name collate "default" from operations where access = 'default' $$, '{claim_next, claim,
    heartbeat, complete, fail, release, list_todos, get_todo, ask, read_event, admission_status}'::text[],
    'the default grant');
select set_eq($$ select name collate "default" from operations where access = 'by_name' $$, '{retry, create_todo,
    set_admission_policy, clear_admission_policy, create_webhook, list_webhooks, rotate_webhook, delete_webhook,
    set_schedule, list_schedules, delete_schedule,
    add_webhook_route, list_webhook_routes, remove_webhook_route, create_notify_hook, list_notify_hooks,
    rotate_notify_hook, delete_notify_hook, pause_queue, move_todo, cancel, cancel_by_key}'::text[],
    'what can be granted by name');
