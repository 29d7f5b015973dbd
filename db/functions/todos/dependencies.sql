-- A todo that is created with "after" is blocked until those todos are done.
--
-- Each of them has the flag has_dependents, so complete sees in its own row whether to look for any. The lock on that
-- row also decides a race between complete and create_todo. A todo can only name todos that already exist, so there
-- are no cycles.
--
-- Deadlocks. Locks are acquired in the following order. Waits that follow it need no timeout.
--
--   1. concurrency keys, by endpoint and key  create_todos, lock_keys
--   2. idempotency keys, by key               create_todos
--   3. claimed todos, by id                   complete and complete_batch
--   4. todos with unmet dependencies, by id   unblock_dependents
--   5. other todos with a locked key          pass_key; cancel_by_key locks all of its todos by id
--
-- So these waits cannot form a cycle. Other calls wait for one todo while they hold no other, or use SKIP LOCKED.
--
-- Three kinds of waits can violate the order, so they have a lock_timeout of 100 ms:
--
--   * change_todos locks the concurrency keys in the order of its todos.
--   * A retry locks its todo first and its idempotency key second.
--   * SKIP LOCKED waits if the row's holder commits an update while PostgreSQL examines the row, and a third session
--     locks the new row version first.
--
-- A deadlock is still reported if another session in the cycle reaches its deadlock_timeout within those 100 ms.
-- An ordinary claim needs no timeout. It never locks a blocked todo, so unblock_dependents never waits for it.

-- Stores the dependencies of a new todo. Call lock_dependencies first.
create or replace function switchboard_private.add_dependencies(p_endpoint endpoints, p_id uuid, p_after uuid[])
returns void
language plpgsql
as $$
declare
    v_added record;
begin
    with added as (
        insert into dependencies (endpoint_id, todo_id, after_id, is_met, number)
        select p_endpoint.id, p_id, t.id, t.is_done, 1 + coalesce(
            (select d.number from dependencies d where d.after_id = t.id order by d.number desc limit 1), 0)
        from todos_of_same_person(p_endpoint, p_after) t
        returning *)
    select count(*), bool_and(is_met) as are_met, max(number) filter (where not is_met) as dependents
    into v_added from added;

    if v_added.count < cardinality(array(select distinct unnest(p_after))) then
        perform raise_error('not_found', 'a todo in after was not found; check the ids', '{"field": "after"}');
    elsif v_added.dependents > 1000 then
        perform raise_error('limit_exceeded', '1,000 todos were created after that todo; wait until it is done');
    elsif v_added.are_met then
        -- It has asked for its key when it was created, before the todos that follow it in a batch.
        update todos t set blocked_on = 'key' where t.id = p_id and t.concurrency_key is not null;
        perform make_ready(p_endpoint, array[p_id], 'unblocked');
    end if;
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
            exit;
        exception when lock_not_available then  -- this has released the locks
            if v_is_waiting then
                raise;  -- the caller's own lock_timeout
            end if;
        end;
    end loop;

    -- Each transaction writes the flag once, even if it is set. A worker at REPEATABLE READ then gets a serialization
    -- failure instead of missing a new dependent.
    update todos t set has_dependents = true
    where t.id = any (array(select p.id from todos_of_same_person(p_endpoint, p_ids) p where not p.is_done))
      and not (t.has_dependents and t.xmin = pg_current_xact_id()::xid);
end $$;


create or replace function switchboard_private.lock_without_waiting(p_id uuid) returns void
language plpgsql
set lock_timeout = '100ms'  -- NOWAIT can wait in the same way as SKIP LOCKED
as $$
begin
    perform from todos t where t.id = p_id for no key update nowait;
end $$;


create or replace function switchboard_private.todos_of_same_person(p_endpoint endpoints, p_ids uuid[])
returns table (id uuid, is_done boolean)
language sql stable
as $$
    select t.id, t.status = 'done' from todos t
    where t.id = any (p_ids) and (select e.human_id from endpoints e where e.id = t.endpoint_id) = p_endpoint.human_id
$$;


-- Dependents that have ended are locked too, because somebody may be retrying them.
create or replace function switchboard_private.unblock_dependents(p_done uuid[]) returns void
language plpgsql
as $$
declare
    v_ids uuid[] := array(select d.todo_id from dependencies d where d.after_id = any (p_done));
begin
    perform from todos t where t.id = any (v_ids) order by t.id for no key update;
    update dependencies d set is_met = true where d.after_id = any (p_done);
    perform make_ready((select e from endpoints e where e.id = t.endpoint_id), array_agg(t.id), 'unblocked')
    from todos t where t.id = any (v_ids) and t.blocked_on = 'todos' group by t.endpoint_id;
end $$;


-- claim_next for a call that may hold the locks of unblock_dependents. After ten lock timeouts it returns no row, as
-- claim_next does for a locked budget. An error would roll back the completion.
create or replace function switchboard_private.claim_after_completing(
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
declare
    v_after uuid[] := array(select d.after_id from dependencies d where d.todo_id = p_id order by 1 limit 51);
begin
    if v_after = '{}' then
        return '{}';
    end if;
    return jsonb_strip_nulls(jsonb_build_object(
        'after', v_after[:50], 'after_truncated', nullif(cardinality(v_after) > 50, false),
        'blocked_by', (select jsonb_agg(b)
                       from (select id, status from blocking_todos(p_id) order by is_stuck desc, id limit 20) b)));
end $$;


-- What a todo still waits for. is_stuck: that todo will not be done unless a person acts.
-- The status "deleted" is left over from 1.0, which could prune such a todo.
create or replace function switchboard_private.blocking_todos(p_id uuid)
returns table (id uuid, title text, status text, is_stuck boolean)
language sql stable
as $$
    select d.after_id, t.title, coalesce(t.status::text, 'deleted'), t.id is null or t.finished_at is not null
    from dependencies d left join lateral (select * from todos where id = d.after_id limit 1) t on true
    where d.todo_id = p_id and not d.is_met
$$;
