select id, lease_token, payload from switchboard.claim_next('bench', 'worker', :queues, 300) \gset
select id from switchboard.complete('bench', :id, 'worker', null, :lease_token);
