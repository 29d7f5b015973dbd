-- Debounce: a new todo is merged into a similar one that has never been claimed.

-- Returns the id of the todo that p_todo was merged into, or null if it has to become a new todo. Its key must be
-- locked. A locked todo is left alone, because a worker may be claiming it.
create or replace function switchboard_private.merge_todo(p_endpoint endpoints, p_todo todos) returns uuid
language plpgsql
as $$
declare
    v_period interval := coalesce(p_todo.due_at - p_todo.created_at, '0');
    v_old    todos;
    v_merged jsonb;
    v_start  timestamptz;
begin
    select * into v_old from todos t
    where t.id = (select o.id from todos_with_key(p_endpoint.id, p_todo.concurrency_key) o
                  where o.claims = 0 and o.debounced_by = p_todo.debounced_by
                    and (o.trust_mode, o.queue, o.assignee, o.instructions) is not distinct from
                        (p_todo.trust_mode, p_todo.queue, p_todo.assignee, p_todo.instructions)
                  order by o.created_at desc limit 1)
      and t.claims = 0
    for no key update skip locked;

    v_merged := coalesce(v_old.merged, '[]') || jsonb_build_array(without_nulls(jsonb_build_object(
        'title', v_old.title, 'payload', v_old.payload, 'kind', v_old.kind, 'source', v_old.source,
        'event_id', v_old.event_id)));
    if not found or jsonb_array_length(v_merged) > 100
       or octet_length(v_merged::text) + octet_length(p_todo.title) + octet_length(p_todo.payload::text) > 262144 then
        return null;
    end if;

    update todos t
    set title = p_todo.title, payload = p_todo.payload, kind = p_todo.kind, source = p_todo.source,
        event_id = p_todo.event_id, merged = v_merged
    where t.id = v_old.id;
    if p_todo.idempotency_key is not null then
        insert into merged_idempotency_keys (endpoint_id, idempotency_key, todo_id)
        values (p_endpoint.id, p_todo.idempotency_key, v_old.id)
        on conflict (endpoint_id, idempotency_key) do update set todo_id = v_old.id;  -- that todo has ended
    end if;
    if p_todo.priority < v_old.priority then  -- high sorts first
        perform change_priority(p_endpoint, v_old.id, p_todo.priority);
    end if;

    v_start := least(p_todo.created_at + v_period, v_old.created_at + 10 * v_period);
    if v_start > p_todo.created_at or v_old.due_at > p_todo.created_at then
        update todos t set due_at = v_start where t.id = v_old.id;
        perform make_ready(p_endpoint, array[v_old.id], 'created');
    end if;
    return v_old.id;
end $$;
