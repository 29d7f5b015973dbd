-- pgmq has no function for both steps, so one statement calls two.
\if not :started
    select msg_id, message from pgmq.read('bench', 300, 1) \gset
    \set started true
\endif
select pgmq.archive('bench', :msg_id::bigint), msg_id, message from pgmq.read('bench', 300, 1) \gset
