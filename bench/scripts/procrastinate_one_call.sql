-- Procrastinate has no function for both steps, so one statement calls two.
\set worker :client_id + 1
\if not :started
    select id, args from procrastinate_fetch_job_v2('{bench}', :worker) \gset
    \set started true
\endif
select procrastinate_finish_job_v1(:id, 'succeeded', false), id, args
from procrastinate_fetch_job_v2('{bench}', :worker) \gset
