-- The endpoint "idle" gets one todo in every status, named after it, and a budget. Nobody works on it.
set search_path = switchboard;
select create_human('me');
select vend_endpoint('me', 'idle', '{work}');
select set_admission_policy('idle', 'work', '{"max_claims_per_window": 100, "window": {"period": "day"}}');

select claim('idle', t.id, 'worker', 3600)
from unnest('{claimed,done,dead_letter,retrying,blocked}'::text[]) status, create_todo('idle', 'work', status) t;
select complete('idle', id, 'worker', '{"summary": "Größe ✓"}') from todos where title = 'done';
select fail('idle', id, 'worker', p_retry => title = 'retrying') from todos where title in ('dead_letter', 'retrying');
select ask('idle', id, 'worker', 'Continue?') from todos where title = 'blocked';
select create_todo('idle', 'work', 'dependent', p_after => array[id]) from todos where title = 'claimed';
select create_todo('idle', 'work', 'scheduled', p_available_at => now() + '1 day');
select create_todo('idle', 'work', 'pending', to_jsonb(repeat('large', 10000)), p_idempotency_key => 'key');

-- Otherwise the retry would become due during a slow test.
update switchboard_private.todos set due_at = now() + '1 day' where title = 'retrying';
