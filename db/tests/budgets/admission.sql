-- How budgets limit claims (SPEC-0030).
call set_up();
prepare take as select title from claim_next('agent', 'w', null, 60, $1);
prepare budget as select status, in_flight, used, remaining from admission_status('agent', 'inbox');

-- Claims per window
select add_todos('a b c d e f g h i');
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 6, "window": {"period": "day"}}');
select expect_json('a claim shows what is left', api('agent', 'claim_next'), '{"admission": {"in_flight": 1,
    "max_claims_per_window": 6, "used": 1, "remaining": 5, "window_resets_at": "2030-01-08T00:00:00+00:00"}}');
select release('agent', id_of('a'), 'agent'), claim('agent', id_of('a'), 'w'), fail('agent', id_of('a'), 'w');
select expect('release and fail refund nothing', 'execute budget', 'open, 0, 2, 4');
select advance_clock('1 minute'), outcome_of('execute take(1)'), advance_clock('2 minutes');
execute take(1);
select expect('claims after a backoff and after an expiry are charged', 'execute budget', 'open, 1, 4, 2');
select expect('a conflict is not charged', $$ select claim('agent', id_of('a'), 'w') $$, 'conflict');
select expect('a batch is cut to what is left', 'execute take(9)', 'b; c');
select complete('agent', id, 'w') from todos where state = 'claimed';
select expect('complete refunds nothing', 'execute budget', 'window_exhausted, 0, 6, 0');

select is(api('agent', 'claim_next'), '{"empty": true, "deferred": [{"queue": "inbox", "reason": "window_exhausted",
    "pending": 6, "next_eligible_at": "2030-01-08T00:00:00+00:00", "exact": true}]}', 'claim_next says why and when');
select is(api('agent', 'claim_next', '{"queues": ["reviews"]}'), '{"empty": true}', 'but not about other queues');
select expect_json(caller || ' cannot claim by id', api(caller, 'claim', p_id => id_of('d')),
    '{"error": {"code": "deferred", "reason": "window_exhausted", "next_eligible_at": "2030-01-08T00:00:00+00:00"}}')
from unnest('{agent,ada}'::text[]) caller;
select expect('admit_claim is refused', $$ select admit_claim('agent', 'inbox') $$, 'deferred');
select is_empty($$ select complete_and_claim_next('agent', null, 'w', p_queues => '{inbox}') $$, 'so is this claim');
select expect_json('a deferred todo stays pending and says why', api('agent', 'get_todo', p_id => id_of('d')),
    '{"todo": {"state": "pending", "attempt": 0, "admission": {"reason": "window_exhausted"}}}');
select add_todos('review', 'reviews'), add_todos('foreign', 'inbox', 'other');
select expect('a deferred queue does not hide the next one', 'execute take(9)', 'review');
select expect('claims from other queues do not count', 'execute budget', 'window_exhausted, 0, 6, 0');
select complete('agent', id_of('review'), 'w');
select isnt_empty($$ select claim_next('other', 'w') $$, 'a queue of the same name on another endpoint is not limited');

select set_clock('2030-01-07 23:59:59.999999Z');
select expect('the window lasts until its end', 'execute take(1)', '');
select set_clock('2030-01-08 00:00Z');
select expect('the next window starts without maintenance', 'execute take(1)', 'd');
select is((admit_claim('agent', 'inbox')).used, 2, 'admit_claim charges one claim');
select set_admission_policy('agent', 'inbox', '{"max_claims_per_window": 1, "window": {"period": "day"}}');
select expect('a limit can be lowered below its use', 'execute budget', 'window_exhausted, 1, 2, 0');
select expect_json('past windows are kept',
    api('ada', 'get_admission_policy', '{"endpoint": "agent", "queue": "inbox"}'),
    '{"windows": [{"used": 2}, {"window_start": "2030-01-07T00:00:00+00:00", "used": 6}]}');

-- Claims in flight
select set_admission_policy('agent', 'inbox', '{"max_in_flight": 2}');
select expect('earlier claims count as in flight', 'execute take(9)', 'e');
select expect('the time is an estimate', $$ select status, next_eligible_at - clock(), exact
    from admission_status('agent') $$, 'in_flight_full, 00:01:00, false');
select expect('completing makes room',
    $$ select title from complete_and_claim_next('agent', id_of('d'), 'w', p_lease_ttl_seconds => 60) $$, 'f');
select advance_clock('61 seconds');
select expect('expired leases make room, but no extra room',
    $$ select count(*) from claim_next('agent', 'w', null, 60, 9) $$, '2');
select advance_clock('61 seconds');
select is((claim('agent', id_of('i'), 'w')).state, 'claimed', 'an expired lease makes room for a claim by id');
select set_admission_policy('agent', 'inbox', '{"max_in_flight": 0}');
select expect('a limit of 0 admits nothing', 'execute take(9)', '');

select set_admission_policy('agent', 'inbox',
    '{"max_in_flight": 2, "max_claims_per_window": 99, "window": {"period": "day"}}');
select expect('the lower of two limits counts', $$ select count(*) from claim_next('agent', 'w', null, 60, 9) $$, '1');
select complete('agent', id_of('i'), 'w');
-- As if an update of the system had removed the zone.
update switchboard_private.queues set budget_window = budget_window || '{"tz": "Europe/Atlantis"}';
select expect_json('an unknown time zone admits nothing', api('agent', 'claim_next'),
    '{"empty": true, "deferred": [{"reason": "admission_unavailable"}]}');
select clear_admission_policy('agent', 'inbox');
select expect('without the budget, the rest is claimed',
    $$ select count(*) from claim_next('agent', 'w', null, 60, 9) $$, '3');
