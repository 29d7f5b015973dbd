"""Migrations under load. Each adds a column to the table of todos and replaces all functions. No call may fail."""

import shutil
import sys
from functools import partial

import pytest

from servers import ROOT
from shell.support import environment, wait_until

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0)]


class NextVersion:
    """A copy of the package that gets more migrations."""

    def __init__(self, system):
        self.system, self.migrations = system, 0
        self.package = shutil.copytree(ROOT / "py/switchboard", system.folder / "next/switchboard")
        shutil.copytree(ROOT / "db", self.package / "db")

    def add_migration(self, afterwards=""):
        self.migrations += 1
        text = f"alter table switchboard_private.todos add column added_{self.migrations} integer; {afterwards}"
        (self.package / f"db/migrations/9{self.migrations:03}.column.sql").write_text(text)

    def added_columns(self):
        query = (
            "select 1 from pg_attribute where attrelid = 'switchboard_private.todos'::regclass and attname ~ 'added'"
        )
        return len(self.system.postgres.column(query))

    def start_migrate(self):
        command = [sys.executable, "-m", "switchboard", "migrate"]
        variables = environment(database_url=self.system.postgres.url)
        return self.system.add_process("migrate", command, env=variables, cwd=self.package.parent)

    def apply(self, processes):
        for process in [self.start_migrate() for _ in range(processes)]:
            assert process.popen.wait(120) == 0, process.log.read_text()
        assert self.added_columns() == self.migrations

    def migrate(self, processes):
        self.add_migration()
        self.apply(processes)

    def kill_and_migrate_again(self):
        self.add_migration("select pg_sleep(0.5);")
        process = self.start_migrate()
        wait_until(lambda: self.system.postgres.column("select 1 from pg_stat_activity where wait_event = 'PgSleep'"))
        process.kill()
        assert self.added_columns() == self.migrations - 1
        self.apply(1)


def test_migration(system):
    version = NextVersion(system)
    faults = {
        "migration": partial(version.migrate, 1),
        "two at once": partial(version.migrate, 2),
        "killed migration": version.kill_and_migrate_again,
    }
    system.start()
    system.repeat(faults, minutes=1)
    answered = [call for call in system.check().calls if call.outcome != "killed"]
    print(f"The slowest call took {max(call.ended - call.started for call in answered):.1f} s")
    assert {call.outcome for call in answered} == {"ok", "conflict"}
