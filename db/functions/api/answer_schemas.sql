-- Describes the answers of operations for the OpenAPI document. An operation without a row is described as any object.
--
-- A field is a name and a type. The type is string, integer, number, boolean, object, uuid, time, any, or the name of a
-- shared object. [] after it makes it an array, and ? means that the field may be null or missing.

create or replace view switchboard.answer_schemas as
with answers (names, fields) as (values
    -- Shared objects
    ('Todo', 'id uuid, endpoint_id uuid, queue string, state string, title string, attempt integer,
        max_attempts integer, trust_mode string, created_at time, lease_token string?, lease_expires_at time?,
        owner string?, assignee string?, kind string?, source string?, idempotency_key string?, event_id uuid?,
        available_at time?, claimed_at time?, next_retry_at time?, finished_at time?, progress string?, payload any?,
        payload_truncated boolean?, result any?, result_truncated boolean?, previous PreviousAttempt?,
        admission Deferral?, endpoint string?, blocked_on string?, after uuid[]?, after_truncated boolean?,
        blocked_by BlockingTodo[]?, conversation Exchange[]?, conversation_truncated boolean?, reason string?'),
    ('BlockingTodo', 'id uuid, status string'),
    ('Exchange', 'question string, answer string?, answered_by string?'),
    ('Question', 'id uuid, endpoint string, queue string, title string, question string, choices string[]?,
        question_number integer, asked_at time'),
    ('Attempt', 'number integer, owner string, claimed_at time, ended_at time, outcome string, progress string?,
        result any?'),
    ('PreviousAttempt', 'outcome string, ended_at time, progress string?, progress_truncated boolean?, result any?,
        result_truncated boolean?'),
    ('NextClaim claim_next', 'empty boolean, todo Todo?, admission AdmissionUsage?, deferred Deferral[]?'),
    ('Queue', 'endpoint string, endpoint_id uuid, queue string, pending integer, scheduled integer, claimed integer,
        retrying integer, dead_letters integer, oldest_pending_at time?, budget_status string, next_eligible_at time?,
        pause_reason string?, blocked integer, used integer?, max_claims_per_window integer?, max_in_flight integer?'),
    ('Admission', 'endpoint string?, queue string, status string, claims_allowed integer?, next_eligible_at time?,
        exact boolean?, pause_reason string?, max_in_flight integer?, in_flight integer?,
        max_claims_per_window integer?, used integer?, remaining integer?, window_started_at time?,
        window_resets_at time?, policy Policy?'),
    ('AdmissionUsage', 'max_in_flight integer?, in_flight integer?, max_claims_per_window integer?, used integer?,
        remaining integer?, window_resets_at time?'),
    ('Deferral', 'queue string?, reason string, pending integer?, next_eligible_at time?, exact boolean?,
        pause_reason string?'),
    ('Policy', 'max_in_flight integer?, max_claims_per_window integer?, window PolicyWindow?'),
    ('PolicyWindow', 'period string, tz string, start string, weekday string?'),
    ('WindowUsage', 'window_start time, used integer, used_up boolean'),
    ('Webhook', 'id uuid, endpoint_id uuid, queue string, source_type string, trust_mode string, quarantine boolean,
        dedupe_hours integer, created_at time, endpoint string, ignore_actors string[], ignore_events string[],
        ignore_fields string[], ignored integer, last_ignored_at time?, last_ignored_rule string?'),
    ('Route', 'endpoint string, endpoint_id uuid, active boolean'),
    ('Event', 'id uuid, endpoint_id uuid, webhook_id uuid, todo_id uuid, queue string, source_type string,
        delivery_id string, event_type string?, received_at time, bytes integer, headers any?,
        headers_truncated boolean?, endpoint string, trust_mode string, title string?, todo_state string?,
        in_quarantine boolean?, actor string?'),
    ('RefusedDelivery', 'id uuid, endpoint string, endpoint_id uuid, webhook_id uuid, received_at time, reason string'),
    ('NotifyHook', 'id uuid, endpoint_id uuid, url string, queues string[]?, types string[], failing_since time?,
        status string, last_error string?, calls_pending integer, last_success_at time?, created_at time'),
    ('HookCall', 'id uuid, todo_id uuid?, queue string?, reason string, outcome string, tries integer,
        last_tried_at time?, error string?'),
    ('Endpoint', 'id uuid, human_id uuid, slug string, queues string[], operations string[], assignees string[],
        channels boolean, lease_ttl_seconds integer, retention_days integer, retention_rows integer,
        max_webhooks integer, created_at time, expires_at time?, revoked_at time?, webhook_source_types string[]?,
        active boolean, connected boolean, last_seen_at time?, max_claim_seconds integer'),
    ('AuditEntry', 'id uuid, human_id uuid, endpoint_id uuid?, created_at time, actor string, operation string,
        subject string?, before any?, after any?, endpoint string?'),
    ('Credential', 'created_at time, expires_at time?, last_used_at time?'),
    ('Session', 'id uuid, human string, signed_in_with string, created_at time, last_used_at time, expires_at time'),
    ('Token', 'id uuid, human string, name string?, created_at time, expires_at time?, last_used_at time?'),
    ('Human', 'id uuid, name string, created_at time'),
    ('Job', 'name string, last_run_at time?, late boolean'),
    ('StalledQueue', 'endpoint string, queue string, todo_id uuid, waiting_since time, nudges integer,
        last_nudged_at time?'),
    ('SelfFeedingQueue', 'endpoint string, queue string, webhook_id uuid?, actor string?, count integer'),
    ('Problem', 'kind string, summary string, detail string?, endpoint string?, queue string?, id uuid?, count integer?,
        since time?, until time?, errors ErrorCount[]?, choices string[]?, question_number integer?,
        budget_is_zero boolean?'),
    ('ErrorCount', 'error string, count integer'),
    ('RunningClaim', 'id uuid, endpoint string, queue string, title string, owner string, progress string?,
        claimed_at time, lease_expires_at time'),
    ('Interval', 'start time, created integer, claimed integer, completed integer, failed integer, pending integer,
        seconds_waited number, seconds_worked number'),
    ('Throughput', 'endpoint string, queue string, completed integer, by_interval integer[]'),
    ('Total', 'endpoint string, queue string, counter string, total integer, last_at time'),
    ('Error', 'code string, message string, field string?, state string?, queue string?, reason string?,
        next_eligible_at time?, exact boolean?, pause_reason string?'),
    ('ErrorAnswer', 'error Error'),

    -- Todos
    ('claim', 'todo Todo, admission AdmissionUsage?'),
    ('complete', 'todo Todo, next NextClaim?'),
    ('heartbeat fail release ask answer retry discard move_todo release_quarantined', 'todo Todo'),
    ('create_todo replay_event', 'todo Todo, created boolean'),
    ('list_todos', 'todos Todo[], next_before uuid?'),
    ('change_todos', 'changed integer, skipped integer, remaining integer, next_before uuid?'),
    ('get_todo', 'todo Todo?, text string?, length integer?, next_offset integer?'),
    ('list_questions', 'questions Question[]'),
    ('todo_history', 'attempts Attempt[]'),

    -- Queues and budgets
    ('list_queues', 'queues Queue[]'),
    ('retry_failed', 'retried integer'),
    ('pause_queue resume_queue set_admission_policy clear_admission_policy', 'admission Admission'),
    ('admission_status', 'queues Admission[]'),
    ('get_admission_policy', 'admission Admission, windows WindowUsage[], audit AuditEntry[]'),

    -- Incoming webhooks and notify hooks
    ('create_webhook rotate_webhook', 'webhook Webhook, url string?, signing_secret string?'),
    ('list_webhooks', 'webhooks Webhook[]'),
    ('get_webhook', 'webhook Webhook, routes Route[]'),
    ('update_webhook', 'webhook Webhook'),
    ('add_webhook_route list_webhook_routes remove_webhook_route', 'routes Route[]'),
    ('read_event', 'event Event, encoding string, text string, length integer, next_offset integer?'),
    ('get_event', 'event Event'),
    ('list_events', 'events Event[], next_before uuid?'),
    ('list_refused_deliveries', 'refused_deliveries RefusedDelivery[], next_before uuid?'),
    ('create_notify_hook rotate_notify_hook', 'hook NotifyHook, signing_secret string'),
    ('list_notify_hooks', 'hooks NotifyHook[]'),
    ('list_hook_calls', 'calls HookCall[], next_before uuid?'),
    ('test_notify_hook', 'call HookCall'),
    ('delete_webhook delete_notify_hook', 'deleted boolean'),

    -- Monitoring
    ('get_health', 'jobs Job[], stalled_queues StalledQueue[], self_feeding_queues SelfFeedingQueue[]'),
    ('list_problems', 'problems Problem[], total integer'),
    ('list_claims', 'claims RunningClaim[]'),
    ('get_statistics', 'period string, intervals Interval[], throughput Throughput[]'),
    ('list_totals', 'totals Total[]'),

    -- Endpoints and people
    ('vend_endpoint', 'endpoint Endpoint, credential string, url string'),
    ('list_endpoints', 'endpoints Endpoint[]'),
    ('get_endpoint', 'endpoint Endpoint, url string, credentials Credential[]'),
    ('update_endpoint revoke_endpoint', 'endpoint Endpoint'),
    ('rotate_credential', 'credential string, url string'),
    ('list_audit', 'audit AuditEntry[], next_before uuid?'),
    ('whoami', 'human Human'),
    ('create_token', 'id uuid, token string, expires_at time?'),
    ('list_tokens', 'tokens Token[]'),
    ('list_sessions', 'sessions Session[]'),
    ('revoke_token revoke_session revoke_sessions', 'revoked boolean')

), parsed as (
    select name, part[1] as field, part[2] as type, part[3] is not null as is_array, part[4] is not null as is_optional
    from answers, string_to_table(names, ' ') name, regexp_matches(fields, '(\w+) (\w+)(\[\])?(\?)?', 'g') part

), typed as (
    select name, field, is_optional,
           case when is_array then jsonb_build_object('type', 'array', 'items', item) else item end as schema
    from parsed, lateral (select case
        when type = 'any'    then '{}'
        when type = 'uuid'   then '{"type": "string", "format": "uuid"}'
        when type = 'time'   then '{"type": "string", "format": "date-time"}'
        when type ~ '^[A-Z]' then jsonb_build_object('$ref', '#/components/schemas/' || type)
        else jsonb_build_object('type', type) end) i (item)
)
select name, jsonb_build_object(
    'type', 'object',
    'required', coalesce(jsonb_agg(field order by field) filter (where not is_optional), '[]'),
    'properties', jsonb_object_agg(field, case
        when is_optional then jsonb_build_object('anyOf', array[schema, '{"type": "null"}']) else schema end)) as schema
from typed group by name;

comment on view switchboard.answer_schemas is
'For the server: the JSON Schemas of the answers of operations, and of the objects that they share, such as Todo.';
