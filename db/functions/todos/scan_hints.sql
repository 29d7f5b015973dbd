-- Scan hints tell a claim where to start reading an index.
--
-- The index entries of todos that were claimed stay at the front of the queue until vacuum removes them, and an old
-- snapshot can delay that for hours. A hint points past them. Hints are inserted and never updated, so that nobody
-- waits for a lock or reads old row versions. The newest one counts. Assigned todos have no hints.
--
-- A transaction that commits late can add a todo below the hint. Three things find it: a claim that finds nothing else
-- looks again from earlier hints, advance_hints does the same once a second, and maintenance looks from the beginning.

create or replace function switchboard_private.newest_hints(p_endpoint_id uuid) returns scan_hints
language plpgsql stable
as $$
declare
    v_hints scan_hints;
begin
    select * into v_hints from scan_hints h where h.endpoint_id = p_endpoint_id order by h.set_at desc limit 1;
    return v_hints;
end $$;


-- The hints from ten seconds before p_set_at, or else the oldest ones. Every endpoint has at least one row.
create or replace function switchboard_private.earlier_hints(p_endpoint_id uuid, p_set_at timestamptz)
returns scan_hints
language plpgsql stable
as $$
begin
    return coalesce(
        (select h from scan_hints h where h.endpoint_id = p_endpoint_id and h.set_at <= p_set_at - interval '10 seconds'
         order by h.set_at desc limit 1),
        (select h from scan_hints h where h.endpoint_id = p_endpoint_id order by h.set_at limit 1));
end $$;


-- Positions are stored as microseconds since 1970, which are faster to read than times in text form.
create or replace function switchboard_private.pending_from(p_hints scan_hints, p_queue text) returns timestamptz
language sql stable
as $$ select coalesce(to_timestamp((p_hints.pending_from->p_queue)::bigint / float8 '1e6'), '-infinity') $$;


create or replace function switchboard_private.advance_hints(p_endpoint endpoints, p_hints scan_hints) returns void
language plpgsql
as $$
begin
    if p_hints.set_at < date_trunc('second', switchboard_private.now()) then
        p_hints := earlier_hints(p_endpoint.id, p_hints.set_at);
    end if;
    p_hints := compute_hints(p_endpoint, p_hints);
    insert into scan_hints values (p_hints.*);
end $$;


-- For maintenance: replaces all hints of an endpoint by looking from the beginning. No queue's hint ends up higher
-- than it was ten seconds ago, because open transactions may be adding todos there.
create or replace function switchboard_private.reset_hints(p_endpoint endpoints) returns integer
language plpgsql
as $$
declare
    v_old scan_hints := earlier_hints(p_endpoint.id, switchboard_private.now());
    v_new scan_hints := compute_hints(p_endpoint, null);
begin
    -- Workers may have been notified of these todos while they could not find them.
    perform pg_notify('todo_ready', concat(p_endpoint.id, ':', q))
    from unnest(p_endpoint.queues) q, newest_hints(p_endpoint.id) newest
    where case when v_new.pending_from->q < newest.pending_from->q then has_room(p_endpoint, q) end;

    v_new.due_from := v_new.due_from - interval '10 seconds';  -- there will be no earlier hints to fall back on
    v_new.pending_from := coalesce((
        select jsonb_object_agg(key, least(value, v_new.pending_from->key)) from jsonb_each(v_old.pending_from)
        where key = any (p_endpoint.queues)), '{}');
    delete from scan_hints h where h.endpoint_id = p_endpoint.id;
    insert into scan_hints values (v_new.*);
    return 1;
end $$;


-- Finds the first todos at or after p_from. The new hints stay a little behind the clock, for open transactions, and
-- one microsecond before the first todo, so that a todo that comes back can go ahead of it.
create or replace function switchboard_private.compute_hints(p_endpoint endpoints, p_from scan_hints)
returns scan_hints
language plpgsql
as $$
declare
    v_now    timestamptz := switchboard_private.now();
    v_latest timestamptz := v_now - interval '0.1 seconds';
    -- A todo that one of these transactions is claiming still looks pending. It must not hold the hint back.
    v_open   xid[]       := array(select x::xid from pg_snapshot_xip(pg_current_snapshot()) x);
begin
    return row(p_endpoint.id, v_now,
        (select least(min(first.due_at), v_latest)
         from unnest('{claimed,retrying,scheduled}'::todo_status[]) s,
         lateral (select t.due_at from todos t
                  where t.endpoint_id = p_endpoint.id and t.status = s
                    and t.due_at between coalesce(p_from.due_from, '-infinity') and v_now
                  order by t.due_at limit 1) first),
        (select jsonb_object_agg(q, (extract(epoch from least(first.queued_at, v_latest)) * 1e6)::bigint - 1)
         from unnest(p_endpoint.queues) q
         left join lateral (select t.queued_at from pending_todos(p_endpoint.id, q, '', pending_from(p_from, q)) t
                            where t.locked_by <> all (v_open) limit 1) first on true))::scan_hints;
end $$;
