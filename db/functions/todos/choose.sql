-- Which todos claim_next takes. They are locked with SKIP LOCKED, so workers do not wait for each other.
-- Only pending todos are taken: expired leases and due retries become pending first. A budget only lowers the number.

-- Locks the todos that claim_next will take, and charges their budgets.
create or replace function switchboard_private.lock_next(
    p_endpoint endpoints, p_owner text, p_queues text[], p_limit integer)
returns tid[]
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_queues   text[]      := coalesce(nullif(p_queues, '{}'), p_endpoint.queues);
    v_assignee text        := split_part(p_owner, '/', 1);
    v_hints    scan_hints  := newest_hints(p_endpoint.id);
    v_rows     tid[];
begin
    if current_setting('transaction_isolation') <> 'read committed' then
        perform check_read_committed();
    elsif (p_endpoint.active_until > v_now) is not true then
        return '{}';
    elsif not v_queues <@ p_endpoint.queues then
        perform check_queue(p_endpoint, q) from unnest(v_queues) q;
    end if;

    -- Fast path: one queue without a budget, no assigned todos, and hints which show that nothing was due a moment ago.
    if cardinality(v_queues) = 1 and not v_queues && p_endpoint.limited_queues
       and v_hints.due_from >= v_now - interval '0.5 seconds'
       and (v_assignee <> all (p_endpoint.assignees) or not has_assigned_todos(p_endpoint.id, v_assignee)) then
        v_rows := lock_pending(p_endpoint.id, v_queues[1], v_hints, p_limit);
    else
        v_rows := (lock_from_queues(p_endpoint, v_queues, v_assignee, v_hints, p_limit, null)).locked;
    end if;

    if cardinality(v_rows) = 0 then
        v_hints := earlier_hints(p_endpoint.id, v_hints.set_at);
        v_rows  := look_again(p_endpoint, v_queues, v_assignee, v_hints, p_limit);
    end if;

    if random() * 64 < cardinality(v_rows) then  -- about once per 64 todos
        perform advance_hints(p_endpoint, v_hints);
    end if;
    return v_rows;
end $$;


-- Before a claim answers "nothing", it looks for todos that were committed late or have just become due, and waits for
-- a locked budget. This can take several rounds, because a due todo may become a dead letter or be somebody else's.
create or replace function switchboard_private.look_again(
    p_endpoint endpoints, p_queues text[], p_assignee text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
as $$
declare
    v_max_rounds constant integer := 20;
    v_deadline   timestamptz      := budget_lock_deadline();
    v_result     record;
begin
    -- A queue is reported as deferred only if it has a pending todo, so put one back even where no claim can follow.
    perform release_due(p_endpoint, '{claimed,retrying,scheduled}', 1, q, p_hints.due_from)
    from unnest(p_endpoint.limited_queues) q
    where q = any (p_queues) and count_pending(p_endpoint, q, 1) = 0 and not has_room(p_endpoint, q);

    for v_round in 1..v_max_rounds loop
        v_result := lock_from_queues(p_endpoint, p_queues, p_assignee, p_hints, p_limit, v_deadline);
        exit when cardinality(v_result.locked) > 0 or v_result.moved = 0;
    end loop;
    return v_result.locked;
end $$;


-- Goes through the queues that have work, oldest first. Due todos are put back only in the queue whose turn it is, so
-- that an open transaction holds no locks in the others. "moved" counts them.
-- A queue whose budget is locked by another claim is skipped, after waiting until p_deadline if there is one.
create or replace function switchboard_private.lock_from_queues(
    p_endpoint endpoints, p_queues text[], p_assignee text, p_hints scan_hints, p_limit integer, p_deadline timestamptz,
    out locked tid[], out moved integer)
language plpgsql
as $$
declare
    v_now      timestamptz := switchboard_private.now();
    v_assigned boolean     := p_assignee = any (p_endpoint.assignees) and has_assigned_todos(p_endpoint.id, p_assignee);
    v_rows     tid[];
    v_wanted   integer;
    v_budget   switchboard.admission;
    v_queue    record;
begin
    locked := '{}';
    moved  := 0;
    for v_queue in
        select * from queues_by_oldest(p_endpoint, p_queues, case when v_assigned then p_assignee end, p_hints, v_now)
    loop
        v_wanted := p_limit - cardinality(locked);
        if v_queue.has_due then
            moved := moved + release_due(
                p_endpoint, '{claimed,retrying,scheduled}', v_wanted, v_queue.name, p_hints.due_from);
        end if;

        v_budget := null;
        if v_queue.name = any (p_endpoint.limited_queues) then
            v_budget := lock_budget(p_endpoint.id, v_queue.name, p_deadline);
            v_wanted := least(v_wanted, v_budget.claims_allowed);
            if v_wanted = 0 and p_deadline is not null and moved = 0 then  -- only in the last round of a claim
                perform record_activity(p_endpoint.id, v_queue.name, 'refused:' || v_budget.status);
            end if;
            continue when v_wanted = 0;
        end if;

        if v_assigned or v_queue.has_due then
            v_rows := lock_pending_or_assigned(p_endpoint.id, v_queue.name, p_assignee, p_hints, v_wanted);
        else
            v_rows := lock_pending(p_endpoint.id, v_queue.name, p_hints, v_wanted);
        end if;
        if v_budget.policy is not null and cardinality(v_rows) > 0 then
            perform charge_budget(p_endpoint.id, v_budget, cardinality(v_rows));
        end if;

        locked := locked || v_rows;
        exit when cardinality(locked) = p_limit;
    end loop;
end $$;


-- The queues that have pending or due todos, the one with the oldest first.
create or replace function switchboard_private.queues_by_oldest(
    p_endpoint endpoints, p_queues text[], p_assignee text, p_hints scan_hints, p_now timestamptz)
returns table (name text, has_due boolean)
language sql stable
as $$
    select first.queue, bool_or(first.is_due)
    from (
        select q as queue, t.created_at, false as is_due
        from unnest(p_queues) q, unnest(array_remove(array['', p_assignee], null)) a, lateral (
            select p.created_at
            from pending_todos(p_endpoint.id, q, a, case a when '' then pending_from(p_hints, q) else '-infinity' end) p
            limit 1) t
        union all
        select t.queue, t.created_at, true
        from unnest('{claimed,retrying,scheduled}'::todo_status[]) s, lateral (
            select d.queue, d.created_at from todos d
            where d.endpoint_id = p_endpoint.id and d.status = s and d.due_at between p_hints.due_from and p_now
              and d.queue = any (array(select q from unnest(p_queues) q where can_use_due(p_endpoint, q, s)))
            order by d.due_at limit 10) t  -- more than one, because other claims may have locked some
    ) first
    group by first.queue
    order by min(first.created_at)
$$;


-- Whether putting due todos back can lead to a claim. In a full queue, an expired lease makes room.
create or replace function switchboard_private.can_use_due(p_endpoint endpoints, p_queue text, p_status todo_status)
returns boolean
language plpgsql
as $$
begin
    if p_queue <> all (p_endpoint.limited_queues) then
        return true;
    end if;
    return case (read_budget(p_endpoint.id, p_queue, p_limits_only => true)).status
        when 'open' then true when 'in_flight_full' then p_status = 'claimed' else false end;
end $$;


create or replace function switchboard_private.has_assigned_todos(p_endpoint_id uuid, p_assignee text) returns boolean
language plpgsql stable
as $$
begin
    perform from todos t where t.endpoint_id = p_endpoint_id and t.assignee = p_assignee and t.status = 'pending'
    order by t.queue, t.queued_at limit 1;
    return found;
end $$;


create or replace function switchboard_private.lock_pending(
    p_endpoint_id uuid, p_queue text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
as $$
begin
    return array(
        select t.ctid from todos t
        where t.endpoint_id = p_endpoint_id and t.queue = p_queue and t.assignee = '' and t.status = 'pending'
          and t.queued_at >= pending_from(p_hints, p_queue)
        order by t.queued_at limit p_limit
        for no key update skip locked);
end $$;


-- Merges the worker's assigned todos with the unassigned ones, and locks only those that it returns.
create or replace function switchboard_private.lock_pending_or_assigned(
    p_endpoint_id uuid, p_queue text, p_assignee text, p_hints scan_hints, p_limit integer)
returns tid[]
language plpgsql
set enable_sort = off  -- a plan made for a short queue would sort the whole queue
as $$
begin
    return array(
        select locked.ctid
        from (select p.row_id, p.queued_at from pending_todos(p_endpoint_id, p_queue, p_assignee) p
              union all
              select p.row_id, p.queued_at
              from pending_todos(p_endpoint_id, p_queue, '', pending_from(p_hints, p_queue)) p
              order by queued_at limit p_limit + 5000) candidate,  -- with room for rows that others have locked
        lateral (select t.ctid from todos t where t.ctid = candidate.row_id and (t.status = 'pending') is true
                 for no key update skip locked) locked
        limit p_limit);
end $$;
