"""Install or upgrade the database: roles and schemas, tables and functions, then the pg_cron jobs."""

import glob
import hashlib
import json
import logging
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import urlencode

import psycopg
from click import ClickException
from psycopg import errors
from psycopg.conninfo import conninfo_to_dict
from yoyo import get_backend, read_migrations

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
        raise ClickException("Cannot migrate through a connection pooler. Connect directly to PostgreSQL.")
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
    """Apply and record new migrations, and replay the functions, all in one transaction.

    yoyo's documented apply_migrations cannot do this. It commits each migration on a connection of its own, records it
    afterwards, and runs post-apply.py only if there was a new migration. The methods used instead are not documented,
    so pyproject.toml pins yoyo's version.
    """
    migrations = read_migrations(glob.escape(str(DB / "migrations")))
    with connect_as_owner(database_url) as backend:
        backend.break_lock()  # only a killed run can have left it
        if set(backend.get_applied_migration_hashes()) - {migration.hash for migration in migrations}:
            raise ClickException("The database was migrated by a newer version of Switchboard. Use that version.")
        with backend.transaction():
            if installed_checksum(backend.connection) not in (None, schema_checksum()):
                backend.connection.execute((DB / "pause_calls.sql").read_bytes())
            for migration in backend.to_apply(migrations):
                migration.process_steps(backend, "apply")
                backend.execute("reset search_path")
                backend.mark_one(migration, log=False)
            for hook in migrations.post_apply:
                hook.process_steps(backend, "apply")
            backend.execute(f"comment on schema switchboard_migrations is '{schema_checksum()}'")


def schema_checksum() -> str:
    """Identifies the tables, functions and operations of this version. `doctor` compares it with the installed one."""
    files = sorted([*DB.glob("migrations/*.sql"), *DB.glob("functions/**/*.sql"), *DB.glob("cluster/*.sql")])
    parts = [*(file.read_bytes() for file in files), json.dumps(table_rows()).encode()]
    return hashlib.sha256(b"".join(parts)).hexdigest()


def installed_checksum(connection: psycopg.Connection) -> str | None:
    [(checksum,)] = connection.execute("select obj_description(to_regnamespace('switchboard_migrations'))")
    return str(checksum) if checksum else None


def connect_as_owner(database_url: str) -> Any:
    parameters = with_options(database_url, f"{OWNER_OPTIONS} -c standard_conforming_strings=on")
    return get_backend(f"postgresql+psycopg://?{urlencode(parameters)}")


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
