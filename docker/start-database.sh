#!/bin/sh
# Starts PostgreSQL, passing on any arguments. The first start creates the database and the server's login.
# No login has a password yet, so at first only the socket accepts connections.
set -eu

if [ ! -d "$PGDATA" ]; then
    draft="$PGDATA.new"  # renamed when complete, so that an interrupted first start begins again
    rm -rf "$draft"
    initdb "$draft" --auth-local=peer --auth-host=scram-sha-256 --data-checksums --no-instructions
    echo "create database switchboard" | postgres --single -D "$draft" postgres >/dev/null
    echo "host all all all scram-sha-256" >>"$draft/pg_hba.conf"
    cat >>"$draft/postgresql.conf" <<END
listen_addresses = '*'
timezone = UTC
log_parameter_max_length = 0
shared_preload_libraries = pg_cron
max_worker_processes = 24
cron.database_name = switchboard
cron.use_background_workers = on
cron.log_statement = off
END
    pg_ctl start --pgdata="$draft" --options="-c listen_addresses="
    psql --set=ON_ERROR_STOP=on <<END
create extension pg_cron;
create role switchboard_server login;  -- the migration grants its privileges
END
    pg_ctl stop --pgdata="$draft"
    mv "$draft" "$PGDATA"
fi

exec postgres "$@"
