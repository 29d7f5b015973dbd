-- Who did it, and with what. py/tests/shell/test_register.py checks that every operation is logged.
call set_up();
create function tests.changes(p_filters jsonb, p_field text = 'operation') returns text language sql
as $$
    select string_agg(entry->>p_field, ', ' order by entry->>p_field collate "C")
    from jsonb_array_elements(api('ada', 'list_audit', p_filters)->'audit') entry
$$;
create function tests.made_with(p_id text) returns text language sql
as $$ select changes(jsonb_build_object('credential', p_id)) $$;
create function tests.works(p_credential text) returns boolean language sql
as $$ select authenticate(p_credential) is not null $$;

-- Colleagues who share a person
select t->>'token' as laptop, t->>'id' as laptop_id
from run('create_token', '{"name": "Laptop"}', p_as => 'ada') t \gset
select sign_in(:'laptop') as laptop_session \gset
select sign_in(split_part(run('create_sign_in_link', '{"human": "ada", "name": "Lin"}')->>'path', '=', 2)) as lin \gset
select s->>'id' as lin_id from jsonb_array_elements(api('ada', 'list_sessions')->'sessions') s
where s @> '{"signed_in_with": "link Lin", "created_by": "administrator:postgres"}' \gset
select run('add_identity', '{"human": "ada", "issuer": "https://id", "account": "7", "name": "Ida"}')
       #>> '{identity,id}' as ida_id \gset
select sign_in(null, 'https://id', '7') as ida \gset
create temp table colleagues (title, credential, name) as values
    ('token', :'laptop', format('ada (token Laptop, %s)', left(:'laptop_id', 8))),
    ('session', :'laptop_session', format('ada (token Laptop, %s)', left(:'laptop_id', 8))),
    ('link', :'lin', format('ada (link Lin, %s)', left(:'lin_id', 8))),
    ('identity', :'ida', format('ada (OpenID Connect Ida, %s)', left(:'ida_id', 8))),
    ('command', null, 'ada (login postgres)');
select add_todos(title) from colleagues;
select ask('agent', id, 'w', 'Why?') from claim_next('agent', 'w', p_limit => 5);
select case when credential is null then run('answer', arguments, p_as => 'ada')
            else call(credential, 'answer', arguments) end
from colleagues, jsonb_build_object('id', id_of(title), 'answer', 'Yes') arguments;
select is(changes(jsonb_build_object('subject', id_of(title)), 'actor'), 'operator:' || name, 'the log names ' || title)
from colleagues;
select is(api('agent', 'get_todo', '{}', id_of(title)) #>> '{todo,conversation,0,answered_by}', name,
          'so does the answer of ' || title)
from colleagues;
select call(:'laptop', 'claim', jsonb_build_object('id', id_of('token')));
select expect_json('a claim belongs to the person',
    call(:'lin', 'complete', jsonb_build_object('id', id_of('token'))), '{"todo": {"state": "done", "owner": "ada"}}');

-- The loop of a worker is left out.
select api(caller, 'complete', '{}', (todo->>'id')::uuid, todo->>'lease_token') ? 'todo'
from (values ('ada', '{"endpoint": "agent"}'::jsonb), ('agent', '{}')) c (caller, arguments),
     jsonb_extract_path(api(caller, 'claim_next', arguments), 'todo') todo;
select expect('two more are done', $$ select count(*) from todos where state = 'done' $$, '3');
select is(changes('{"operation": "complete"}'), 'complete', 'but only the one without a lease token is logged');

-- What was made with a leaked token
select t->>'token' as child, t->>'id' as child_id from call(:'laptop', 'create_token') t \gset
select call(:'laptop_session', 'create_token')->>'token' as from_session \gset
select sign_in(:'child') as child_session \gset
select call(:'child_session', 'create_token')->>'token' as grandchild \gset
select call(:'grandchild', 'vend_endpoint', '{"slug": "hidden", "queues": ["inbox"]}');
select expect_json('a token shows where it came from', api('ada', 'list_tokens')->'tokens', jsonb_build_array(
    jsonb_build_object('id', :'child_id', 'ends_with', :'laptop_id', 'created_by', 'operator:' || name)))
from colleagues where title = 'token';
select expect_error('a token cannot rotate the token that it was made with',
    call(:'child', 'rotate_token', jsonb_build_object('id', :'laptop_id')), 'forbidden');
select expect_error('nor can its session',
    call(:'child_session', 'rotate_token', jsonb_build_object('id', :'laptop_id')), 'forbidden');

select call(:'laptop', 'rotate_token', jsonb_build_object('id', :'laptop_id'))->>'token' as rotated \gset
select is(array[works(:'laptop'), works(:'laptop_session'), works(:'rotated'), works(:'child'), works(:'from_session')],
          '{f,f,t,t,t}', 'rotating ends the old secret and its sessions, but not the tokens made with it');
select is(api('ada', 'revoke_token', p_id => :'laptop_id'), '{"revoked": true, "also_revoked_tokens": 3}',
    'revoking says how many tokens it ended');
select is(array[works(:'rotated'), works(:'child'), works(:'child_session'), works(:'grandchild'),
                works(:'from_session'), works(:'lin')], '{f,f,f,f,f,t}', 'it ends all that was made with it');
select is(changes('{"operation": "revoke_token"}'), 'revoke_token, revoke_token, revoke_token, revoke_token',
    'each of them is logged');
select is(made_with(id), 'answer, answer, claim, create_token, create_token, create_token, rotate_token, sign_in, '
                         'sign_in, vend_endpoint', 'the log still finds all that they did')
from unnest(array[:'laptop_id', left(:'laptop_id', 8)]) id;
select is(made_with(:'child_id'), 'create_token, sign_in, vend_endpoint', 'or what one of them did');
select is(api('bob', 'list_audit', jsonb_build_object('credential', :'child_id')), '{"audit": []}', 'not for others');

-- Tokens from the board
select t->>'token' as nightly, t->>'id' as nightly_id from call(:'lin', 'create_token') t \gset
select call(:'ida', 'rotate_token', call(:'ida', 'create_token') - '{token,expires_at}'::text[])
       ->>'token' as from_ida \gset
select expect_error('an identity cannot rotate the token of a colleague',
    call(:'ida', 'rotate_token', jsonb_build_object('id', :'nightly_id')), 'forbidden');
select sign_out(:'lin'), api('ada', 'revoke_sessions'), advance_clock('31 days'), prune();
select ok(works(:'nightly') and works(:'from_ida'), 'tokens outlive their sessions');
select is(run('remove_identity', jsonb_build_object('id', :'ida_id'))->'also_revoked_tokens', '1',
    'but not the identity that created them');
select is(array[works(:'nightly'), works(:'from_ida')], '{t,f}', 'others keep working');

with recursive chain (response) as (
    select jsonb_build_object('token', :'nightly')
    union all select call(response->>'token', 'create_token') from chain where response ? 'token')
select expect_error('a chain of tokens has a limit', response, 'limit_exceeded')
from (table chain limit 30) made where not response ? 'token';

-- The log does not grow without limit.
select api('ada', 'update_endpoint', '{"endpoint": "agent", "retention_days": 1}'),
       api('ada', 'create_todo', '{"endpoint": "agent", "queue": "inbox", "title": "brief"}');
select id_of('brief') as brief \gset
select api('ada', 'cancel', '{}', :'brief');
select is(changes(jsonb_build_object('subject', :'brief')), 'cancel, create_todo', 'creating a todo is logged');
select advance_clock('2 days'), prune();
select is(changes(jsonb_build_object('subject', :'brief')), 'cancel', 'and that entry is deleted with the todo');
select advance_clock('365 days'), prune();
select is(changes('{}'), null, 'entries about tokens are deleted after a year');
