-- The forms with fewer arguments call this one, and are slower.
select * from pgmq.send('bench', :payload::jsonb, null, clock_timestamp());
