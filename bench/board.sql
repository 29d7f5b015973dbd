-- The data for board.py: ten people, each with two endpoints of three queues, and a week of history. Of the todos, 94 %
-- are done, 5 % pending and 1 % dead letters. They are written directly, because claiming them would take an hour.
set search_path = switchboard_private, switchboard;

select create_human('person-' || n) from generate_series(0, 9) n;
select run('vend_endpoint', jsonb_build_object('slug', 'agent-' || n, 'queues', '{issues,reviews,tickets}'::text[]),
           p_as => 'person-' || n % 10),
       run('create_webhook', jsonb_build_object('endpoint', 'agent-' || n, 'queue', 'issues', 'source_type', 'generic'))
from generate_series(0, 19) n;
select set_admission_policy(slug, 'tickets', '{"max_claims_per_window": 500, "window": {"period": "day"}}')
from endpoints;

insert into todos (endpoint_id, id, created_at, pending_since, order_at, queued_at, status, attempt, max_attempts,
                   claims, counted_claims, releases, queue, assignee, claimed_at, due_at, finished_at, owner,
                   lease_token, trust_mode, title, payload, result)
select (array(select id from endpoints))[1 + n % 20], new_id(at), at, at, at, case status when 'pending' then at end,
       status, claims, 5, claims, claims, 0, ('{issues,reviews,tickets}'::text[])[1 + n % 3], '',
       case claims when 1 then at end,
       case when status in ('claimed', 'retrying') then now() + interval '20 hours' end,
       case when status in ('done', 'dead_letter') then at end,
       case claims when 1 then 'worker-' || n % 7 end, case claims when 1 then 'token' end,
       'sql', 'Review pull request ' || n, jsonb_build_object('text', repeat('x', 188)),
       case when status in ('retrying', 'dead_letter')
            then jsonb_build_object('error', ('{Timeout,Tests failed,Rate limited}'::text[])[1 + n % 7 / 3]) end
from cast(current_setting('bench.todos') as integer) total, generate_series(1, total) n,
lateral (select now() - interval '7 days' * (1 - n::float8 / total) ^ 2, case
    when n > total - 200 then 'claimed' when n > total - 1200 then 'retrying' when n > total * 0.95 then 'pending'
    when n % 97 = 0 then 'dead_letter' else 'done' end::todo_status) todo (at, status),
lateral (select (status <> 'pending')::integer) c (claims);

insert into queue_statistics (endpoint_id, span, minute, queue, created, claimed, completed, failed, seconds_waited,
                              seconds_worked, pending)
select id, span, minute, queue, done, done, done, done * random() / 10, done * 20, done * 90, 4000 * random()
from (select e.id, span, minute, queue, extract(epoch from span) * random() / 4 as done
      from endpoints e, unnest(e.queues) queue, unnest(statistics_spans()) span,
           generate_series(date_trunc('hour', now()) - interval '7 days', now(), span) minute
      order by minute) spans;

delete from scan_hints;  -- they point past the todos above
select refresh_scan_hints();
