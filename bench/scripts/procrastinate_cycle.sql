\set worker :client_id + 1
select id, args from procrastinate_fetch_job_v2(:queues, :worker) \gset
select procrastinate_finish_job_v1(:id, 'succeeded', false);
