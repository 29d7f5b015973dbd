-- depends: 0002.drop-private-code
--
-- Drops the functions that users do not call from the schema switchboard. db/functions creates them in the schema
-- switchboard_server, which db/bootstrap.sql has created.

comment on schema switchboard_server is 'The functions that the server and the commands call. Not an interface.';

set local search_path = switchboard;

drop function if exists
    authenticate, list_tools, call, open_task, call_task, sign_in, sign_out, find_webhook, receive_delivery,
    refuse_delivery, take_doorbell, close_doorbell, take_hook_calls, finish_hook_call, due_jobs, list_secrets,
    replace_secret;
