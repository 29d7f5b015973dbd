-- A list has next_before only if there is a next page.
call set_up();
select add_notify_hook() as hook \gset
select receive_delivery(token, int4send(n), '{}'), refuse_delivery(token, 'bad signature')
from add_webhook('generic'), generate_series(1, 3) n;

select is(array[first->name || (rest->name), rest->'next_before'], array[whole, null], operation || ' in two pages')
from (values ('list_events', 'events', '{}'), ('list_refused_deliveries', 'refused_deliveries', '{}'),
             ('list_audit', 'audit', '{}'), ('list_hook_calls', 'calls', jsonb_build_object('id', :'hook')))
         lists (operation, name, arguments),
     jsonb_extract_path(run(operation, arguments), name) whole,
     run(operation, arguments || jsonb_build_object('limit', jsonb_array_length(whole) - 1)) first,
     run(operation, arguments || jsonb_build_object('limit', 1, 'before', first->'next_before')) rest;
