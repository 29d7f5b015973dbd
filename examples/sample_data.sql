-- Fills a new database of `make up` with a week of sample data, so that the board has something to show.
-- Run it once in the psql that `make up` prints: \i examples/sample_data.sql
-- It writes to private tables in order to date things back. Do not run it on a database that you want to keep.
do $$
declare
    v_titles constant jsonb := '{
        "github": ["Triage: login fails on Safari", "Triage: export is slow", "Triage: typo in the invoice email"],
        "reviews": ["Review: cache the price list", "Review: retry failed uploads", "Review: remove the old API"],
        "releases": ["Write the release notes", "Deploy to staging", "Update the dependencies"],
        "tickets": ["Reply: cannot reset password", "Reply: where is my order?", "Reply: change of address"],
        "refunds": ["Refund a double charge", "Refund a damaged item", "Refund a canceled order"]}';
    v_todo  switchboard.todo;
    v_token text;
begin
    set local search_path = switchboard_private, switchboard, switchboard_server;
    perform run('vend_endpoint', '{"slug": "reviewer", "queues": ["reviews", "releases"]}', p_as => 'me');
    perform run('vend_endpoint', '{"slug": "support", "queues": ["tickets", "refunds"]}', p_as => 'me');
    perform run('update_endpoint', '{"endpoint": "reviewer", "lease_ttl_seconds": 3600}', p_as => 'me');
    perform run('create_token', '{"name": "Deploy script"}', p_as => 'me');
    perform set_admission_policy('support', 'refunds', '{"max_claims_per_window": 5, "window": {"period": "day"}}');
    create temporary table sample_queues on commit drop as
    select e.id, e.slug, queue, case queue when 'refunds' then 0.003 when 'releases' then 0.05 else 0.6 end as rate
    from endpoints e, unnest(e.queues) queue where v_titles ? queue;

    -- Twelve todos in each queue, of which five are done
    perform create_todo(slug, queue, format('%s (#%s)', v_titles->queue->>(n % 3), 400 + n),
                        jsonb_build_object('number', 400 + n, 'url', 'https://example.org/acme/shop/' || 400 + n))
    from generate_series(1, 12) n, sample_queues order by n;
    perform complete(slug, t.id, slug, '{"summary": "Finished. Nothing is left to do."}')
    from sample_queues q, claim_next(slug, slug, array[q.queue], p_limit => 5) t;

    -- Every other status
    perform fail('agent', id, 'agent', '{"error": "GitHub API rate limit exceeded"}', p_retry => false)
    from claim_next('agent', 'agent', p_limit => 4);
    perform fail('reviewer', id, 'reviewer', '{"error": "The tests timed out after 600 seconds"}')
    from claim_next('reviewer', 'reviewer', '{reviews}', p_limit => 2);
    perform heartbeat('reviewer', id, 'reviewer', p_progress => 'Running the tests')
    from claim_next('reviewer', 'reviewer', '{reviews}', p_limit => 2);
    perform claim_next('support', 'support', '{tickets}', 3600);
    select * into v_todo from claim_next('reviewer', 'reviewer', '{releases}');
    perform ask('reviewer', v_todo.id, 'reviewer', 'Is the next version 2.4 or 3.0?', p_choices => '{2.4,3.0}');
    perform create_todo('reviewer', 'releases', 'Announce the release', p_after => array[v_todo.id]);
    perform create_todo('support', 'tickets', 'Ask whether the fix helped', p_available_at => now() + '1 day');
    perform claim_next('reviewer', 'reviewer', '{releases}');
    perform run('cancel', jsonb_build_object('id', id), p_as => 'me')
    from list_todos('support', 'refunds', p_limit => 1);

    -- Priority, a concurrency key, debounce, and a claim that is being canceled
    perform create_todo('support', 'tickets', 'Reply: the shop is down', p_priority => 'high');
    perform create_todo('reviewer', 'reviews', 'Review: fix typos in the manual', p_priority => 'low');
    perform create_todo('reviewer', 'reviews', 'Review: add gift cards', p_concurrency_key => 'github:acme/shop#420');
    perform claim('reviewer', id, 'reviewer') from todos where concurrency_key = 'github:acme/shop#420';
    perform create_todo('reviewer', 'reviews', 'Answer the comment on gift cards',
                        p_concurrency_key => 'github:acme/shop#420');
    perform create_todo('reviewer', 'reviews', format('Review: speed up the search (push %s)', n),
                        jsonb_build_object('number', 421, 'commit', left(md5(n::text), 7)),
                        p_concurrency_key => 'github:acme/shop#421', p_debounce_seconds => 600,
                        p_instructions => 'Review this pull request. Run the tests first.')
    from generate_series(1, 4) n;
    perform run('cancel', jsonb_build_object('id', id, 'reason', 'The pull request was closed'), p_as => 'me')
    from list_todos('reviewer', 'reviews', 'claimed') order by id limit 1;

    update todos
    set created_at = created_at - interval '50 minutes', finished_at = finished_at - interval '12 minutes',
        pending_since = pending_since - case queue when 'github' then interval '50 minutes' else '0' end,
        claimed_at = claimed_at - case status when 'claimed' then random() * interval '90 s' else '14 minutes' end,
        due_at = due_at + interval '10 minutes', asked_at = asked_at - interval '12 minutes',
        counted_claims = claims;
    update attempts set claimed_at = claimed_at - interval '14 minutes', ended_at = ended_at - interval '12 minutes';
    update credentials set last_used_at = now() where endpoint_id in (select id from endpoints where slug <> 'agent');

    -- Schedules: one that has run, and one that is paused
    perform run('set_schedule', '{"endpoint": "reviewer", "name": "nightly", "cron": "30 2 * * mon-fri",
        "tz": "Europe/Berlin", "queue": "releases", "title": "Update the dependencies", "priority": "low",
        "payload": {"repository": "acme/shop"}, "instructions": "Open one pull request with all minor updates."}',
        p_as => 'me');
    perform run('run_schedule', '{"endpoint": "reviewer", "name": "nightly"}', p_as => 'me');
    perform set_schedule('support', 'weekly-report', '@weekly', 'tickets', 'Summarize the tickets of the week');
    perform run('pause_schedule', '{"endpoint": "support", "name": "weekly-report"}', p_as => 'me');

    -- Deliveries: accepted, in quarantine and refused
    v_token := split_part(run('create_webhook', '{"endpoint": "support", "queue": "tickets", "source_type": "generic"}',
                              p_as => 'me')->>'path', '/', 4);
    for n in 1..6 loop
        update webhooks set quarantine = n > 4 where source_type = 'generic';
        perform receive_delivery(v_token, jsonb_build_object(
            'type', 'ticket.opened', 'subject', 'A question about order ' || 7300 + 17 * n)::text::bytea,
            jsonb_build_object('content-type', 'application/json', 'x-delivery-id', 'ticket-' || 500 + n));
    end loop;
    insert into refused_deliveries (endpoint_id, id, webhook_id, received_at, reason)
    select endpoint_id, new_id(at), id, at, 'invalid_signature'
    from webhooks, generate_series(now() - interval '40 minutes', now(), '17 minutes') at where source_type = 'github';

    -- A notify hook that fails. Its secret is not valid, so it is never called.
    perform run('create_notify_hook', '{"endpoint": "agent", "url": "https://ci.example.org/start-agent"}', 'x', 'me');
    update notify_hooks set failing_since = now() - interval '50 minutes', disabled_until = now() + '1 day',
                            last_success_at = now() - interval '51 minutes',
                            last_error = 'The receiver responded with 5xx instead of 2xx. Check its log.';
    insert into outbox (endpoint_id, id, hook_id, queue, reason, tries, last_tried_at, outcome, error)
    select endpoint_id, new_id(at), id, 'github', 'created', case when at < failing_since then 1 else 3 end, at,
           case when at < failing_since then 'delivered' else 'failed' end,
           case when at >= failing_since then last_error end
    from notify_hooks, generate_series(now() - interval '2 hours', now(), '23 minutes') at;

    -- The past week, with a daily rise and fall
    delete from activity;
    insert into queue_statistics (endpoint_id, minute, queue, created, claimed, completed, failed, expired, refused,
                                  seconds_waited, seconds_worked, pending)
    select id, date_trunc('minute', now()) - age * interval '1 minute', queue, done, done + failed, done, failed, 0, 0,
           (done + failed) * (5 + 15 * done * random()), (done + failed) * (50 + 60 * random()),
           4 + done + 3 * cos(age * pi() / 720)
    from (select id, queue, age, floor(random() + rate * (1.2 + cos((age - 150) * pi() / 720)) * 2 * random()) as done,
                 (random() < rate / 20)::integer as failed
          from sample_queues, generate_series(0, 7 * 1440) age where queue <> 'github' or age > 50) minutes
    on conflict do nothing;
    insert into queue_statistics (endpoint_id, span, minute, queue, created, claimed, completed, failed,
                                  seconds_waited, seconds_worked, pending)
    select endpoint_id, '1 hour', date_bin('1 hour', minute, 'epoch') as start, queue, sum(created), sum(claimed),
           sum(completed), sum(failed), sum(seconds_waited), sum(seconds_worked), avg(pending)
    from queue_statistics group by endpoint_id, start, queue on conflict do nothing;
    insert into admission_windows (endpoint_id, queue, window_start, used, used_up)
    select endpoint_id, queue, window_start - day * interval '24 hours', least(5, 2 + day * 3 % 5), day * 3 % 5 > 2
    from admission_windows, generate_series(1, 7) day;
end $$;
