-- depends: 0001.baseline
--
-- Drops the private functions and views of 1.0, so that the following migrations can change the tables.
-- db/functions creates the new ones in the same transaction.
--
-- The public views are emptied instead of dropped. That keeps their privileges, and the views that users built on them.

do $$
declare
    v_command text;
begin
    for v_command in
        select format('create or replace view %s as select %s where false', c.oid::regclass, string_agg(
            format('null::%s %s as %I', format_type(a.atttypid, a.atttypmod),
                   'collate ' || nullif(a.attcollation, 0)::regcollation, a.attname), ', ' order by a.attnum))
        from pg_class c join pg_attribute a on a.attrelid = c.oid
        where c.relnamespace = 'switchboard'::regnamespace and c.relkind = 'v'
          and c.relowner = 'switchboard_owner'::regrole
        group by c.oid
    loop
        execute v_command;
    end loop;

    drop view if exists switchboard_private.all_attempts, switchboard_private.argument_schemas,
        switchboard_private.reader, switchboard_private.visible_endpoints, switchboard_private.visible_events,
        switchboard_private.visible_todos;

    -- In one command, because some use others in their default values.
    for v_command in
        select 'drop function ' || string_agg(p.oid::regprocedure::text, ', ') from pg_proc p
        where p.pronamespace = 'switchboard_private'::regnamespace group by p.pronamespace
    loop
        execute v_command;
    end loop;
end $$;
