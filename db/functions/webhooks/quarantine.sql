-- While a webhook is in quarantine (update_webhook), its todos go to the reserved queue "quarantine". That queue is
-- never granted, so agents cannot see or claim them. An operator releases or cancels each one.

create or replace function switchboard_private.op_release_quarantined(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := p_request.endpoint;
    v_todo     todos     := lock_todo(v_endpoint.id, null, p_request.id);
begin
    if v_todo.queue <> 'quarantine' or v_todo.status <> 'pending' then
        perform raise_error('conflict', 'the todo is not pending in quarantine; if it was canceled, replay its event');
    end if;
    perform move_todo(v_endpoint, v_todo, e.queue, 'created'), write_audit(p_request, p_request.id::text)
    from events e where e.endpoint_id = v_endpoint.id and e.id = v_todo.event_id;
    return todo_response(read_todo(v_endpoint.id, null, p_request.id));
end $$;
