"""`switchboard migrate` beside workers, beside itself, and after failures."""

import shutil
import subprocess
import sys

import psycopg
import pytest

from shell.support import Admin, environment, wait_until
from switchboard import migrations as module
from switchboard.errors import ApiError
from switchboard.migrations import migrate

pytestmark = pytest.mark.slow


@pytest.fixture
def next_version(tmp_path, monkeypatch):
    """A copy of db/ with one more migration, which needs an exclusive lock on the todos."""
    db = shutil.copytree(module.DB, tmp_path / "db [next]")
    (db / "migrations/9999.next.sql").write_text("alter table switchboard_private.todos add constraint x check (true)")
    monkeypatch.setattr(module, "DB", db)
    return db


def is_upgraded(admin):
    return bool(admin.column("select oid from pg_constraint where conname = 'x'"))


def test_several_first_migrations_can_run_at_once(empty_database_url, threads):
    list(threads.map(migrate, [empty_database_url] * 3))
    with psycopg.connect(empty_database_url) as connection:
        assert Admin(connection).vend("").credential.startswith("sbk_")


def test_claims_continue_while_a_migration_waits_for_an_idle_worker(admin, database_url, next_version, threads):
    admin.vend("")
    _, second = admin.create_todo(), admin.create_todo()
    admin.connection.execute("set statement_timeout = '2s'")
    with psycopg.connect(database_url) as idle_worker:
        idle_worker.execute("select switchboard.claim_next('agent', 'idle')")
        migration = threads.submit(migrate, database_url)
        wait_until(lambda: admin.sessions("wait_event_type = 'Lock'"))
        assert admin.column("select id::text from switchboard.claim_next('agent', 'busy')") == [second]
        assert not migration.done()
    migration.result(30)
    assert is_upgraded(admin)


def test_a_killed_migration_does_not_block_the_next(admin, database_url):
    command, variables = [sys.executable, "-m", "switchboard", "migrate"], environment(database_url=database_url)
    with psycopg.connect(database_url) as reader:
        reader.execute("select from switchboard.todos")
        with subprocess.Popen(command, env=variables) as process:
            wait_until(lambda: admin.sessions("wait_event_type = 'Lock'"))
            process.kill()
    assert subprocess.check_output(command, env=variables, text=True) == "The database is up to date.\n"


def test_a_broken_function_file_is_named_and_changes_nothing(admin, database_url, next_version):
    (next_version / "functions/todos/broken.sql").write_text("create nonsense")
    with pytest.raises(psycopg.errors.SyntaxError, match=r"todos/broken\.sql"):
        migrate(database_url)
    assert not is_upgraded(admin)


def test_an_older_version_refuses_a_newer_database(database_url, next_version):
    migrate(database_url)
    (next_version / "migrations/9999.next.sql").unlink()
    with pytest.raises(ApiError, match="newer version"):
        migrate(database_url)
