-- Only the server and administrators can sign somebody in, act as a person or read a secret.
call set_up();
create role tap_app in role switchboard_app;
create role tap_worker in role switchboard_worker;
create role tap_others in role switchboard_readonly, switchboard_cron;

select * from add_webhook('github') \gset
select run('add_identity', '{"human": "ada", "issuer": "https://id.example.org", "account": "7"}'),
       receive_delivery(:'token', '{}', '{}'), add_notify_hook(), bind_login('agent', 'tap_worker');
select lease_token from claim_next('agent', 'w') \gset
select string_agg(credential, '|') as credentials from callers \gset
select sign_in(null, 'https://id.example.org', '7') as session \gset
select matches(:'session'::text, '^sbs_', 'the server signs a person in with only an issuer and a subject');

select format($$
    select expect(session_user || ' cannot call ' || query, 'select switchboard_server.' || query, 'permission denied')
    from unnest(array['sign_in(null, ''https://id.example.org'', ''7'')', %L, %L, %L, 'list_secrets()',
                      'take_hook_calls()']) query
    union all
    select expect(session_user || ' cannot call ' || query, 'select ' || query, 'permission denied')
    from unnest(array['run(''create_token'', p_as => ''ada'')', 'rotate_credential(''agent'')',
                      'pause_queue(''agent'', ''inbox'', p_actor => ''operator:ada'')']) query
    union all
    select doesnt_match(string_agg(outcome_of('table switchboard.' || viewname), ''), %L,
                        session_user || ' sees no secret in a view')
    from pg_views where schemaname = 'switchboard' $$,
    format('authenticate(%L)', :'session'), format('call(%L, ''whoami'')', :'session'),
    format('find_webhook(%L)', :'token'),
    concat_ws('|', :'credentials', :'session', :'token', :'lease_token', encode('secret', 'hex'))) as checks \gset

set session authorization tap_app;
:checks;
set session authorization tap_worker;
:checks;
set session authorization tap_others;
:checks;
reset session authorization;
