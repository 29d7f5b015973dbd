"""Gives each test a database of its own. The servers stay up between runs; `make clean` stops them."""

import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psycopg
import pytest

from image import Container, run_container
from servers import ROOT, Server, lock, main_version
from switchboard.migrations import migrate
from tools import find

SETTINGS = {"fsync": "off", "full_page_writes": "off", "max_connections": "150", "shared_buffers": "256MB"}
CRON_SETTINGS = {
    "shared_preload_libraries": "pg_cron",
    "cron.use_background_workers": "on",
    "max_worker_processes": "24",
}


class Run:
    """The databases and logins of one pytest process. Their names contain the process id of its connection."""

    def __init__(self, connection: psycopg.Connection) -> None:
        self.connection = connection

    def new_name(self) -> str:
        return f"test_{self.connection.info.backend_pid}_{secrets.token_hex(4)}"

    @contextmanager
    def database(self, template: str = "template0") -> Iterator[str]:
        name = self.new_name()
        self.connection.execute(f"create database {name} template {template} strategy file_copy")
        try:
            yield name
        finally:
            self.connection.execute(f"drop database if exists {name} with (force)")

    def drop_leftovers(self) -> None:
        """Drop the databases and logins of runs that have ended."""
        query = r"""
            select format(command, name)
            from (select 'drop database if exists %I with (force)', datname from pg_database
                  union all
                  select 'drop role if exists %I', rolname from pg_roles) objects (command, name)
            where substring(name from '^test_(\d+)_') not in (select pid::text from pg_stat_activity)
            order by command"""
        for (command,) in self.connection.execute(query).fetchall():
            with suppress(psycopg.errors.DependentObjectsStillExist):  # Left for a later run.
                self.connection.execute(command)


@pytest.fixture(scope="session")
def postgres(request: pytest.FixtureRequest) -> Iterator[Server | Container]:
    """options.py chooses the server for each test."""
    if request.param == "image":
        with run_container(SETTINGS | {"cron.database_name": "postgres"}) as container:
            yield container
    else:
        server = Server(str(request.param), request.param)
        server.start(SETTINGS | CRON_SETTINGS if server.version == main_version() and find("pg_cron") else SETTINGS)
        yield server


@pytest.fixture(scope="session")
def current_run(postgres: Server) -> Iterator[Run]:
    with psycopg.connect(postgres.url(), autocommit=True) as connection:
        run = Run(connection)
        with lock("roles"):
            run.drop_leftovers()
        yield run


@pytest.fixture(scope="session")
def migrated_template(postgres: Server, current_run: Run) -> Iterator[str]:
    with current_run.database() as name:
        with lock("roles"):  # The migration creates roles, which all databases share.
            migrate(postgres.url(name))
        yield name


@pytest.fixture(scope="session")
def helpers_template(postgres: Server, current_run: Run, migrated_template: str) -> Iterator[str]:
    with current_run.database(migrated_template) as name:
        install_helpers(postgres.url(name))
        with psycopg.connect(postgres.url(name)) as connection:
            # Updates and deletes then fail on a table without a key, as they do for users of change data capture.
            connection.execute("create publication everything for all tables")
        yield name


def install_helpers(url: str) -> None:
    with psycopg.connect(url) as connection:
        connection.execute("set check_function_bodies = off")  # A proxy lacks the tables that some helpers use.
        connection.execute("create schema tap; create schema tests; grant usage on schema tap, tests to public")
        connection.execute("set search_path = tap")
        if pgtap := find("pgTAP"):
            connection.execute(Path(pgtap).read_bytes())
        elif connection.execute("select from pg_available_extensions where name = 'pgtap'").rowcount:
            connection.execute("create extension pgtap")
        connection.execute("set search_path = tests, switchboard, switchboard_server, tap")
        connection.execute((ROOT / "db/tests/helpers.sql").read_bytes())


@pytest.fixture
def empty_database_url(postgres: Server, current_run: Run) -> Iterator[str]:
    """The superuser's URL of a new, empty database."""
    with current_run.database() as name:
        yield postgres.url(name)


@pytest.fixture
def database_url(postgres: Server, current_run: Run, migrated_template: str) -> Iterator[str]:
    """The superuser's URL of a new, migrated database."""
    with current_run.database(migrated_template) as name:
        yield postgres.url(name)


@pytest.fixture
def helpers_database_url(postgres: Server, current_run: Run, helpers_template: str) -> Iterator[str]:
    """Like database_url, with db/tests/helpers.sql and, if it is there, pgTAP on the search path."""
    with current_run.database(helpers_template) as name:
        current_run.connection.execute(
            f"alter database {name} set search_path = switchboard, switchboard_server, tests, tap, public"
        )
        yield postgres.url(name)


@pytest.fixture
def cron_database_url(postgres: Server, current_run: Run) -> Iterator[str]:
    """Like database_url, with pg_cron. A server has only one such database, so tests take turns."""
    with lock("cron"):
        current_run.connection.execute("""
            drop extension if exists pg_cron cascade;
            drop schema if exists switchboard, switchboard_server, switchboard_private, switchboard_migrations cascade;
            create extension pg_cron""")
        with lock("roles"):
            migrate(postgres.url())
        yield postgres.url()
        current_run.connection.execute("delete from cron.job")


@pytest.fixture
def create_login(postgres: Server, current_run: Run, migrated_template: str) -> Callable[[str], str]:
    """Creates a member of a role and returns its name. Fixed names would collide with other runs."""

    def create(role: str) -> str:
        name = current_run.new_name()
        current_run.connection.execute(f"create role {name} login password '{postgres.password}' in role {role}")
        return name

    return create
