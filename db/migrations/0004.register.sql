-- depends: 0003.server-schema
--
-- The register is now a data file of the package. The table keeps what SQL needs of it, and `migrate` fills it.

set local search_path = switchboard_private;

drop view if exists switchboard.operations, switchboard.answer_schemas;
drop table operations;

create table operations (
    name            text collate "C" primary key,
    access          text not null check (access in ('default', 'by_name', 'operator', 'administrator')),
    target          text check (target in ('endpoint', 'endpoints', 'todo', 'webhook', 'hook', 'event')),
    result_name     text,
    description     text not null,
    arguments       jsonb not null,
    limits          jsonb not null,
    required        text[] not null,
    agent_arguments jsonb,
    agent_required  text[]
);
comment on table operations is 'Who may run which operation, and on what. Each migrate loads it from the register.';
comment on column operations.access is 'default and by_name can be granted to an endpoint.';
comment on column operations.target is 'What the arguments name, and so how the endpoint is found.';
comment on column operations.result_name is
'If set, the response has the result of the public function under this key.';
comment on column operations.arguments is 'The name and type of each argument.';
comment on column operations.limits is 'The most characters of each string, and the most items of each array.';
comment on column operations.agent_arguments is 'Those that an agent may pass. Null if it cannot be granted.';

alter table tasks rename answer to response;

-- These get more parameters.
set local search_path = switchboard;
drop function if exists
    vend_endpoint, update_endpoint, revoke_endpoint, rotate_credential, bind_login, unbind_login, set_admission_policy,
    clear_admission_policy, pause_queue, resume_queue;
