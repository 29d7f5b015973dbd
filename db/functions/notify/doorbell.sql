-- The doorbell tells a connected agent that a todo is ready. A ring may get lost, so it is repeated.
-- Rings are recorded in a table of their own, so that ringing never locks a todo that a worker wants to claim.
--
-- The open streams of an endpoint take turns, whichever server they are on. Each asks for a ring when it is notified,
-- and every few seconds. Only the stream that has gone longest without a ring gets one; it then notifies the next.

-- Records that a stream is open. If it is the stream's turn, returns a ready todo to ring for.
-- p_listener_pids: the backends of the server's LISTEN connections. In a cluster, it has one for each shard.
create or replace function switchboard_server.take_doorbell(p_endpoint text, p_stream uuid, p_listener_pids integer[])
returns table (todo_id uuid, queue text, kind text, title text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint);
    v_now      timestamptz := switchboard_private.now();
    v_rung_at  timestamptz;
    v_todo_id  uuid;
begin
    if (v_endpoint.active_until > v_now and may_read_todos(v_endpoint)) is not true then
        return;
    end if;
    insert into doorbell_streams as s (endpoint_id, id, listener_pids, seen_at)
    values (v_endpoint.id, p_stream, p_listener_pids, v_now)
    on conflict (endpoint_id, id) do update set listener_pids = p_listener_pids, seen_at = v_now
    returning s.last_rung_at into v_rung_at;
    if next_stream(v_endpoint.id, p_stream) <> p_stream then
        return;
    end if;

    -- Old todos ring a few seconds apart, so that a backlog does not fill the context of an agent that connects.
    v_todo_id := record_ring(v_endpoint, p_only_new => (v_rung_at > v_now - interval '3 seconds') is true);
    if v_todo_id is not null then
        -- Not v_now: another stream may have rung since then, and this one must come after it.
        update doorbell_streams s set last_rung_at = switchboard_private.now()
        where s.endpoint_id = v_endpoint.id and s.id = p_stream;
        perform pg_notify('switchboard_internal', next_stream(v_endpoint.id, p_stream)::text);
        return query
        select t.id, t.queue, t.kind, one_line(t.title, 200) from read_todo(v_endpoint.id, null, v_todo_id) t;
    end if;
end $$;


create or replace function switchboard_server.close_doorbell(p_endpoint text, p_stream uuid) returns void
language plpgsql security definer
set search_path = switchboard_private, pg_temp
as $$
declare
    v_endpoint endpoints := find_endpoint(p_endpoint);
begin
    delete from doorbell_streams s
    where s.endpoint_id = v_endpoint.id
      and (s.id = p_stream or s.seen_at < switchboard_private.now() - interval '1 hour');  -- left by a crash
    perform pg_notify('switchboard_internal', next_stream(v_endpoint.id, null)::text);
end $$;


-- The stream whose turn it is. Nobody waits for a server that has lost its LISTEN connection or has stopped asking.
create or replace function switchboard_private.next_stream(p_endpoint_id uuid, p_asking uuid) returns uuid
language plpgsql
as $$
declare
    v_now timestamptz := switchboard_private.now();
begin
    return (select s.id from doorbell_streams s
            where s.endpoint_id = p_endpoint_id and s.seen_at > v_now - interval '12 seconds'
              and (s.id = p_asking or s.listener_pids && array(select pid from pg_stat_get_activity(null)))
            order by s.last_rung_at nulls first, s.id limit 1);
end $$;


-- Records the ring of the first todo that is due for one, and returns the todo's id.
create or replace function switchboard_private.record_ring(p_endpoint endpoints, p_only_new boolean) returns uuid
language plpgsql
as $$
declare
    v_now     timestamptz := switchboard_private.now();
    v_delays  interval[]  := '{5 minutes, 20 minutes, 1 hour, 6 hours}';
    v_todo_id uuid;
begin
    insert into doorbell_rings as rung (endpoint_id, todo_id, claims, rings, last_rung_at)
    select p_endpoint.id, t.id, t.claims, coalesce(r.rings, 0) + 1,
           greatest(v_now, t.pending_since)  -- the todo may have been created since v_now
    from queue_notifications n
    cross join ready_todos(p_endpoint, n.queue, 1000, array[p_endpoint.slug]) with ordinality t
    left join lateral (select * from doorbell_rings d
                       where d.endpoint_id = p_endpoint.id and d.todo_id = t.id and d.claims = t.claims
                       limit 1) r on true
    where n.endpoint_id = p_endpoint.id
      and (r.rings is null or r.last_rung_at + v_delays[r.rings] <= v_now
           or r.last_rung_at < t.pending_since                      -- it was moved or retried
           or (t.ordinality = 1 and r.last_rung_at < n.reopened_at))
      and (not p_only_new or t.pending_since > v_now - interval '1 minute')
    order by t.priority, t.order_at limit 1
    on conflict (endpoint_id, todo_id, claims) do update
    set rings = excluded.rings, last_rung_at = excluded.last_rung_at
    where rung.rings < excluded.rings  -- false if another server has just taken this ring
    returning rung.todo_id into v_todo_id;
    return v_todo_id;
end $$;
