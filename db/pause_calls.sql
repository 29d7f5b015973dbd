-- Waits for running calls to end, and makes new ones wait until the transaction ends. `switchboard migrate` runs this
-- before an upgrade. Otherwise calls would stop halfway, with locks that the migration needs and with rows that
-- lack its new columns.

-- Waiting for this lock does not delay calls. An autovacuum that holds it is canceled after deadlock_timeout.
set local lock_timeout = '3s';
lock switchboard_private.todos, switchboard_private.attempts, switchboard_private.events in share update exclusive mode;
reset lock_timeout;

-- Give up before PostgreSQL looks for a deadlock, which it might resolve by canceling a call.
set local statement_timeout = '700ms';
do $$
declare
    v_view text;
begin
    -- Lock what calls read first, in the order in which they read it.
    for v_view in select viewname from pg_views where schemaname = 'switchboard' and viewowner = current_user loop
        -- This changes nothing, but locks the view. LOCK would also lock the underlying tables.
        execute format('alter view switchboard.%I owner to current_user', v_view);
    end loop;
    lock switchboard_private.credentials, switchboard_private.webhooks, switchboard_private.endpoints;
exception when query_canceled then
    raise lock_not_available;
end $$;
reset statement_timeout;
