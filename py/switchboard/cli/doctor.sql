-- The checks of PostgreSQL itself, in the form of switchboard.diagnose(). They are not part of that function because
-- they must work before the first migration, and because its owner cannot see the sessions of other logins.
values
    ('version', 'error', 'PostgreSQL is too old', 'Upgrade to PostgreSQL 15 or later.',
     array(select current_setting('server_version') where current_setting('server_version_num')::integer < 150000)),

    ('writable', 'error', 'The database is read-only',
     'Connect to the primary server, and turn default_transaction_read_only off.',
     array(select current_database()::text where current_setting('transaction_read_only')::boolean)),

    ('rights', 'error', 'The login is not a member of switchboard_server',
     format('For a server, run: GRANT switchboard_server TO %I; for commands, grant switchboard_admin.', current_user),
     array(select current_user::text where not pg_has_role(to_regrole('switchboard_server'), 'usage')
                                       and not pg_has_role(to_regrole('switchboard_admin'), 'usage'))),

    ('durability', 'warning', 'These settings are off', 'Turn them on. Otherwise a crash can lose accepted todos.',
     array(select name from pg_settings
           where name in ('fsync', 'full_page_writes', 'synchronous_commit') and setting = 'off')),

    ('autovacuum', 'warning', 'Autovacuum is turned off', 'Turn it on. Otherwise tables grow and claims slow down.',
     array(select 'setting ' || name from pg_settings where name in ('autovacuum', 'track_counts') and setting = 'off'
           union all
           select 'table ' || relname from pg_class, pg_options_to_table(reloptions)
           where relnamespace = to_regnamespace('switchboard_private')
             and case when option_name = 'autovacuum_enabled' then not option_value::boolean end)),

    ('transactions', 'warning', 'Old transactions keep vacuum from removing rows',
     'End them, for example with pg_terminate_backend.',
     array(select 'process ' || pid from pg_stat_activity
           where datname = current_database() and pid <> pg_backend_pid() and usename is not null
             and coalesce(backend_xmin, backend_xid) is not null
             -- Without pg_read_all_stats, xact_start is null for other logins.
             and (xact_start < now() - interval '10 minutes' or age(coalesce(backend_xmin, backend_xid)) > 1000000)
           union all
           select 'prepared transaction ' || transaction from pg_prepared_xacts
           where database = current_database() and prepared < now() - interval '10 minutes'
           union all
           select 'replication slot ' || slot_name from pg_replication_slots where age(xmin) > 1000000))
