-- What holds for every todo after every call. This view lists the violations, and the tests check that it is empty.
-- They are not CHECK constraints, because PostgreSQL would parse each of them again for every claim.

create or replace view switchboard_private.violations as
select i.invariant, t.id
from todos t left join concurrency_keys k on k.endpoint_id = t.endpoint_id and k.key = t.concurrency_key,
lateral (values
    ('queued_at is set while it is pending', (t.queued_at is not null) = (t.status = 'pending')),
    ('blocked_on is set while it is blocked', (t.blocked_on is not null) = (t.status = 'blocked')),
    ('asked_at is set while it waits for an answer', (t.asked_at is null) = (t.blocked_on is distinct from 'answer')),
    ('finished_at is set once it has ended',
     (t.finished_at is not null) = (t.status in ('done', 'canceled', 'dead_letter'))),
    ('due_at is set while it waits for a time; it is optional while it waits for other todos',
     (t.due_at is not null) = (t.status in ('scheduled', 'claimed', 'retrying')) or t.blocked_on = 'todos'),
    ('a claim has an owner, a lease token and a start',
     t.status <> 'claimed' or num_nulls(t.owner, t.lease_token, t.claimed_at) = 0),
    ('a pending, scheduled or blocked todo has no claim',
     t.status not in ('pending', 'scheduled', 'blocked') or num_nonnulls(t.owner, t.lease_token, t.claimed_at) = 0),
    ('attempt is within its limit', t.attempt between 0 and least(t.max_attempts, t.claims)),
    ('a todo that waits has an attempt left',
     t.status = 'claimed' or t.finished_at is not null or t.attempt < t.max_attempts),
    ('each ended attempt is in the history', t.claims - (t.status = 'claimed')::integer
        = (select count(*) from all_attempts a where a.endpoint_id = t.endpoint_id and a.todo_id = t.id)),
    ('its queue exists', exists (select from queues q where q.endpoint_id = t.endpoint_id and q.name = t.queue)),
    ('a live todo is blocked on todos while it has an unmet dependency', t.finished_at is not null
        or (t.blocked_on is distinct from 'todos') = (t.id not in (select todo_id from dependencies where not is_met))),
    ('a dependency on it is met once it is done',
     not exists (select from dependencies d where d.after_id = t.id and d.is_met <> (t.status = 'done'))),
    ('claims read its priority', t.priority = 'normal'
        or exists (select from scan_hints h where h.endpoint_id = t.endpoint_id and h.has_priorities)),
    ('only a claimed or ended todo has cancel_requested',
     not t.cancel_requested or t.status in ('claimed', 'canceled', 'done')),
    ('the key of a live todo has a row', t.concurrency_key is null or t.finished_at is not null or k.key is not null),
    ('a todo that is pending, claimed or retrying has its key', t.concurrency_key is null or t.queue = 'quarantine'
        or t.status not in ('pending', 'claimed', 'retrying') or k.todo_id = t.id),
    ('a todo that is blocked or has ended does not have its key',
     (t.blocked_on is null and t.finished_at is null) or k.todo_id is distinct from t.id),
    ('a todo is blocked on its key only while another has it',
     t.blocked_on is distinct from 'key' or k.todo_id is not null),
    ('has_dependents is set if a todo waits for it',
     t.has_dependents or not exists (select from dependencies d where d.after_id = t.id and not d.is_met))
) i (invariant, holds)
where i.holds is not true;
