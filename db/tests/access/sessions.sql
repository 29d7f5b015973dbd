-- Signing in to the board, and how sessions end.
call set_up();
create function tests.new_link() returns text language sql
as $$ select split_part(run('create_sign_in_link', '{"human": "ada"}')->>'path', '=', 2) $$;

-- Links
select new_link() as link, new_link() as late_link \gset
select is(authenticate(:'link'), null, 'a link is not a credential');
select sign_in(:'link') as session \gset
select expect_json('a link starts a session', authenticate(:'session'), '{"name": "ada", "kind": "session"}');
select is(sign_in(:'link'), null, 'it works once');
select advance_clock('10 minutes');
select is(sign_in(:'late_link'), null, 'and for ten minutes');
select is(sign_in(:'session'), null, 'a session cannot start another one');
select is(sign_in(credential), null, 'neither can an endpoint') from callers where name = 'agent';
select is(prune(), 1, 'the expired link is pruned');
select advance_clock('7 days');
select is(authenticate(:'session'), null, 'a session ends after 7 days without use');
select is(api('ada', 'list_sessions'), '{"sessions": []}', 'it is no longer listed');
select is(prune(), 1, 'and is pruned');
select sign_in(new_link()) as session \gset
select is(call(:'session', 'create_token')->'expires_at', 'null', 'a session from a link creates permanent tokens');
select advance_clock('6 days'), authenticate(:'session') from generate_series(1, 4);
select isnt(authenticate(:'session'), null, 'a session that is used continues');
select advance_clock('6 days');
select is(authenticate(:'session'), null, 'it ends after 30 days in any case');

-- Tokens
select sign_in(t->>'token') as session, t->>'id' as token_id from api('ada', 'create_token') t \gset
select isnt(authenticate(:'session'), null, 'a token starts a session');
select api('ada', 'revoke_token', p_id => :'token_id');
select is(authenticate(:'session'), null, 'which is revoked with it');
select sign_in(t->>'token') as session, t->>'token' as token
from api('ada', 'create_token', jsonb_build_object('expires_at', clock() + '1 hour')) t \gset
select call(:'token', 'create_token')->>'token' as from_token,
       call(:'session', 'create_token', '{"expires_at": "2040-01-01T00:00:00Z"}')->>'token' as from_session \gset
select advance_clock('1 hour');
select is(authenticate(:'session'), null, 'and expires with it');
select is(sign_in(:'token'), null, 'an expired token is refused');
select is(authenticate(:'from_token'), null, 'a token expires with the token that created it');
select is(authenticate(:'from_session'), null, 'also if it was created in a session of that token');

-- Identities
select run('add_identity', '{"human": "ada", "issuer": "https://id", "account": "7"}') #>> '{identity,id}' as id \gset
select expect_json('identities are listed', run('list_identities'), '{"identities": [{"human": "ada"}]}');
select expect('an account belongs to one person',
    $$ select run('add_identity', '{"human": "bob", "issuer": "https://id", "account": "7"}') $$, 'conflict');
select is(sign_in(null, 'https://other', '7'), null, 'the same subject of another issuer is refused');
select sign_in(null, 'https://id', '7') as session \gset
select is(authenticate(:'session')->>'name', 'ada', 'an identity starts a session');
select run('remove_identity', jsonb_build_object('id', :'id'));
select is(authenticate(:'session'), null, 'which is removed with it');

-- Limits and signing out everywhere
select count(sign_in(credential)) from callers, generate_series(1, 101) where name in ('ada', 'bob');
select new_link() as link, api('ada', 'revoke_sessions') \gset
select is(api('ada', 'list_sessions'), '{"sessions": []}', 'signing out ends all of a person''s sessions');
select is(sign_in(:'link'), null, 'and unused links');
select is(jsonb_array_length(api('bob', 'list_sessions')->'sessions'), 100, 'others keep theirs, up to 100');

-- Lists
select sign_in(new_link());
select is(array(select distinct jsonb_path_query(answer, '$.*.human') #>> '{}' order by 1), people::text[],
          operation || ' for ' || caller)
from unnest('{list_tokens,list_sessions}'::text[]) operation, lateral (values
    ('an administrator', run(operation), '{ada,bob}'),
    ('an administrator who names a person', run(operation, '{"human": "bob"}'), '{bob}'),
    ('an operator', api('ada', operation), '{ada}')) cases (caller, answer, people);

select sign_in(new_link()) as last_session \gset
select isnt(authenticate(:'last_session'), null, 'a session works until its person signs out');
select sign_out(:'last_session');
select is(authenticate(:'last_session'), null, 'and not afterwards');
