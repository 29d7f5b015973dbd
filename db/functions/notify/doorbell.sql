-- The doorbell tells a connected agent that a todo is ready. A ring may get lost, so it is repeated.
-- Rings are recorded in a table of their own, so that ringing never locks a todo that a worker wants to claim.

create or replace function switchboard.take_doorbells(p_endpoint text, p_limit integer default 10)
returns table (todo_id uuid, queue text, kind text, title text)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set enable_seqscan = off set jit = off
as $$
declare
    v_endpoint endpoints   := find_endpoint(p_endpoint);
    v_now      timestamptz := switchboard_private.now();
    v_delays   interval[]  := '{5 minutes, 20 minutes, 1 hour, 6 hours}';
begin
    return query
    with due as (
        select t.id, t.claims, coalesce(r.rings, 0) + 1 as rings
        from unnest(v_endpoint.queues) q
        cross join unnest(array['', v_endpoint.slug]) a
        cross join lateral (select * from pending_todos(v_endpoint.id, q, a) p
                            where p.trust_mode <> 'open' limit 1000) t
        left join doorbell_rings r on r.endpoint_id = v_endpoint.id and r.todo_id = t.id and r.claims = t.claims
        where v_endpoint.active_until > v_now and has_room(v_endpoint, q)
          and (r.rings is null or r.last_rung_at + v_delays[r.rings] <= v_now)
        order by t.id limit least(greatest(coalesce(p_limit, 10), 0), 100)
    ), rung as (
        insert into doorbell_rings as r (endpoint_id, todo_id, claims, rings, last_rung_at)
        select v_endpoint.id, d.id, d.claims, d.rings, v_now from due d
        on conflict on constraint doorbell_rings_pkey do update set rings = excluded.rings, last_rung_at = v_now
        where r.rings < excluded.rings  -- false if another server has just taken this ring
        returning r.todo_id
    )
    select t.id, t.queue, t.kind, one_line(t.title, 200)
    from rung r, read_todo(v_endpoint.id, null, r.todo_id) t order by t.id;
end $$;

comment on function switchboard.take_doorbells is
'For the server: returns up to p_limit (at most 100) ready todos to ring the doorbell for, and records the rings.
A todo rings at once, and again after 5 minutes, 20 minutes, 1 hour and 6 hours. Only the first 1,000 of a queue ring.';
