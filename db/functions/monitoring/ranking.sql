-- Sorts problems by urgency, and keeps the oldest of each kind: p_limit of them, and at most 100 kB.
-- The proxy of a cluster also loads this file.
create or replace function switchboard_private.rank_problems(p_problems jsonb[], p_limit integer) returns jsonb[]
language plpgsql immutable
as $$
declare
    v_ranking constant text[] := '{question, maintenance_late, stalled, queue_removed, unknown_assignee,
        admission_unavailable, schedule_failing, loop, long_claim, dead_letters, blocked, schedule_skipping,
        hook_failing, deliveries_refused, zero_budget, window_exhausted, backlog, quarantine, paused}';
begin
    return array(
        select jsonb_strip_nulls(problem)
        from (select problem, row_number() over kind, sum(octet_length(problem::text)) over kind
              from unnest(p_problems) problem
              window kind as (partition by problem->'kind' order by problem->'since', problem)
             ) numbered (problem, number, bytes)
        where number <= p_limit and bytes <= 100000 order by array_position(v_ranking, problem->>'kind'), number);
end $$;
