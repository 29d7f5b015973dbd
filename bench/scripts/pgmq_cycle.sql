select msg_id, message from pgmq.read('bench', 300, 1) \gset
select pgmq.archive('bench', :msg_id::bigint);
