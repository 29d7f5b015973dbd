"""`switchboard cluster init`, `add`, `remove` and `list`, and `switchboard migrate` on a proxy."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import pytest

from cluster.commands import people, run
from switchboard import migrations

NEW_FUNCTION = """
    create or replace function switchboard.echo(p_endpoint text) returns text language sql as 'select p_endpoint';
    grant execute on function switchboard.echo to switchboard_app;
    comment on function switchboard.echo is 'New in this version.';"""


@pytest.fixture
def next_version(cluster, tmp_path, monkeypatch):
    """Gives the commands one more migration and one more function than the cluster has."""
    db = shutil.copytree(migrations.DB, tmp_path / "db")
    (db / "migrations/9999.next.sql").write_text("alter table switchboard_private.todos add constraint x check (true)")
    with (db / "functions/grants.sql").open("a") as file:
        file.write(NEW_FUNCTION)
    monkeypatch.setattr(migrations, "DB", db)


@contextmanager
def working(cluster, slug):
    """Create, claim, complete and read todos on one connection until the block ends. No call may fail."""

    def work():
        with cluster.connect() as proxy:
            while not ended.wait(0.05):
                [(created,)] = proxy.execute("select id from create_todo(%s, 'inbox', 'A todo')", [slug])
                proxy.execute("select complete(%s, id, 'worker') from claim_next(%s, 'worker')", [slug, slug])
                assert proxy.execute("select state from todos where id = %s", [created]).fetchall() == [("done",)]

    ended = Event()
    with ThreadPoolExecutor() as threads:
        worker = threads.submit(work)
        try:
            yield
        finally:
            ended.set()
    worker.result()


def test_a_database_in_use_becomes_a_shard_and_shards_come_and_go_while_a_worker_runs(empty_databases):
    cluster = empty_databases
    run(cluster, "migrate", on="s1")
    cluster.add_person("ada", "s1", "ada-1")
    assert run(cluster, f"cluster init one {cluster.address('s1')}").endswith(": ada\n")
    assert "last shard cannot be removed" in run(cluster, "cluster remove one", status=1)
    with working(cluster, "ada-1"):
        assert run(cluster, f"cluster add two {cluster.address('s2')}").endswith(": no people\n")
    run(cluster, "cluster move ada two")
    with working(cluster, "ada-1"):
        assert "one (" not in run(cluster, "cluster remove one")
        run(cluster, f"cluster add again {cluster.address('s1')}")
    cluster.query("select create_human('bob')")
    assert people(cluster) == {"again": ["bob"], "two": ["ada"]}


def test_a_shard_can_get_a_new_address(cluster):
    cluster.add_person("ada", "s1", "ada-1")
    cluster.query("update switchboard_private.shards set address = address || ' port=1' where name = 's1'")
    assert "port=1): cannot be reached" in run(cluster, "cluster list")
    run(cluster, f"cluster add s1 {cluster.address('s1')}")
    cluster.query("select create_todo('ada-1', 'inbox', 'A todo')")
    assert cluster.query("select title from todos") == [("A todo",)]


def test_refused_commands_say_why_and_change_nothing(cluster):
    run(cluster, "cluster remove s4")
    cluster.add_person("ada", "s1", "taken")
    cluster.add_person("bob", "s4", "taken")
    before = run(cluster, "cluster list")
    for line, reason in {
        f"init new {cluster.address('s4')}": "This database is in use",
        f"add New {cluster.address('s4')}": "lowercase",
        f"add new {cluster.address('s4')}": "s1 also has the endpoint taken",
        f"add new {cluster.address('s2')}": "already the shard s2",
        f"add new {cluster.address('proxy')}": "A proxy cannot be a shard",
        f"add s1 {cluster.address('s4')}": "is another database",
        "add new postgresql://me:SECRET@localhost/db": "without a login",
        "add new postgresql:/me:SECRET@localhost/db": "without a login",
        "add new postgresql://localhost/db?sslpassword=SECRET": "without a login",
        "remove s1": "has people",
        "remove s4": "No shard",
    }.items():
        output = run(cluster, f"cluster {line}", status=1)
        assert reason in output
        assert "SECRET" not in output
    assert "not a proxy" in run(cluster, "cluster list", status=1, on="s1")
    administrator = cluster.create_login("switchboard_admin")
    assert "superuser" in run(cluster, "cluster remove s2", status=1, user=administrator)
    assert run(cluster, "cluster list", user=administrator) == before


def test_migrate_upgrades_all_shards_and_the_proxy_while_a_worker_runs(cluster, next_version):
    cluster.add_person("ada", "s4", "ada-1")
    for line in "move ada s1", "remove s1", f"add s1 {cluster.address('s1')}":
        assert "another version" in run(cluster, f"cluster {line}", status=1)
    with cluster.down("s2"):
        run(cluster, "migrate", status=1)
    with working(cluster, "ada-1"):
        run(cluster, "migrate")
    assert cluster.query("select echo('ada-1')") == [("ada-1",)]
    run(cluster, "cluster move ada s2")
