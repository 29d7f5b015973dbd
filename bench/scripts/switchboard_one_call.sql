\if not :started
    select id, lease_token, payload from switchboard.claim_next('bench', 'worker', '{bench}', 300) \gset
    \set started true
\endif
select id, lease_token, payload
from switchboard.complete_and_claim_next('bench', :id, 'worker', null, :lease_token, '{bench}', 300) \gset
