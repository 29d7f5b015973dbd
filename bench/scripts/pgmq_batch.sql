-- pgbench can keep only one row, so the batch is aggregated.
select array_agg(msg_id) as ids, array_agg(message) as payloads from pgmq.read('bench', 300, 100) \gset
select * from pgmq.archive('bench', :ids::bigint[]);
