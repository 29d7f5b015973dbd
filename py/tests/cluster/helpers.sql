-- Loaded on a proxy after db/tests/helpers.sql. Replaces the helpers that use a shard's private schema.

create function tests.run_on(p_shard text, p_query text) returns text
language plproxy security definer
as $$
    connect tests.separate_connection_to(p_shard);
    select tests.outcome_of(p_query);
$$;

create function tests.separate_connection_to(p_shard text) returns text
language sql
as $$ select address || ' user=postgres' from switchboard.shards where name = p_shard $$;

create function tests.run_on_all(p_query text) returns setof text
language sql security definer
as $$ select tests.run_on(name, p_query) from switchboard.shards $$;

-- For tests.clock and tests.advance_clock.
create function switchboard_private.now() returns timestamptz
language sql
as $$ select tests.run_on('s2', 'select tests.clock()')::timestamptz $$;

create or replace function tests.set_clock(p_time timestamptz) returns void
language plpgsql set datestyle = 'ISO'
as $$ begin perform tests.run_on_all(format('select tests.set_clock(%L)', p_time)); end $$;

create or replace function tests.speed_up_clock() returns void
language plpgsql
as $$ begin perform tests.run_on_all('select tests.speed_up_clock()'); end $$;

create or replace function tests.advance_hints() returns void
language plpgsql
as $$ begin perform tests.run_on_all('select tests.advance_hints()'); end $$;

create or replace function tests.id_of(p_title text) returns uuid
language sql stable
as $$ select max(nullif(id, 'null'))::uuid from tests.run_on_all(format('select tests.id_of(%L)', p_title)) id $$;

-- Ada is placed on s2 and Bob on s3. The first shard stays empty, because calls without a route go there.
create or replace function switchboard_private.shard_with_fewest_people() returns text
language sql
as $$
    select name from switchboard.shards where name <> 's1'
    order by tests.run_on(name, 'select count(*) from switchboard_private.humans')::integer, name limit 1
$$;

-- Some tests read or change Ada's private tables.
create domain switchboard_private.todo_status as text;
create domain switchboard_private.todo_priority as text;
import foreign schema switchboard_private
limit to (attempts, doorbell_rings, endpoints, outbox, queues, refused_deliveries, schedules, tasks, todos)
from server s2 into switchboard_private;
