-- One action on many todos. It runs the ordinary operation on each todo, so the checks and auditing are the same.
-- A call stops after two seconds, because the todos that it has changed stay locked until it ends.

create or replace function switchboard_private.op_change_todos(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_statuses todo_status[] := array(  -- those that pass the filters and allow the action
        select s from unnest(requested_statuses(p_request)) s where case p_request.arguments->>'action'
            when 'retry'   then s in ('retrying', 'dead_letter', 'canceled')
            when 'release' then s = 'claimed'
            when 'cancel'  then s not in ('done', 'canceled')
            when 'move'    then s not in ('claimed', 'done') end);
    v_ids      uuid[]        := selected_todos(p_request, v_statuses);
    v_replaced jsonb         := case when p_request.arguments->>'action' = 'retry'
                                     then replaced_todos(v_ids, v_statuses) end;
    v_deadline timestamptz   := switchboard_private.now() + interval '2 seconds';
    v_tried    integer       := 0;
    v_changed  integer       := 0;
begin
    if checked_choice('action', p_request.arguments->>'action', '{retry,release,cancel,move}') = 'move'
       and not p_request.arguments ? 'to_queue' then
        perform raise_invalid('to_queue', 'is required; choose the queue to move the todos to');
    end if;
    while v_tried < cardinality(v_ids) loop
        v_tried := v_tried + 1;
        continue when v_replaced ? v_ids[v_tried]::text;
        v_changed := v_changed + change_todo(p_request, v_ids[v_tried], v_statuses)::integer;
        exit when switchboard_private.now() >= v_deadline;
    end loop;
    return jsonb_strip_nulls(jsonb_build_object(
        'changed', v_changed, 'skipped', v_tried - v_changed, 'remaining', cardinality(v_ids) - v_tried,
        'next_before', case when v_tried < cardinality(v_ids) then v_ids[v_tried] end));
end $$;


-- Newest first, so that a call that is continued leaves new todos alone. But a retry goes oldest first, so that the
-- todos of one concurrency key keep their order.
create or replace function switchboard_private.selected_todos(p_request request, p_statuses todo_status[])
returns uuid[]
language plpgsql
as $$
declare
    v_ids    uuid[]  := array(select parse_uuid(id) from unnest(text_array(p_request.arguments->'ids')) id);
    v_oldest boolean := p_request.arguments->>'action' = 'retry';
begin
    p_request.arguments := p_request.arguments || jsonb_build_object('sort', case when v_oldest then 'oldest' end);
    if p_request.arguments->'all_matching' = 'true' then
        return find_todos(p_request, p_statuses, 100000);
    elsif cardinality(v_ids) = 0 then
        perform raise_invalid('ids', 'is empty; select at least one todo, or all matching todos');
    end if;
    return array(select id from unnest(v_ids) id
                 where case when v_oldest then id > parse_uuid(p_request.arguments->>'before')
                            else id < page_start(p_request) end is not false
                 order by case when v_oldest then id end, id desc nulls last);
end $$;


-- Of several ended todos with the same idempotency key, the newest is retried. Returns the ids of the others as keys.
create or replace function switchboard_private.replaced_todos(p_ids uuid[], p_statuses todo_status[]) returns jsonb
language sql stable
as $$
    select jsonb_object_agg(id, true) from (
        select t.id, row_number() over (partition by t.endpoint_id, t.idempotency_key order by t.id desc) as rank
        from todos t
        where t.id = any (p_ids) and t.idempotency_key is not null and (t.status = any (p_statuses)) is true) ranked
    where rank > 1
$$;


-- False if the todo is unknown or locked, no longer passes the filters, or does not allow the action.
create or replace function switchboard_private.change_todo(p_request request, p_id uuid, p_statuses todo_status[])
returns boolean
language plpgsql
set lock_timeout = '100ms'  -- see "Deadlocks" in todos/dependencies.sql
as $$
declare
    v_action text    := p_request.arguments->>'action';
    v_single request := p_request;
    v_todo   record;
begin
    select t.endpoint_id, t.queue into v_todo from todos t
    where t.id = p_id and (t.endpoint_id = any (p_request.endpoint_ids) and t.status = any (p_statuses)) is true
      and matches_filter(p_request, 'queue', t.queue)
      and case when t.endpoint_id = any (p_request.endpoint_ids)
               then lock_key(t.endpoint_id, t.concurrency_key) is not false end
    for no key update skip locked;
    if not found or (v_action = 'move' and v_todo.queue = p_request.arguments->>'to_queue') then
        return false;
    elsif v_action = 'move' and v_todo.queue = 'quarantine' and not p_request.arguments ? 'queue' then
        return false;  -- a move would give it to agents, so the filter has to ask for the quarantine
    end if;

    v_single.id        := p_id;
    v_single.endpoint  := (select e from endpoints e where e.id = v_todo.endpoint_id);
    v_single.operation := case v_action when 'move' then 'move_todo' else v_action end;
    v_single.arguments := jsonb_build_object('force', v_action = 'release', 'queue', p_request.arguments->'to_queue',
                                             'reason', p_request.arguments->'reason');
    case v_action
        when 'retry'   then perform op_retry(v_single);
        when 'release' then perform op_release(v_single);
        when 'cancel'  then perform op_cancel(v_single);
        when 'move'    then perform op_move_todo(v_single);
    end case;
    return true;
exception when sqlstate 'SB000' or lock_not_available then  -- SB000: any of our own errors
    return false;
end $$;
