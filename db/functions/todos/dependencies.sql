-- A todo that is created with "after" is blocked until those todos are done.
--
-- Each of them lists it in "dependents", so complete sees in its own row whether anything waits for it. The lock on
-- that row also decides a race between complete and create_todo. A todo can only name todos that already exist, so
-- there are no cycles.
--
-- Deadlocks. Locks are acquired in the following order. Waits that follow it need no timeout.
--
--   1. idempotency keys, by key           create_todos
--   2. todos without blocked_by, by id    complete and complete_batch, for their own todos
--   3. todos with blocked_by, by id       unblock_todos; they keep blocked_by until its caller commits
--
-- So these waits cannot form a cycle. Other calls wait for one todo while they hold no other, or use SKIP LOCKED.
--
-- Two kinds of waits can violate the order, so they have a lock_timeout of 100 ms:
--
--   * A retry locks its todo first and its idempotency key second.
--   * SKIP LOCKED waits if the row's holder commits an update while PostgreSQL examines the row, and a third session
--     locks the new row version first.
--
-- A deadlock is still reported if another session in the cycle reaches its deadlock_timeout within those 100 ms.
-- An ordinary claim needs no timeout. It never locks a todo with blocked_by, even when it rechecks an updated row, so
-- unblock_todos never waits for it.

-- p_stored_id differs from p_new_id if a live todo had the same idempotency key. That todo stays as it is.
create or replace function switchboard_private.add_dependencies(
    p_endpoint endpoints, p_new_id uuid, p_stored_id uuid, p_after uuid[])
returns void
language plpgsql
as $$
declare
    v_rows tid[];
    v_done uuid[];
begin
    if cardinality(p_after) > 1000 then
        perform raise_invalid('after', 'must have at most 1,000 ids');
    elsif p_stored_id = any (p_after) then
        perform raise_invalid('after', 'must not contain the todo itself; use another idempotency_key');
    elsif p_stored_id <> p_new_id then
        return;
    end if;

    perform lock_dependencies(p_endpoint, p_after);
    select coalesce(array_agg(t.row_id) filter (where not t.is_done), '{}'),
           coalesce(array_agg(t.id) filter (where t.is_done), '{}')
    into v_rows, v_done from todos_of_same_person(p_endpoint, p_after) t;
    if cardinality(v_rows) + cardinality(v_done) < cardinality(p_after) then
        perform raise_error('not_found', 'a todo in after was not found; check the ids', '{"field": "after"}');
    elsif exists (select from todos t where t.ctid = any (v_rows) and cardinality(t.dependents) >= 1000) then
        perform raise_error('limit_exceeded', 'at most 1,000 todos can wait for one todo; create the others later');
    end if;
    update todos t set dependents = t.dependents || p_new_id where t.ctid = any (v_rows);
    perform unblock_todos(array[p_new_id], v_done);
end $$;


-- Locks the given todos unless they are done. It cannot follow the order above, because a todo may be unblocked at any
-- moment. Instead, it releases all of them before it waits for one.
--
-- Do not take these locks in a nested exception block. Once that block has ended, other sessions wait for the whole
-- transaction, even if the outer block releases the locks.
create or replace function switchboard_private.lock_dependencies(p_endpoint endpoints, p_ids uuid[]) returns void
language plpgsql
as $$
declare
    v_id         uuid;
    v_is_waiting boolean;
begin
    loop
        begin
            v_is_waiting := true;
            perform from todos t where t.id = v_id for no key update;  -- the todo that was busy in the last round
            v_is_waiting := false;
            for v_id in select t.id from todos_of_same_person(p_endpoint, p_ids) t where not t.is_done order by 1 loop
                perform lock_without_waiting(v_id);
            end loop;
            return;
        exception when lock_not_available then  -- this has released the locks
            if v_is_waiting then
                raise;  -- the caller's own lock_timeout
            end if;
        end;
    end loop;
end $$;


create or replace function switchboard_private.lock_without_waiting(p_id uuid) returns void
language plpgsql
set lock_timeout = '100ms'  -- NOWAIT can wait in the same way as SKIP LOCKED
as $$
begin
    perform from todos t where t.id = p_id for no key update nowait;
end $$;


create or replace function switchboard_private.todos_of_same_person(p_endpoint endpoints, p_ids uuid[])
returns table (row_id tid, id uuid, is_done boolean)
language sql stable
as $$
    select t.ctid, t.id, t.status = 'done' from todos t
    where t.id = any (p_ids) and (select e.human_id from endpoints e where e.id = t.endpoint_id) = p_endpoint.human_id
$$;


-- Removes p_done from what blocks these todos. Those that have nothing left become pending or scheduled.
create or replace function switchboard_private.unblock_todos(p_ids uuid[], p_done uuid[]) returns void
language plpgsql
as $$
declare
    v_now  timestamptz := switchboard_private.now();
    v_rows tid[]       := array(select t.ctid from todos t where t.id = any (p_ids) order by t.id for no key update);
    v_todo record;
begin
    for v_todo in
        update todos t
        set blocked_by = (select array_agg(b) from unnest(t.blocked_by) b where b <> all (p_done))
        where t.ctid = any (v_rows)
        returning t.ctid as row_id, t.endpoint_id, t.due_at, t.status = 'blocked' and t.blocked_by is null as is_free
    loop
        continue when not v_todo.is_free;
        if v_todo.due_at > v_now then
            update todos t set status = 'scheduled' where t.ctid = v_todo.row_id;
        else
            perform make_pending(e, array[v_todo.row_id], p_reason => 'unblocked')
            from endpoints e where e.id = v_todo.endpoint_id;
        end if;
    end loop;
end $$;


-- claim_next for a call that holds the locks of unblock_todos. After ten lock timeouts it returns no row, as
-- claim_next does for a locked budget. An error would roll back the completion.
create or replace function switchboard_private.claim_after_unblocking(
    p_endpoint text, p_owner text, p_queues text[], p_lease_ttl_seconds integer)
returns setof switchboard.todo
language plpgsql
set lock_timeout = '100ms'
as $$
begin
    for v_round in 1..10 loop
        begin
            return query select * from switchboard.claim_next(p_endpoint, p_owner, p_queues, p_lease_ttl_seconds);
            return;
        exception when lock_not_available then
            null;  -- the next round skips that todo
        end;
    end loop;
end $$;


-- The first 50 ids of "after", and up to 20 todos that still block this one, those that need a person first.
create or replace function switchboard_private.dependencies_json(p_id uuid) returns jsonb
language plpgsql stable
as $$
begin
    return coalesce((
        select jsonb_strip_nulls(jsonb_build_object(
            'after', t.after[:50], 'after_truncated', nullif(cardinality(t.after) > 50, false),
            'blocked_by', (select jsonb_agg(b) from (
                select * from blocking_todos(t.blocked_by)
                order by status in ('dead_letter', 'deleted') desc, id limit 20) b)))
        from todos t where t.id = p_id and t.after is not null), '{}');
end $$;


-- "deleted" is a dead letter that was pruned while the todo that waits for it was a dead letter too.
create or replace function switchboard_private.blocking_todos(p_ids uuid[]) returns table (id uuid, status text)
language sql stable
as $$ select b, coalesce((select t.status::text from todos t where t.id = b), 'deleted') from unnest(p_ids) b $$;
