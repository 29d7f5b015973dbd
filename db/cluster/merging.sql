-- Calls that go to all shards. Background work skips a shard that cannot be reached, so that the others continue.
-- Lists and metrics fail instead, because they would be incomplete.

-- As they were in 1.0.
drop function if exists
    switchboard_private.merge_answers, switchboard_private.merge_problems, switchboard_private.sort_field;

-- Merges the shards' responses to an operation: lists are combined and sorted, and numbers are added up.
create or replace function switchboard_private.merge_responses(p_arguments jsonb, p_responses jsonb[]) returns jsonb
language plpgsql
as $$
declare
    v_limit  integer := case jsonb_typeof(p_arguments->'limit')
                            when 'number' then least((p_arguments->'limit')::numeric, 200) else 50 end;
    v_merged jsonb   := '{}';
    v_by_id  boolean;
    v_items  jsonb[];
    v_length integer;  -- of the shortest page that has a next one; the order is not known beyond it
    v_name   text;
begin
    if p_responses[1] ? 'problems' then
        return merge_problems(p_responses, v_limit);
    end if;
    for v_name in select distinct jsonb_object_keys(response - 'next_before') from unnest(p_responses) response loop
        if v_name = 'truncated' then
            v_merged[v_name] := 'true';
        elsif jsonb_typeof(p_responses[1]->v_name) = 'number' then
            v_merged[v_name] := (select to_jsonb(sum((response->v_name)::numeric)) from unnest(p_responses) response);
        elsif v_name = 'jobs' then
            v_merged[v_name] := to_jsonb(array(select j from switchboard.jobs j order by j.name));
        else
            v_by_id := v_name in ('todos', 'events', 'audit', 'refused_deliveries');
            v_items := array(
                select item from unnest(p_responses) response, jsonb_array_elements(response->v_name) item
                order by case when not v_by_id or p_arguments->>'sort' = 'oldest'
                              then page_key(v_name, item) end collate "C",
                         (item->>'id')::uuid desc, item->>'waiting_since', item->'count' desc);
            select min(jsonb_array_length(response->v_name)) into v_length from unnest(p_responses) response
            where response ? 'next_before';
            v_limit  := case when v_by_id or v_name in ('claims', 'questions') then v_limit end;
            v_merged := v_merged || case when p_responses[1] ? 'jobs' then first_items(v_name, v_items)
                else first_page(v_name, v_items, least(v_length, v_limit), v_length is not null) end;
        end if;
    end loop;
    return v_merged;
end $$;


-- Each shard reports its own late maintenance. Only the oldest of these reports is kept.
create or replace function switchboard_private.merge_problems(p_responses jsonb[], p_limit integer) returns jsonb
language sql
as $$
    with problems as (select jsonb_array_elements(response->'problems') as problem from unnest(p_responses) response),
         repeated as (select problem from problems where problem->>'kind' = 'maintenance_late'
                      order by problem->'since' offset 1)
    select jsonb_build_object(
        'total', sum((response->'total')::integer) - (select count(*) from repeated),
        'problems', rank_problems(array(table problems except all table repeated), p_limit))
    from unnest(p_responses) response
$$;


create or replace function switchboard_private.reachable_shards() returns setof text
language plpgsql
as $$
declare
    v_shard text;
begin
    foreach v_shard in array shard_names() loop
        begin
            perform ping(v_shard);
            return next v_shard;
        exception when query_canceled then
            raise;  -- the class operator_intervention includes it
        when internal_error or operator_intervention then
            raise log '%', sqlerrm;
        end;
    end loop;
end $$;


create or replace function switchboard_private.proxy_take_hook_calls(
    p_limit integer, p_limit_per_hook integer, p_sending uuid[])
returns table (endpoint_id uuid, hook_id uuid, id uuid, try integer, url text, encrypted_secrets bytea[], body jsonb)
language plpgsql
as $$
declare
    v_left  integer := least(coalesce(p_limit, 10), 100);
    v_taken integer;
    v_shard text;
begin
    for v_shard in select * from reachable_shards() order by random() loop
        return query select * from switchboard_remote.take_hook_calls(v_shard, v_left, p_limit_per_hook, p_sending);
        get diagnostics v_taken = row_count;
        v_left := v_left - v_taken;
    end loop;
end $$;


create or replace function switchboard_private.proxy_due_jobs() returns setof text
language sql
as $$ select distinct job from reachable_shards() shard, switchboard_remote.due_jobs(shard) job order by job $$;


create or replace function switchboard_private.proxy_list_fingerprints() returns setof bytea
language sql
as $$ select switchboard_remote.list_fingerprints(shard) from reachable_shards() shard $$;


create or replace function switchboard_private.proxy_list_secrets()
returns table (kind text, endpoint text, id uuid, encrypted_secret bytea)
language sql
as $$ select s.* from unnest(shard_names()) shard, switchboard_remote.list_secrets(shard) s $$;


-- During a move, a person's totals are on two shards. They are left out then, because a counter must never fall.
create or replace function switchboard_private.proxy_metrics(p_collector text)
returns table (name text, labels jsonb, value double precision)
language sql
as $$
    select m.name, m.labels, case when m.name ~ '_(seconds|late)$' then max(m.value) else sum(m.value) end
    from unnest(shard_names()) shard, switchboard_remote.metrics(shard, p_collector) m
    where p_collector <> 'totals' or not exists (select from moves where copy_on is not null)
    group by 1, 2 order by 1, 2
$$;


create or replace function switchboard_private.proxy_diagnose()
returns table (name text, severity text, problem text, advice text, subjects text[])
language sql
as $$
    with reachable (shard) as (select reachable_shards())
    select d.name, d.severity, d.problem, d.advice, array_remove(array_agg(distinct subject), null)
    from reachable, switchboard_remote.diagnose(shard) d left join unnest(d.subjects) subject on true
    group by 1, 2, 3, 4
    union all values
        ('shards', 'error', 'The proxy cannot reach these shards', 'Look for the reason in the log of the proxy.',
         array(select s.name from shards s except table reachable order by 1)),
        ('moves', 'warning', 'The moves of these people are not finished',
         'If `switchboard cluster move` was interrupted, run it again.',
         array(select human_id::text from moves where copy_on is not null order by 1))
$$;


create or replace function switchboard_private.sees_all() returns boolean
language sql stable
return pg_has_role(session_user, 'switchboard_app', 'member')
    or pg_has_role(session_user, 'switchboard_readonly', 'member');


-- Unlike the other views, this one works as long as any shard is up, because /readyz reads it.
create or replace function switchboard_private.merged_jobs()
returns table (name text, last_run_at timestamptz, late boolean)
language plpgsql security definer
set search_path = switchboard_private, pg_temp set client_min_messages = warning
as $$
begin
    return query
    select j.name, min(j.last_run_at), bool_or(j.late) from reachable_shards() shard, jobs_on(shard) j group by j.name;
    if not found then
        perform raise_unreachable();
    end if;
end $$;

create or replace view switchboard.jobs as select * from merged_jobs();

create or replace view switchboard.shards as select name, address from shards;
comment on view switchboard.shards is 'One row per shard. To get notifications, LISTEN on each of them.';
grant select on switchboard.shards to switchboard_app, switchboard_readonly;

grant usage on schema switchboard to switchboard_app, switchboard_readonly, switchboard_worker, switchboard_cron;
grant usage on schema switchboard_server to switchboard_app, switchboard_cron;
