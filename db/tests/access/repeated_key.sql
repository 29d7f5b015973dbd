-- Repeating an idempotency key shows no more than the grant allows.
call set_up();
create role tap_producer in role switchboard_worker;
select bind_login('agent', 'tap_producer'),
       create_todo('agent', 'inbox', 'secret', '"secret"', 'k', 'secret', 'secret'),
       create_todo('agent', 'reviews', 'removed', '{}', 'r'),
       update_endpoint('agent', '{inbox}', '{create_todo}');

select is(api('agent', 'create_todo', '{"queue": "inbox", "title": "t", "idempotency_key": "k"}')::text ~ 'secret',
    false, 'an agent that may only create does not get the text of the live todo');
select is((create_todo('agent', 'inbox', 't', '{}', 'k')).title, 'secret', 'a trusted program gets it');

set session authorization tap_producer;
select expect('a login that may only create gets the id, and no text', $$
    select id = id_of('secret'), created, t::text ~ 'secret' from create_todo(null, 'inbox', 't', '{}', 'k') t $$,
    'true, false, false');
select is((create_todo(null, 'inbox', 'own', '1')).payload, '1', 'it gets back what it has just created');
select expect('a key in a queue outside the grant is refused: ' || query, 'select ' || query, 'conflict')
from unnest(array[$$ create_todo(null, 'inbox', 't', '{}', 'r') $$,
                  $$ create_todos(null, '[{"queue": "inbox", "title": "t", "idempotency_key": "r"}]') $$]) query;

reset session authorization;
select update_endpoint('agent', p_operations => '{create_todo,get_todo}');
set session authorization tap_producer;
select is((create_todo(null, 'inbox', 't', '{}', 'k')).title, 'secret', 'a login that may read gets the text');
reset session authorization;
