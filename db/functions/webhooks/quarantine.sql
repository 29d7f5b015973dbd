-- While a webhook is in quarantine (update_webhook), its todos go to the reserved queue "quarantine". That queue is
-- never granted, so agents cannot see or claim them. An operator releases or discards each one.

create or replace function switchboard_private.op_release_quarantined(p_request request) returns jsonb
language plpgsql
as $$
declare
    v_endpoint endpoints := p_request.endpoint;
    v_row      tid;
    v_queue    text;
begin
    update todos t set queue = (select e.queue from events e where e.endpoint_id = t.endpoint_id and e.id = t.event_id)
    where t.endpoint_id = v_endpoint.id and t.id = p_request.id and t.queue = 'quarantine' and t.finished_at is null
    returning t.ctid, t.queue into v_row, v_queue;
    if not found then
        perform raise_error('conflict', 'the todo is not pending in quarantine; if it was discarded, replay its event');
    end if;
    perform check_active(v_endpoint), check_queue(v_endpoint, v_queue);
    perform make_pending(v_endpoint, array[v_row], p_reason => 'created'), write_audit(p_request, p_request.id::text);
    return todo_answer(read_todo(v_endpoint.id, null, p_request.id));
end $$;
