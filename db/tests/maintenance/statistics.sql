-- Statistics lose nothing and count nothing twice, whenever they are aggregated.
call set_up();

create procedure tests.work(p_endpoint text, p_aggregate_often boolean) language plpgsql as $body$
declare
    v_step text;
begin
    foreach v_step in array array[
        $$ set_admission_policy($1, 'inbox', '{"max_claims_per_window": 8, "window": {"period": "day"}}') $$,
        $$ create_todo($1, 'inbox', t, '{}', t) from unnest('{a,a,b,c,d}'::text[]) t $$,
        $$ create_todos($1, '[{"queue": "inbox", "title": "e"}, {"queue": "inbox", "title": "f"},
                              {"queue": "inbox", "title": "a", "idempotency_key": "a"}]') $$,
        $$ advance_clock('10 seconds') $$,
        $$ claim_next($1, 'w', null, 100, 6) $$,                        -- 6 have waited for 10 seconds
        $$ advance_clock('1 minute') $$,
        $$ complete($1, id_of('a'), 'w') $$,                            -- 4 complete or fail after 60 seconds
        $$ complete_batch($1, 'w', array[id_of('a'), id_of('b'), id_of('c')]) $$,
        $$ fail($1, id_of('d'), 'w'), release($1, id_of('e'), 'w') $$,
        $$ advance_clock('1 minute'), reap_expired() $$,                -- f ends after 120 seconds
        $$ claim($1, id_of('e'), 'w', 86400) $$,                        -- it has waited for 60 seconds
        $$ complete($1, id, 'w', null, lease_token) from claim($1, id_of('f'), 'w'), generate_series(1, 2) $$,
        $$ claim_next($1, 'w') $$]                                      -- refused
    loop
        execute 'select ' || v_step using p_endpoint;
        perform aggregate_statistics() where p_aggregate_often;
    end loop;
    perform aggregate_statistics();
end $body$;

call work('agent', false);
select set_clock('2030-01-07 13:00Z');
call work('other', true);

select expect('each minute of ' || slug, format($$
    select to_char(minute, 'MI'), created, claimed, completed, failed, expired, refused, round(seconds_waited),
           round(seconds_worked) from statistics
    where endpoint = %L and created + claimed + completed > 0 order by minute $$, slug),
    '00, 6, 6, 0, 0, 0, 0, 60, 0; 01, 0, 0, 3, 1, 0, 0, 0, 240; 02, 0, 2, 1, 0, 1, 1, 60, 120')
from unnest('{agent,other}'::text[]) slug;

select advance_clock('36 days'), prune(), aggregate_statistics();
select is_empty($$ select from statistics where minute < '2030-02-01' $$, 'minutes are deleted after 35 days');
select is((select jsonb_object_agg(counter, total) from totals where endpoint = slug),
    '{"created": 6, "claimed": 8, "charged": 8, "completed": 4, "failed": 1, "released": 1, "expired": 1,
      "refused:window_exhausted": 1, "attempt:1": 7, "attempt:2": 1}', 'the totals of ' || slug || ' stay')
from unnest('{agent,other}'::text[]) slug;
