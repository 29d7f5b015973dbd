-- Scan hints tell a claim where to start reading an index.
--
-- The index entries of todos that were claimed stay at the front of the queue until vacuum removes them, and an old
-- snapshot can delay that for hours. A hint points past them. Hints are inserted and never updated, so that nobody
-- waits for a lock or reads old row versions. The newest one counts. Assigned todos have no hints.
--
-- A transaction that commits late can add a todo below the hint. Three things find it: a claim that finds nothing else
-- looks again from earlier hints, advance_hints does the same once a second, and maintenance looks from the beginning.
--
-- The hints also say whether the endpoint has ever used priorities. If not, claims read only the priority normal.

create or replace function switchboard_private.newest_hints(p_endpoint_id uuid) returns scan_hints
language plpgsql stable
as $$
begin
    return (select h from scan_hints h where h.endpoint_id = p_endpoint_id
            order by h.has_priorities desc, h.set_at desc, h.position desc limit 1);
end $$;


-- The hints from ten seconds before p_set_at, or else the oldest ones. Every endpoint has at least one row.
-- They are never later than the newest hints, because requeued todos are placed there.
create or replace function switchboard_private.earlier_hints(p_endpoint_id uuid, p_set_at timestamptz)
returns scan_hints
language plpgsql stable
as $$
declare
    v_newest scan_hints := newest_hints(p_endpoint_id);
    v_hints  scan_hints := coalesce(
        (select h from scan_hints h
         where h.endpoint_id = p_endpoint_id and h.has_priorities = v_newest.has_priorities
           and h.set_at <= p_set_at - interval '10 seconds' order by h.set_at desc limit 1),
        (select h from scan_hints h
         where h.endpoint_id = p_endpoint_id and h.has_priorities = v_newest.has_priorities order by h.set_at limit 1));
begin
    v_hints.due_from     := least(v_hints.due_from, v_newest.due_from);
    v_hints.pending_from := coalesce((select jsonb_object_agg(key, least(value, v_newest.pending_from->key))
                                      from jsonb_each(v_hints.pending_from)), '{}');
    return v_hints;
end $$;


-- Call this before a todo gets the priority high or low.
create or replace function switchboard_private.enable_priorities(p_endpoint_id uuid) returns void
language plpgsql
as $$
begin
    if not (newest_hints(p_endpoint_id)).has_priorities then
        perform store_hints(p_endpoint_id, earlier_hints(p_endpoint_id, switchboard_private.now()), true);
    end if;
end $$;


create or replace function switchboard_private.used_priorities(p_hints scan_hints) returns todo_priority[]
language sql immutable
as $$ select case when p_hints.has_priorities then '{high,normal,low}' else '{normal}'::todo_priority[] end $$;


create or replace function switchboard_private.store_hints(
    p_endpoint_id uuid, p_hints scan_hints, p_has_priorities boolean)
returns void
language plpgsql
as $$
begin
    insert into scan_hints (endpoint_id, has_priorities, set_at, due_from, pending_from)
    values (p_endpoint_id, p_has_priorities, p_hints.set_at, p_hints.due_from, p_hints.pending_from);
end $$;


-- Positions are stored as microseconds since 1970, which are faster to read than times in text form.
create or replace function switchboard_private.pending_from(p_hints scan_hints, p_queue text, p_priority todo_priority)
returns timestamptz
language sql stable
as $$
    select coalesce(to_timestamp((p_hints.pending_from->hint_name(p_queue, p_priority))::bigint / float8 '1e6'),
                    '-infinity')
$$;


create or replace function switchboard_private.hint_name(p_queue text, p_priority todo_priority) returns text
language sql stable
as $$ select concat(p_queue, ' ', p_priority) $$;


-- False if nothing was due half a second ago. A claim then saves the search for due todos.
create or replace function switchboard_private.may_have_due_todos(p_hints scan_hints) returns boolean
language sql
as $$ select p_hints.due_from < switchboard_private.now() - interval '0.5 seconds' $$;


-- A todo that comes back gets its old position, or the head of the queue if the hint has passed that. p_number counts
-- those that come back together. Only 100 share a position, so that the hint can advance through them.
create or replace function switchboard_private.queue_position(
    p_hints scan_hints, p_queue text, p_priority todo_priority, p_order_at timestamptz, p_number bigint)
returns timestamptz
language sql stable
as $$
    select greatest(p_order_at, pending_from(p_hints, p_queue, p_priority) + p_number / 100 * interval '1 microsecond')
$$;


create or replace function switchboard_private.advance_hints(p_endpoint endpoints, p_hints scan_hints) returns void
language plpgsql
as $$
begin
    if p_hints.set_at < date_trunc('second', switchboard_private.now()) then
        p_hints := earlier_hints(p_endpoint.id, p_hints.set_at);
    end if;
    perform store_hints(p_endpoint.id, compute_hints(p_endpoint, p_hints), p_hints.has_priorities);
end $$;


-- For maintenance: replaces all hints of an endpoint by looking from the beginning. No queue's hint ends up higher
-- than it was ten seconds ago, because open transactions may be adding todos there.
create or replace function switchboard_private.reset_hints(p_endpoint endpoints) returns integer
language plpgsql
as $$
declare
    v_old scan_hints := earlier_hints(p_endpoint.id, switchboard_private.now());
    v_new scan_hints;
begin
    v_new.has_priorities := v_old.has_priorities;
    v_new := compute_hints(p_endpoint, v_new);

    -- Workers may have been notified of these todos while they could not find them.
    perform send_todo_ready(p_endpoint, q)
    from unnest(p_endpoint.queues) q, unnest(used_priorities(v_old)) p, newest_hints(p_endpoint.id) newest
    where case when pending_from(v_new, q, p) < pending_from(newest, q, p) then has_room(p_endpoint, q) end;

    v_new.due_from := v_new.due_from - interval '10 seconds';  -- there will be no earlier hints to fall back on
    v_new.pending_from := coalesce((
        select jsonb_object_agg(key, least(value, v_new.pending_from->key)) from jsonb_each(v_old.pending_from)), '{}');
    with deleted as (delete from scan_hints h where h.endpoint_id = p_endpoint.id returning h.has_priorities)
    select coalesce(bool_or(has_priorities), false) into v_new.has_priorities from deleted;
    perform store_hints(p_endpoint.id, v_new, v_new.has_priorities);
    return 1;
end $$;


-- Finds the first todos at or after p_from. The new hints stay a little behind the clock, for open transactions, and
-- one microsecond before the first todo, so that a todo that comes back can go ahead of it.
-- The hint of an empty priority stays ten seconds behind, because a claim that finds a lower one does not look again.
create or replace function switchboard_private.compute_hints(p_endpoint endpoints, p_from scan_hints)
returns scan_hints
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_latest   timestamptz := v_now - interval '0.1 seconds';
    v_due_from timestamptz := coalesce(p_from.due_from, '-infinity');
    -- A todo that one of these transactions is claiming still looks pending. It must not hold the hint back.
    v_open     xid[]       := array(select x::xid from pg_snapshot_xip(pg_current_snapshot()) x);
    v_hints    scan_hints;
begin
    select v_now,
           least(v_latest, min((select min(due_at) from first_due_todos(q.endpoint_id, q.name, p, v_due_from, v_now)))),
           jsonb_object_agg(hint_name(q.name, p), (extract(epoch from least(v_latest, coalesce((
               select t.queued_at from todos t
               where is_queued(t, q.endpoint_id, q.name, p, p_from) and t.xmax <> all (v_open)
               order by t.queued_at limit 1),
               case when p_from.has_priorities and p <> 'low' then v_now - interval '10 seconds' end)))
               * 1e6)::bigint - 1)
    into v_hints.set_at, v_hints.due_from, v_hints.pending_from
    from queues q, unnest(used_priorities(p_from)) p where q.endpoint_id = p_endpoint.id;
    return v_hints;
end $$;
