"""From PostgreSQL 15 to 18 with the commands of docs/upgrading.md: by dump and restore, and by pg_upgrade."""

import os
import shutil
import subprocess
import sysconfig
from functools import partial

import pytest

from database.support import JOBS, Session
from servers import AS_POSTGRES, Server
from shell.support import Admin, environment
from shell.upgrades.support import IdleTodos, documented_commands, dump_schema, under_load, work_in_sql
from switchboard.migrations import migrate

pytestmark = [pytest.mark.stress, pytest.mark.timeout(600)]

CREATE_LOGIN = "create role worker login in role switchboard_worker"


def run_server(version):
    server = Server(f"upgrade-{os.getpid()}-{version}", version)
    server.start({"fsync": "off"})
    yield server
    server.remove()


@pytest.fixture
def old():
    yield from run_server(15)


@pytest.fixture
def new():
    yield from run_server(18)


@pytest.fixture
def idle(old):
    migrate(old.url())
    with Session.open(old.url()) as db:
        Admin(db).vend("")
        db.execute(f"{CREATE_LOGIN}; select bind_login('agent', 'worker')")
        db.execute("""
            select vend_endpoint('owner-of-agent', 'abandoned', '{work}');
            select claim('abandoned', id, 'worker', 1) from create_todo('abandoned', 'work', 'Expires')""")
        return IdleTodos(db)


def check_everything_survived(new, idle):
    with Session.open(new.url(user="worker")) as worker:
        work_in_sql(worker)
        assert worker.column("select distinct endpoint from todos") == ["agent"]
    with Session.open(new.url()) as db:
        idle.check(db)
        db.wait_until("select lease_expires_at < now() from todos where endpoint = 'abandoned'")
        for job in JOBS * 2:
            db.rows(f"select {job}()")
        assert db.column("select outcome from attempts where endpoint = 'abandoned'") == ["expired"]
        counted = db.value("select sum(total) from totals where counter = 'created'")
        assert counted == db.value("select count(*) from todos")
        assert db.rows("select from pg_stats_ext where statistics_name = 'todos_mix'")
        db.execute("create database fresh")
    migrate(new.url("fresh"))
    assert dump_schema(new, new.url()) == dump_schema(new, new.url("fresh"))


def test_a_backup_under_load_is_restored_in_another_cluster(old, new, idle, tmp_path):
    def run(script, server):
        path = f"{server.programs}:{sysconfig.get_path('scripts')}:{os.defpath}"
        variables = environment(database_url=server.url()) | {"PATH": path}
        subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=variables, check=True)

    [back_up], [prepare, restore] = documented_commands("Back up"), documented_commands("Restore")
    done = "select id from todos where state = 'done'"
    with (
        Session.open(old.url()) as db,
        Session.open(old.url(user="worker")) as worker,
        under_load(partial(work_in_sql, worker), partial(db.rows, "select aggregate_statistics()")),
    ):
        done_before = db.column(done)
        run(back_up, old)
    run(prepare, new)
    with Session.open(new.url()) as db:
        db.execute(CREATE_LOGIN)
        run(restore, new)
        assert set(db.column(done)) >= set(done_before)
    check_everything_survived(new, idle)


def test_pg_upgrade_keeps_everything(old, new, idle):
    old_data, new_data = old.folder / "data", new.folder / "data"
    variables = {"PGBINOLD": old.programs, "PGBINNEW": new.programs, "PGDATAOLD": old_data, "PGDATANEW": new_data}
    run = partial(subprocess.run, cwd=new.folder, env=variables | {"PGHOST": new.folder}, check=True, **AS_POSTGRES)
    for server in old, new:
        run([server.programs / "pg_ctl", "stop", "--pgdata", server.folder / "data"])
    settings = (new_data / "postgresql.conf").read_text()
    shutil.rmtree(new_data)

    create_cluster, upgrade = documented_commands("With pg_upgrade")
    run(["sh", "-ec", create_cluster])
    (new_data / "postgresql.conf").write_text(settings)
    run(["sh", "-ec", upgrade])
    migrate(new.url())
    check_everything_survived(new, idle)
