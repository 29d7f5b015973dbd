"""Install or upgrade the database: roles and schemas, tables and functions, then the pg_cron jobs."""

import glob
import hashlib
import json
import logging
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import psycopg
from psycopg import errors
from psycopg.conninfo import conninfo_to_dict
from psycopg.types.json import Jsonb
from yoyo import get_backend, read_migrations

from switchboard.errors import ApiError
from switchboard.paths import ROOT
from switchboard.register import table_rows

log = logging.getLogger(__name__)

DB = ROOT / "db"

# While a migration waits for a lock, claims queue up behind it. So it gives up quickly and tries again.
OWNER_OPTIONS = "-c role=switchboard_owner -c search_path=switchboard_migrations -c lock_timeout=200ms"
ATTEMPTS = 60
LOCK_ERRORS = (errors.LockNotAvailable, errors.DeadlockDetected)
# Raised when two sessions create or alter the same role, schema or table at once.
CATALOG_RACES = (
    errors.UniqueViolation,
    errors.DuplicateObject,
    errors.DuplicateSchema,
    errors.DuplicateTable,
    errors.InternalError_,
)

# A table lock ends with its session, unlike yoyo's lock row. Unlike an advisory lock, workers cannot take it.
CREATE_LOCK_TABLE = """
    set local role switchboard_owner;
    create table if not exists switchboard_migrations.migration_lock ();
"""
TAKE_LOCK = """
    set local role switchboard_owner;
    set local idle_in_transaction_session_timeout = 0;
    lock table switchboard_migrations.migration_lock in exclusive mode;
    reset role;
"""


def migrate(database_url: str) -> None:
    """Bring the database up to date. Safe to repeat, to interrupt, and to run from several places at once."""
    if not accepts_session_options(database_url):
        raise ApiError("invalid_argument", "Cannot migrate through a pooler. Connect directly to PostgreSQL.")
    with psycopg.connect(database_url, autocommit=True, client_encoding="UTF8") as connection:
        retry(lambda: connection.execute((DB / "bootstrap.sql").read_bytes()), CATALOG_RACES + LOCK_ERRORS)
        retry(lambda: connection.execute(CREATE_LOCK_TABLE), CATALOG_RACES)
        with connection.transaction():
            connection.execute(TAKE_LOCK)
            retry(lambda: apply_migrations(database_url), LOCK_ERRORS)
            connection.add_notice_handler(lambda notice: log.warning("%s", notice.message_primary))
            connection.execute((DB / "cron.sql").read_bytes())


def accepts_session_options(database_url: str) -> bool:
    """A pooler refuses or ignores options. Without OWNER_OPTIONS, the tables would get the wrong owner."""
    try:
        with psycopg.connect(**with_options(database_url, "-c lock_timeout=123ms")) as connection:
            return connection.execute("show lock_timeout").fetchone() == ("123ms",)
    except psycopg.OperationalError as error:
        if "unsupported startup parameter" in str(error):
            return False
        raise


def with_options(database_url: str, options: str) -> dict[str, Any]:
    parameters = conninfo_to_dict(database_url, client_encoding="UTF8")
    return parameters | {"options": f"{parameters.get('options', '')} {options}"}


def apply_migrations(database_url: str) -> None:
    """Apply and record new migrations, and load the functions and the register, all in one transaction.

    yoyo finds, orders and records the migrations. Its apply_migrations would commit each one separately, so they run
    here. That needs `connection`, `break_lock` and `mark_one`, which yoyo does not document: its version is pinned.
    """
    migrations = read_migrations(glob.escape(str(DB / "migrations")))
    parameters = with_options(database_url, f"{OWNER_OPTIONS} -c standard_conforming_strings=on")
    with get_backend(f"postgresql+psycopg://?{urlencode(parameters)}") as backend:
        backend.break_lock()  # only a killed run can have left it
        pending, connection = backend.to_apply(migrations), backend.connection
        applied = {name for (name,) in connection.execute("select migration_id from _yoyo_migration")}
        if applied - {migration.id for migration in migrations}:
            raise ApiError("conflict", "The database was migrated by a newer version of Switchboard. Use that version.")
        with connection.transaction():
            if installed_checksum(connection) not in (None, schema_checksum()):
                run_file(connection, DB / "pause_calls.sql")
            for migration in pending:
                run_file(connection, Path(migration.path))
                connection.execute("reset search_path")
                backend.mark_one(migration, log=False)
            load_functions(connection)
            load_register(connection)
            connection.execute(f"comment on schema switchboard_migrations is '{schema_checksum()}'")


def load_functions(connection: psycopg.Connection) -> None:
    connection.execute("set local check_function_bodies = off")  # a body may call a function of a later file
    connection.execute("set local search_path = switchboard_private, pg_temp")
    for path in [*sorted(DB.glob("functions/*/*.sql")), DB / "functions/views.sql", DB / "functions/grants.sql"]:
        run_file(connection, path)


def load_register(connection: psycopg.Connection) -> None:
    table, rows = "switchboard_private.operations", Jsonb(table_rows())
    connection.execute(f"delete from {table}")
    connection.execute(f"insert into {table} select * from jsonb_populate_recordset(null::{table}, %s)", [rows])


def run_file(connection: psycopg.Connection, path: Path) -> None:
    try:
        connection.execute(path.read_bytes())
    except psycopg.Error as error:
        error.add_note(f"in db/{path.relative_to(DB)}")
        raise


def schema_checksum() -> str:
    """Identifies the tables, functions and operations of this version. `doctor` compares it with the installed one."""
    files = sorted([*DB.glob("migrations/*.sql"), *DB.glob("functions/**/*.sql"), *DB.glob("cluster/*.sql")])
    parts = [*(file.read_bytes() for file in files), json.dumps(table_rows()).encode()]
    return hashlib.sha256(b"".join(parts)).hexdigest()


def installed_checksum(connection: psycopg.Connection) -> str | None:
    [(checksum,)] = connection.execute("select obj_description(to_regnamespace('switchboard_migrations'))")
    return str(checksum) if checksum else None


def retry(step: Callable[[], object], conflicts: tuple[type[psycopg.Error], ...]) -> None:
    for attempt in range(ATTEMPTS - 1):
        try:
            step()
            return
        except conflicts:
            if attempt == 0:
                log.warning("Another transaction blocks this command. Retrying for up to a minute.")
            time.sleep(0.8)
    step()
