-- Creates the roles and schemas. `switchboard migrate` runs this first; it is safe to run again.
-- The first run needs a superuser, or CREATEROLE together with CREATE on the database.
-- The roles cannot log in: create logins and make them members. functions/grants.sql says what each role may do.
-- If the server's login is itself named switchboard_server, it stays a login and gets the privileges of that role.
do $$
declare
    -- Since PostgreSQL 16, being a member of a role does not always allow SET ROLE.
    v_privilege text := case when current_setting('server_version_num')::int >= 160000 then 'set' else 'member' end;
    v_name      text;
begin
    if current_setting('server_encoding') <> 'UTF8' then
        raise exception 'Switchboard needs a database with the encoding UTF8';
    end if;

    foreach v_name in array array['owner', 'admin', 'server', 'app', 'worker', 'readonly', 'cron'] loop
        if to_regrole('switchboard_' || v_name) is null then
            execute format('create role %I nologin', 'switchboard_' || v_name);
        end if;
    end loop;
    foreach v_name in array array['switchboard_admin', 'switchboard_server'] loop
        if not pg_has_role(v_name, 'switchboard_app', 'member') then
            execute format('grant switchboard_app to %I', v_name);
        end if;
    end loop;
    foreach v_name in array array['switchboard_owner', 'switchboard_admin'] loop
        if not pg_has_role(v_name, v_privilege) then
            execute format('grant %I to current_user', v_name);
        end if;
    end loop;

    foreach v_name in array
        array['switchboard', 'switchboard_server', 'switchboard_private', 'switchboard_migrations']
    loop
        if to_regnamespace(v_name) is null then
            execute format('create schema %I authorization switchboard_owner', v_name);
        end if;
    end loop;
end $$;
