-- Changes the data of every person all the time. A new todo replaces each completed one, so the backlog stays.
\set n random(0, 19)
select id, lease_token from switchboard.claim_next('agent-' || :n, 'worker', '{issues,reviews}', 300) \gset
select switchboard.create_todo('agent-' || :n, queue, title, payload)
from switchboard.complete('agent-' || :n, :id, 'worker', null, :lease_token);
