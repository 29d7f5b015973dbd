-- For test_model.py.

-- Unlike set_clock, moving this clock does not cancel the session's plans.
create or replace function switchboard_private.now() returns timestamptz
language sql volatile
as $$ select current_setting('tests.now')::timestamptz $$;

-- The first title of a todo. A merge gives it another one.
create function tests.name_of(p_title text, p_merged jsonb) returns text
language sql
return coalesce(p_merged->0->>'title', p_title);

-- The name of the todo that a claim would get at that time.
create function tests.try_claim(p_endpoint text, p_owner text, p_queue text, p_time timestamptz) returns text
language plpgsql
as $$
declare
    v_title text;
begin
    perform set_config('tests.now', p_time::text, true);
    select tests.name_of(title, merged) into v_title
    from switchboard.claim_next(p_endpoint, p_owner, array_remove(array[p_queue], null));
    raise sqlstate 'UNDO0';
exception when sqlstate 'UNDO0' then
    return v_title;
end $$;

-- Much faster than a new database, whose session would have to compile and plan everything again.
create procedure tests.delete_all_people()
language plpgsql
set session_replication_role = replica  -- skips the foreign keys
as $$
declare
    v_table regclass;
begin
    for v_table in
        select distinct c.oid from pg_class c join pg_attribute a on a.attrelid = c.oid
        where c.relnamespace = 'switchboard_private'::regnamespace and c.relkind = 'r'
          and (a.attname in ('endpoint_id', 'human_id') or c.relname = 'humans')
    loop
        execute format('delete from %s', v_table);
    end loop;
end $$;
