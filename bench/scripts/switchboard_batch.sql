-- pgbench can keep only one row, so the batch is aggregated.
select array_agg(id) as ids, array_agg(lease_token) as lease_tokens, array_agg(payload) as payloads
from switchboard.claim_next('bench', 'worker', :queues, 300, 100) \gset
select id, outcome from switchboard.complete_batch('bench', 'worker', :ids, :lease_tokens, null);
