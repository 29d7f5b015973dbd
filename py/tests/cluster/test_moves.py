"""`switchboard cluster move`. Ada starts on s1."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from string import Template

import pytest
from psycopg.types.json import Jsonb

from cluster.commands import held_move, interrupt_move, move, people, run, wait_for_lock
from cluster.conftest import copy_cluster
from cluster.support import Databases
from shell.support import wait_until

PERSON = Template(Path(__file__).with_name("person.sql").read_text())
SHARED_TABLES = {"maintenance_jobs", "operations", "shards"}  # all others belong to people
SESSIONS = "select pid from pg_stat_activity where datname = current_database()"
WAITING = f"{SESSIONS} and wait_event_type = 'Lock'"
IN_TRANSACTION = f"{SESSIONS} and state = 'idle in transaction'"


@pytest.fixture(scope="module")
def shared_cluster(cluster_runs, cluster_template):
    with copy_cluster(cluster_runs, cluster_template) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    """Emptying the databases is much faster than copying them for each test."""
    for on in "proxy", "s1", "s2", "s3":
        with shared_cluster.connect(on) as connection:
            connection.execute("drop function if exists public.wait cascade")
            connection.execute("set session_replication_role = replica")  # no checks of foreign keys
            connection.execute("".join(f"delete from switchboard_private.{name};" for name in list_tables(connection)))
    return shared_cluster


@pytest.fixture(autouse=True)
def credential(cluster):
    credential = cluster.add_person("ada", "s1", "ada-1")
    create(cluster, "before")
    return credential


@pytest.fixture
def new_proxy(cluster_runs):
    with cluster_runs["proxy"].database() as name:
        yield name


def create(cluster, title, slug="ada-1"):
    cluster.query("select create_todo(%s, 'inbox', %s)", slug, title)


def titles(cluster):
    return [title for (title,) in cluster.query("select title from list_todos('ada-1') order by id")]


def fill_tables(cluster, person, shard):
    login = cluster.create_login("switchboard_worker")
    cluster.query(PERSON.substitute(person=person, slug=f"{person}-1", login=login), on=shard)


def list_tables(connection):
    tables = connection.execute("select tablename from pg_tables where schemaname = 'switchboard_private'")
    return [name for (name,) in tables if name not in SHARED_TABLES]


def read_tables(cluster, shard):
    """Each shard numbers the column `position` by itself."""
    query = "select (to_jsonb(t) - 'position')::text from switchboard_private.{} t order by 1"
    with cluster.connect(shard) as connection:
        return {name: connection.execute(query.format(name)).fetchall() for name in list_tables(connection)}


def disconnect_command_from_proxy(cluster):
    query = """select pg_terminate_backend(pid, 30000) from pg_locks join pg_stat_activity using (pid)
               where datname = current_database() and classid = hashtext('commands')::oid"""
    assert cluster.query(query) == [(True,)]


def test_a_move_keeps_every_row_including_changes_during_the_copy(cluster):
    fill_tables(cluster, "ada", "s1")
    with held_move(cluster, "first copy") as moving:
        cluster.query("""
            select complete('ada-1', id, 'worker') from claim_next('ada-1', 'worker', '{reviews}');
            select create_todo('ada-1', 'reviews', 'The same key again', '{}', 'reused');
            select run('update_endpoint', '{"endpoint": "ada-1", "retention_rows": 1}');
            select vend_endpoint('ada', 'ada-2', '{inbox}');
            select create_todo('ada-2', 'inbox', 'On a new endpoint');
            select fail('ada-2', id, 'worker') from claim_next('ada-2', 'worker')""")
        wait_until(lambda: cluster.query("select prune() > 0") == [(True,)])
        expected = read_tables(cluster, "s1")
    moving.result()
    assert [name for name, rows in expected.items() if not rows] == [], "add rows for these tables to person.sql"
    assert read_tables(cluster, "s2") == expected
    assert not any(read_tables(cluster, "s1").values())


def test_keys_and_merges_continue_after_a_move(cluster):
    def push(title):
        query = """select title, blocked_on, created from create_todo(
            'ada-1', 'reviews', %s, '{}', %s, p_concurrency_key => 'pr', p_debounce_seconds => 0)"""
        return cluster.query(query, title, title)[0]

    claim = "select id, title from claim_next('ada-1', 'worker', '{reviews}')"
    push("first")
    [(first, _)] = cluster.query(claim)
    assert push("second") == ("second", "key", True)
    with held_move(cluster, "first copy") as moving:
        push("third")
    moving.result()
    assert push("fourth") == push("third") == ("fourth", "key", False)
    assert cluster.query(claim) == []
    cluster.query("select cancel('ada-1', %s), release('ada-1', %s, 'worker')", first, first)
    assert cluster.query(claim)[0][1] == "fourth"
    response = cluster.query("""select run('cancel_by_key', '{"endpoint": "ada-1", "concurrency_key": "pr"}')""")
    assert response == [({"canceled": 1},)]


def test_moving_there_and_back_changes_nothing_for_anybody(cluster):
    cluster.add_person("bob", "s1", "bob-1")
    cluster.add_person("cy", "s2", "cy-1")
    for person, shard in ("ada", "s1"), ("bob", "s1"), ("cy", "s2"):
        fill_tables(cluster, person, shard)
    before = read_tables(cluster, "s1"), read_tables(cluster, "s2")
    assert "Moved ada to s2" in run(cluster, "cluster move ada s2")
    assert people(cluster) == {"s1": ["bob"], "s2": ["ada", "cy"]}
    assert "already on s2" in run(cluster, "cluster move ada s2")
    assert '"moved": true' in run(cluster, "cluster move ada s1 --json")
    assert (read_tables(cluster, "s1"), read_tables(cluster, "s2")) == before


def test_leases_credentials_logins_webhooks_and_budgets_stay_valid(cluster, credential):
    login = cluster.create_login("switchboard_worker")
    cluster.query("select bind_login('ada-1', %s)", login)
    cluster.query("select set_admission_policy('ada-1', 'inbox', %s)", Jsonb({"max_in_flight": 1}))
    webhook = Jsonb({"endpoint": "ada-1", "queue": "inbox", "source_type": "open"})
    [(token,)] = cluster.query("select split_part(run('create_webhook', %s)->>'path', '/', -1)", webhook)
    with cluster.connect(user=login) as worker:
        [lease] = worker.execute("select id, owner, lease_token from claim_next('', %s)", [login])
        run(cluster, "cluster move ada s2")
        cluster.query("select receive_delivery(%s, '{}', '{}')", token)
        assert cluster.query("select call(%s, 'claim_next', '{}')->'empty'", credential) == [(True,)]
        assert worker.execute("select state from complete('', %s, %s, null, %s)", lease).fetchall() == [("done",)]
    cluster.query("select call(%s, 'claim_next', '{}')", credential)
    assert cluster.query("select state from todos order by id", on="s2") == [("done",), ("claimed",)]


def test_during_the_pause_only_the_calls_of_this_person_wait(cluster):
    cluster.add_person("bob", "s1", "bob-1")
    cluster.add_person("cy", "s2", "cy-1")
    with ThreadPoolExecutor() as threads, held_move(cluster, "commit") as moving:
        create(cluster, "on the old shard", "bob-1")
        create(cluster, "on the new shard", "cy-1")
        waiting = threads.submit(create, cluster, "during")
        wait_for_lock(cluster, "proxy")
    moving.result()
    waiting.result()
    assert titles(cluster) == ["before", "during"]


def test_a_move_waits_for_an_open_transaction_without_blocking_calls(cluster):
    with ThreadPoolExecutor() as threads, cluster.connect() as connection, connection.transaction():
        connection.execute("select create_todo('ada-1', 'inbox', 'first')")
        moving = threads.submit(move, cluster, "ada", "s2")
        wait_for_lock(cluster, "proxy")
        create(cluster, "second")
        connection.execute("select create_todo('ada-1', 'inbox', 'third')")
    moving.result()
    assert titles(cluster) == ["before", "first", "second", "third"]


def test_the_proxy_ends_the_pause_of_a_move_that_hangs(cluster):
    with held_move(cluster, "pause", max_pause=2) as moving:
        wait_until(lambda: not cluster.query(IN_TRANSACTION))
        create(cluster, "during")
    assert "--max-pause" in str(moving.exception())
    assert people(cluster) == {"s1": ["ada"]}
    assert titles(cluster) == ["before", "during"]


@pytest.mark.parametrize(
    ("step", "shard"), [("first copy", "s2"), ("pause", "s3"), ("switch", "s1"), ("switch", "s2"), ("deletion", "s1")]
)
def test_an_interrupted_move_can_be_finished_or_cancelled(cluster, step, shard):
    interrupt_move(cluster, step)
    create(cluster, "after")
    run(cluster, f"cluster move ada {shard}")
    assert people(cluster) == {shard: ["ada"]}
    assert titles(cluster) == ["before", "after"]
    assert cluster.query("select subjects from diagnose() where name = 'moves'") == [([],)]


def test_a_second_command_waits_for_the_first(cluster):
    with ThreadPoolExecutor() as threads, held_move(cluster, "first copy") as first:
        second = threads.submit(move, cluster, "ada", "s3")
        wait_for_lock(cluster, "proxy")
    assert first.result()
    assert second.result()
    assert people(cluster) == {"s3": ["ada"]}


def test_cancelling_waits_for_a_move_that_has_lost_the_proxy_but_still_commits(cluster):
    with ThreadPoolExecutor() as threads, held_move(cluster, "commit"):
        disconnect_command_from_proxy(cluster)
        cancelling = threads.submit(move, cluster, "ada", "s1")
        wait_until(lambda: cancelling.done() or len(cluster.query(WAITING, on="s2")) == 2)
    cancelling.result()
    assert people(cluster) == {"s1": ["ada"]}


def test_a_move_that_has_lost_the_proxy_deletes_nothing(cluster):
    with ThreadPoolExecutor() as threads, cluster.connect("s1") as maintenance, maintenance.transaction():
        maintenance.execute("select prune()")
        moving = threads.submit(move, cluster, "ada", "s2")
        wait_for_lock(cluster, "s1")
        disconnect_command_from_proxy(cluster)
    assert "Run it again" in str(moving.exception())
    assert people(cluster) == {"s1": ["ada"], "s2": ["ada"]}
    assert "not finished" in run(cluster, "cluster remove s1", status=1)


def test_the_old_copy_is_kept_if_the_new_shard_has_lost_the_person(cluster):
    interrupt_move(cluster, "deletion")
    cluster.query("truncate switchboard_private.humans cascade", on="s2")
    assert "disagree" in run(cluster, "cluster move ada s2", status=1)
    assert people(cluster) == {"s1": ["ada"]}


def test_a_new_proxy_asks_which_of_two_copies_to_keep(cluster, new_proxy):
    interrupt_move(cluster, "deletion")
    create(cluster, "after")
    [(last_used,)] = cluster.query("select max(created_at)::timestamp::text from todos")
    cluster = Databases(cluster.names | {"proxy": new_proxy})
    run(cluster, f"cluster init s1 {cluster.address('s1')}")
    assert f"s2 (last used {last_used} UTC)" in run(cluster, f"cluster add s2 {cluster.address('s2')}", status=1)
    run(cluster, f"cluster add s2 {cluster.address('s2')} --keep ada s2")
    assert titles(cluster) == ["before", "after"]
    run(cluster, "cluster move ada s2")
    assert people(cluster) == {"s2": ["ada"]}


def test_refused_moves_say_why_and_quote_no_data(cluster):
    assert "No person" in run(cluster, "cluster move nobody s2", status=1)
    assert "No shard" in run(cluster, "cluster move ada nowhere", status=1)

    cluster.query("alter table switchboard_private.todos add check (title <> 'before')", on="s4")
    output = run(cluster, "cluster move ada s4", status=1)
    assert output == "Error: The move is not finished: CheckViolation (23514). Run it again.\n"

    login = f"{cluster.names['s1']}_worker"
    cluster.query(f"create role {login} login in role switchboard_worker", on="s1")
    cluster.query("select bind_login('ada-1', %s)", login)
    assert f"does not have the login {login}" in run(cluster, "cluster move ada s3", status=1)
    assert people(cluster) == {"s1": ["ada"]}
