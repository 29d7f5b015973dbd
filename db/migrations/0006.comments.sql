-- depends: 0005.queues-and-todos
--
-- Describes the tables of 1.0 in the catalog, for psql and for docs/reference/tables.md.

set local search_path = switchboard_private;

comment on table humans is 'The people who own endpoints.';

comment on table identities is 'The accounts at an OpenID Connect provider with which people sign in.';

comment on table endpoints is 'The grant and the settings of each endpoint. Endpoints are never deleted.';
comment on column endpoints.slug is 'The name in its URL.';
comment on column endpoints.operations is 'What it may call.';
comment on column endpoints.lease_seconds is 'The default lease.';
comment on column endpoints.max_claim_seconds is 'Heartbeats cannot extend a claim beyond this.';
comment on column endpoints.retention_rows is 'How many ended todos and events are kept. 0: no limit.';
comment on column endpoints.webhook_source_types is
'The senders for which its agent may create webhooks. Null: all but open.';
comment on column endpoints.channels is 'Refuse MCP 2026-07-28, so that Claude Code uses a revision with channels.';
comment on column endpoints.assignees is 'A copy of its slug, its owner''s name and its bound logins.';
comment on column endpoints.has_notify_hooks is 'Whether it has a hook for todo.ready. Saves a query for each todo.';

comment on table credentials is 'An endpoint''s credential, or a person''s token, sign-in link or board session.';
comment on column credentials.digest is 'The hash of the secret.';
comment on column credentials.parent_id is 'The token with which this session or token was made. It ends with it.';
comment on column credentials.identity_id is 'The identity that this session or token goes back to. It ends with it.';
comment on column credentials.last_used_at is 'Up to a minute late.';

comment on table bound_logins is 'The database logins that act as an endpoint.';
comment on column bound_logins.login_role is 'Ensures that a new role with the same name is not bound.';

comment on table audit_log is 'Who changed what.';
comment on column audit_log.endpoint_id is 'Null for changes of people and their access, which are kept for a year.';
comment on column audit_log.actor is
'agent:<slug>, operator:<name> (<token, link, identity or login>), administrator:<login> or login:<login>.';
comment on column audit_log.subject is 'A queue or an id.';

comment on table attempts is 'Ended attempts. The attempt that completed a todo stays in the todo''s row.';
comment on column attempts.number is 'Counts all claims of the todo.';
comment on column attempts.attempt is 'The attempts that the todo had spent at that time.';
comment on column attempts.result is 'What the worker reported, or a question with its answer.';

comment on table notify_hooks is 'URLs that are called when work is ready or a question is asked.';
comment on column notify_hooks.queues is 'Null: all.';
comment on column notify_hooks.previous_until is 'The previous secret is also used until then.';
comment on column notify_hooks.recent_tries is 'The last 120, newest first, for the rate limit.';
comment on column notify_hooks.disabled_until is 'Set while it is switched off: when it is tried again.';
comment on column notify_hooks.last_error is 'Null after a success.';
comment on column notify_hooks.missed_due_at is 'Set after a failed call: when to tell it of ready todos.';

comment on table outbox is 'The calls of notify hooks, pending and ended.';
comment on column outbox.todo_id is 'Null for a test call.';
comment on column outbox.queue is 'Empty for a test call.';
comment on column outbox.question_number is 'The number of the attempt that asked, if the reason is question.';
comment on column outbox.due_at is 'The time of the next try.';

comment on table doorbell_rings is 'How often the doorbell has rung for a todo.';
comment on column doorbell_rings.claims is 'The todo''s claims so far. After each claim, the count starts again.';

comment on table doorbell_streams is
'Open doorbell streams. Unlogged, because each stream writes its row again within seconds.';
comment on column doorbell_streams.listener_pids is 'The backends of its server''s LISTEN connections.';

comment on table tasks is 'Calls of claim_next that wait as MCP tasks.';
comment on column tasks.response is 'Set once the task is completed.';

comment on table webhooks is 'Incoming webhooks: URLs that turn deliveries into todos.';
comment on column webhooks.routes is 'The other endpoints that get each delivery.';
comment on column webhooks.quarantine is 'Whether its new todos go to quarantine.';
comment on column webhooks.dedupe_hours is
'For how long a repeated delivery creates nothing, even if its todo has ended.';
comment on column webhooks.token_digest is 'The hash of the token in its URL.';
comment on column webhooks.previous_until is 'The previous token or secret works until then.';
comment on column webhooks.ignored is 'How many deliveries it has ignored.';

comment on table events is 'One row per accepted delivery and target endpoint. Kept when the webhook is deleted.';
comment on column events.todo_id is 'The newest todo that was made from it.';
comment on column events.form_json is 'The JSON inside a form-encoded body.';
comment on column events.actor is 'The account that caused the event.';
comment on column events.subject is 'The Slack channel, or else the title of its todo.';

comment on table refused_deliveries is 'The newest 1,000 refused deliveries of each endpoint, without their content.';

comment on table maintenance_jobs is 'One row per job. A running job locks its row.';
comment on column maintenance_jobs.has_more is 'The job has left work for a later run.';
comment on column maintenance_jobs.last_endpoint_id is 'Set while a pass over the endpoints is incomplete.';

comment on table queue_statistics is 'What happened in a queue in each minute and in each hour.';
comment on column queue_statistics.minute is 'The first minute of the span.';
comment on column queue_statistics.refused is 'How often a budget kept claim_next out of the queue.';
comment on column queue_statistics.pending is 'The pending todos at the last count in the span.';
comment on column queue_statistics.span is 'One minute or one hour.';

comment on table queue_totals is 'Counters per queue that never fall.';
comment on column queue_totals.position is 'The first queues get their own label in the metrics.';

comment on table loop_checks is 'The result of the last check whether a queue feeds itself.';
comment on column loop_checks.completed is 'The queue''s total at that time.';
comment on column loop_checks.count is 'How many todos in a row came from the actor.';
comment on column loop_checks.report_until is 'Null if no loop was found.';
