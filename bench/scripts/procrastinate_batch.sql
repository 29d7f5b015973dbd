-- Procrastinate fetches and finishes one job at a time, so each statement makes 100 calls.
\set worker :client_id + 1
select array_agg((job).id) as ids, array_agg((job).args) as payloads
from (select procrastinate_fetch_job_v2('{bench}', :worker) as job from generate_series(1, 100)) jobs \gset
select procrastinate_finish_job_v1(id, 'succeeded', false) from unnest(:ids::bigint[]) id;
