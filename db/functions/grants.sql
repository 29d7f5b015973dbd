-- Who may do what. Only switchboard_owner can touch the tables; everybody else uses functions and views.
--
--   switchboard_readonly   reads everything
--   switchboard_worker     works on the todos of the endpoint that its login is bound to
--   switchboard_cron       runs maintenance
--   switchboard_app        trusted programs: all of the above, for every endpoint
--   switchboard_server     is a member of switchboard_app, and also signs people in, stores deliveries and calls hooks
--   switchboard_admin      may do what the server may, and also manages people, endpoints and budgets

set local search_path = switchboard, switchboard_server;

revoke all on all functions in schema switchboard, switchboard_server, switchboard_private
from public, switchboard_readonly, switchboard_worker, switchboard_cron, switchboard_app, switchboard_server,
    switchboard_admin;

grant usage on schema switchboard to switchboard_readonly, switchboard_worker, switchboard_cron, switchboard_app;
grant usage on schema switchboard_server to switchboard_cron, switchboard_app;  -- they may only call due_jobs

grant select on todos, attempts, queues, events, statistics, totals, jobs, operations, schedules
to switchboard_readonly, switchboard_worker, switchboard_app;

grant execute on function
    get_todo, list_todos, todo_history, admission_status, admission_window,
    switchboard_private.as_todo, switchboard_private.now  -- views call functions with the privileges of their reader
to switchboard_readonly, switchboard_worker, switchboard_app;

grant execute on function metrics, diagnose to switchboard_readonly, switchboard_app;
grant execute on function answer, set_priority, set_schedule, delete_schedule to switchboard_app;

grant execute on function
    create_todo, create_todos, claim_next, claim, heartbeat, complete, complete_batch, complete_and_claim_next, fail,
    release, ask, retry, retry_failed, cancel, cancel_by_key, admit_claim
to switchboard_worker, switchboard_app;

grant execute on function
    reap_expired, requeue_due_retries, sweep_stalled, reopen_admission, retire_endpoints, aggregate_statistics, prune,
    refresh_scan_hints, run_schedules, due_jobs
to switchboard_cron, switchboard_app;

grant execute on function
    authenticate, call, find_webhook, receive_delivery, refuse_delivery, take_doorbell, take_hook_calls,
    close_doorbell, finish_hook_call, sign_in, sign_out, open_task, call_task, list_fingerprints
to switchboard_server, switchboard_admin;

grant execute on function
    run, create_human, vend_endpoint, update_endpoint, rotate_credential, revoke_endpoint, bind_login, unbind_login,
    set_admission_policy, clear_admission_policy, pause_queue, resume_queue, list_secrets, replace_secret
to switchboard_admin;
