"""An upgrade from the last release to this checkout, and to an invented migration after it.

Without a tag of 1.1 or later, the checkout also stands in for the last release. For 1.0, see test_from_1_0.py.
"""

import hashlib
import shutil
import subprocess
import sys
from contextlib import ExitStack
from functools import partial

import pytest

from database.support import JOBS, Session
from servers import ROOT
from shell.support import environment, lease
from shell.upgrades.support import IdleTodos, dump_schema, extract_commit, under_load, work_in_sql
from switchboard import migrations as module
from switchboard.migrations import migrate

pytestmark = pytest.mark.slow

RELEASED_MIGRATIONS = {"0001.baseline.sql": "9c7deb60098254e15c364da391d9c103a02d57e6d40d93d876e8224ae3d59a20"}
NEXT_MIGRATION = """
    alter table switchboard_private.todos add invented integer not null default 0;
    alter table switchboard_private.todos alter invented set default 7;
    alter table switchboard_private.endpoints add invented text;
    alter table switchboard_private.credentials add invented text;
    alter table switchboard_private.webhooks add invented text;
"""


@pytest.fixture
def last_release(tmp_path):
    """A folder with the files of the newest release before this commit."""
    if not (ROOT / ".git").exists() or not shutil.which("git"):
        return ROOT
    describe = ["git", "describe", "--tags", "--abbrev=0", "--match=v1.[1-9]*", "HEAD^"]
    if not (tag := subprocess.run(describe, cwd=ROOT, capture_output=True, text=True).stdout.strip()):
        return ROOT
    return extract_commit(tag, tmp_path)


@pytest.fixture
def database_url(empty_database_url, migrated_template, last_release, monkeypatch):
    """A database of the last release. Other processes that the test starts also run that release."""
    monkeypatch.setenv("PYTHONPATH", str(last_release / "py"))
    command = [sys.executable, "-m", "switchboard", "migrate"]
    subprocess.run(command, env=environment(database_url=empty_database_url), check=True)
    return empty_database_url


@pytest.fixture
def connect(database_url):
    with ExitStack() as stack:
        yield lambda: stack.enter_context(Session.open(database_url))


@pytest.fixture
def next_release(tmp_path, migrated_template, monkeypatch):
    """Makes migrate() add columns to the tables whose rows calls pass around."""
    db = shutil.copytree(ROOT / "db", tmp_path / "next")
    (db / "migrations/9999.next.sql").write_text(NEXT_MIGRATION)
    monkeypatch.setattr(module, "DB", db)


def work_over_mcp(agent):
    assert "todo" in agent.call("create_todo", queue="work", title="Work")
    if not (answer := agent.call("claim_next")).get("empty"):
        assert "todo" in agent.call("get_todo", id=answer["todo"]["id"])
        assert agent.call("complete", **lease(answer["todo"]))["todo"]["state"] == "done"


def maintain_and_read(db):
    for source in *(f"{job}()" for job in JOBS), "todos", "attempts", "queues", "diagnose()":
        db.rows(f"select from {source} limit 1")


@pytest.mark.parametrize(("name", "sha256"), RELEASED_MIGRATIONS.items())
def test_released_migrations_are_unchanged(name, sha256):
    content = (ROOT / "db/migrations" / name).read_text().encode()
    assert hashlib.sha256(content).hexdigest() == sha256, "Add a new migration instead."


@pytest.mark.timeout(300)  # on a busy machine, migrate may have to retry
def test_no_call_fails_during_an_upgrade(
    postgres, current_run, database_url, connect, admin, start_process, next_release
):
    db = connect()
    idle = IdleTodos(db)
    _, base_url = start_process(rate_limit=100_000)
    agent = admin.vend(base_url)
    sender = agent.create_webhook()
    with under_load(
        partial(work_in_sql, connect()),
        partial(work_in_sql, connect()),
        partial(maintain_and_read, connect()),
        partial(work_over_mcp, agent),
        lambda: sender.deliver().raise_for_status(),
    ):
        migrate(database_url)

    idle.check(db)
    assert db.column("select distinct invented from switchboard_private.todos order by 1") == [0, 7]
    with current_run.database() as fresh:
        migrate(postgres.url(fresh))
        assert dump_schema(postgres, database_url) == dump_schema(postgres, postgres.url(fresh))
