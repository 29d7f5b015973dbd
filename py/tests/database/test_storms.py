"""Many sessions at once. An unexpected error in any of them, such as a deadlock, fails the test."""

import random
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

import psycopg
import pytest
from psycopg.types.json import Jsonb

from .support import JOBS, Connect, Session, race

pytestmark = pytest.mark.usefixtures("check_invariants")

ROUNDS = 200


def read_totals(db: Session) -> Counter:
    db.wait_until("select aggregate_statistics() = 0")
    return Counter(dict(db.rows("select counter, sum(total)::integer from totals where counter !~ ':' group by 1")))


@pytest.mark.slow
def test_64_sessions_claim_each_todo_once(db: Session, connect: Connect) -> None:
    created = [todo for queue in ["inbox", "other"] * 4 for todo in db.create_todos(1000, queue)]
    created += db.create_todos(1000, assignee="agent") + db.create_todos(1000)
    ways = [("agent", None, 1), ("worker", ["inbox"], 1), ("worker", None, 5)]

    def drain(session: Session) -> list:
        owner, queues, limit = ways[sessions.index(session) % 3]
        claimed = []
        while todos := session.column("select id from claim_next('agent', %s, %s, 3600, %s)", owner, queues, limit):
            claimed += todos
        return claimed

    sessions = [connect() for _ in range(64)]
    assert sorted(race(sessions, drain)) == sorted(created)
    assert db.rows("select state, attempt, count(*) from todos group by 1, 2") == [("claimed", 1, 10_000)]


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["max_in_flight", "max_claims_per_window"])
def test_50_sessions_get_exactly_a_budget_of_10(db: Session, connect: Connect, limit: str) -> None:
    # Unlike set_clock, this clock can be moved without making 50 sessions plan their queries again.
    db.execute("""
        create sequence tests.hours;
        grant select on tests.hours to public;
        create or replace function switchboard_private.now() returns timestamptz language sql
        return timestamptz '2030-01-01Z' + coalesce(pg_sequence_last_value('tests.hours'), 0) * interval '1 hour'""")
    # On a busy machine, ten claims in a row can take longer than the second for which the others wait.
    db.execute("""
        create or replace function switchboard_private.budget_lock_deadline() returns timestamptz language sql
        return timestamptz 'infinity' """)
    db.set_budget({limit: 10} if limit == "max_in_flight" else {limit: 10, "window": {"period": "hour"}})
    db.create_todos(50)
    sessions = [connect() for _ in range(50)]

    for number in range(ROUNDS):
        claimed = race(sessions, lambda session: session.column("select id from claim_next('agent', 'worker')"))
        assert len(claimed) == 10, f"round {number}"
        db.rows("select complete_batch('agent', 'worker', %s)", claimed)
        db.execute("select nextval('hours')")
        db.create_todos(10)
    total = 10 * ROUNDS
    assert read_totals(db) == {"created": total + 50, "claimed": total, "charged": total, "completed": total}


@pytest.mark.slow
def test_50_sessions_create_one_todo_per_key(db: Session, connect: Connect) -> None:
    def create(session: Session) -> list:
        query = "select id, created from create_todo('agent', 'inbox', 'Work', p_idempotency_key => %s)"
        results = [row for key in "abcde" for row in session.rows(query, key)]
        batch = [{"queue": "inbox", "title": "Work", "idempotency_key": str(n)} for n in random.sample(range(45), 45)]
        return results + session.rows("select id, created from create_todos('agent', %s)", Jsonb(batch))

    results = race([connect() for _ in range(50)], create)
    todos = db.column("select id from todos")
    assert len(todos) == 50
    assert Counter(results) == {(todo, True): 1 for todo in todos} | {(todo, False): 49 for todo in todos}


def work_unreliably(session: Session) -> list[str]:
    """Creates todos, and works until none is live. Returns the counter of each acknowledged change."""
    counters = []

    def attempt(counter: str | None, call: str, *parameters: Any) -> None:
        try:
            session.rows(f"select {call}", *parameters)
            counters.extend([counter] if counter else [])
        except psycopg.Error as error:
            if error.sqlstate != "SB409":  # The lease has expired, or the todo is already being retried.
                raise

    to_create = 60
    while to_create or session.value("select exists (select from todos where finished_at is null)"):
        if to_create:
            to_create -= 1
            attempt("created", "create_todo('agent', %s, 'Work')", random.choice(["inbox", "other"]))
        lease = random.choice([1, 10, 100])
        for todo in session.rows("select id, lease_token from claim_next('agent', 'worker', null, %s, 2)", lease):
            counters.append("claimed")
            attempt(None, "heartbeat('agent', %s, 'worker', p_lease_token => %s, p_lease_ttl_seconds => 20)", *todo)
            match random.choice(["complete", "complete", "fail", "release", "abandon"]):
                case "complete":
                    attempt("completed", "complete('agent', %s, 'worker', p_lease_token => %s)", *todo)
                case "fail":
                    attempt("failed", "fail('agent', %s, 'worker', p_lease_token => %s)", *todo)
                    attempt(None, "retry('agent', %s)", todo[0])
                case "release":
                    attempt("released", "release('agent', %s, 'worker', %s)", *todo)
    return counters


@pytest.mark.slow
def test_totals_are_exact_after_a_mixed_storm(db: Session, connect: Connect) -> None:
    # A second passes in a millisecond, so that leases expire while their todos are being completed.
    db.execute(f"""
        create or replace function switchboard_private.now() returns timestamptz language sql
        return clock_timestamp() + (clock_timestamp() - '{db.value("select now()")}') * 1000;
        select run('create_notify_hook', '{{"endpoint": "agent", "url": "https://example.com"}}', 'secret')""")
    finished = Event()

    def maintain(session: Session) -> None:
        while not finished.is_set():
            for job in JOBS:
                session.execute(f"select {job}()")
            session.execute("select take_doorbell('agent', gen_random_uuid(), null)")
            for call in session.rows("select id, try from take_hook_calls()"):
                session.rows("select finish_hook_call('agent', %s, %s)", *call)
            for queue in "inbox", "other":
                session.set_budget({"max_in_flight": random.randint(3, 20)}, queue)
            session.execute("select clear_admission_policy('agent', 'other')")

    with ThreadPoolExecutor() as pool:
        servers = [pool.submit(maintain, connect()) for _ in range(2)]
        try:
            expected = Counter(race([connect() for _ in range(12)], work_unreliably))
        finally:
            finished.set()
        for server in servers:
            server.result()

    expected["expired"] = expected["claimed"] - expected["completed"] - expected["failed"] - expected["released"]
    totals = read_totals(db)
    assert 0 < totals.pop("charged") <= expected["claimed"]
    del totals["nudged"]  # not a transition of a todo
    assert totals == expected
    for counter in "created", "claimed", "completed", "failed", "expired":
        assert db.value(f"select sum({counter}) from statistics") == expected[counter] > 0
    history = dict(db.rows("select replace(outcome, 'done', 'completed'), count(*) from attempts group by 1"))
    assert history == {counter: expected[counter] for counter in ("completed", "failed", "released", "expired")}


def test_a_claim_that_times_out_leaves_nothing_behind(db: Session) -> None:
    db.create_todos(10)
    db.set_budget({"max_claims_per_window": 10, "window": {"period": "day"}})
    db.execute("""
        create function tests.hang() returns trigger language plpgsql as 'begin perform pg_sleep(60); end';
        create trigger hang after update on switchboard_private.todos execute function tests.hang()""")
    with pytest.raises(psycopg.errors.QueryCanceled):
        db.execute("set local statement_timeout = '200ms'; select claim_next('agent', 'worker', p_limit => 10)")
    db.execute("drop function tests.hang cascade")
    assert db.column("select attempt from claim_next('agent', 'worker', p_limit => 10)") == [1] * 10


def test_the_todos_and_budget_of_a_killed_worker_come_back(db: Session, connect: Connect) -> None:
    committed, uncommitted, _ = db.create_todos(3)
    db.set_budget({"max_in_flight": 2})
    worker = connect()
    worker.execute("select claim_next('agent', 'killed', null, 600)")
    worker.execute("begin; select claim_next('agent', 'killed', null, 600)")
    assert db.value("select pg_terminate_backend(%s, 60000)", worker.info.backend_pid)
    worker.close()

    claim = "select id, attempt from claim_next('agent', 'worker', null, 3600, 3)"
    assert db.rows(claim) == [(uncommitted, 1)]
    db.execute("select advance_clock('601 seconds')")
    assert db.rows(claim) == [(committed, 2)]


@pytest.mark.slow
def test_a_claim_waits_a_second_at_most_for_all_locked_budgets(db: Session, connect: Connect) -> None:
    for queue in "inbox", "other":
        db.create_todos(2, queue)
        db.set_budget({"max_in_flight": 5}, queue)
        connect().execute(f"begin; select claim_next('agent', 'idle', '{{{queue}}}')")
    # Counts the waits of 100 ms instead of measuring the time: a busy machine can only make them fewer.
    waits = set()
    worker = connect()
    worker.execute("set statement_timeout = '30s'")
    with ThreadPoolExecutor() as pool:
        claim = pool.submit(worker.rows, "select * from claim_next('agent', 'worker')")
        while not claim.done():
            waits.update(db.column("select waitstart from pg_locks where pid = %s", worker.info.backend_pid))
    assert claim.result() == []
    assert 1 <= len(waits - {None}) <= 10


@pytest.mark.slow
def test_a_random_graph_of_dependencies_is_completed_in_order(db: Session, connect: Connect) -> None:
    created = db.create_todos(10)

    def create(session: Session, count: int) -> None:
        lists = [[str(todo) for todo in random.sample(created[-40:], random.randint(0, 4))] for _ in range(count)]
        batch = [{"queue": "inbox", "title": "Work", "after": after} for after in lists]
        created.extend(session.column("select id from create_todos('agent', %s)", Jsonb(batch)))

    def complete(session: Session, count: int) -> list:
        claimed = session.column("select id from claim_next('agent', 'worker', p_limit => %s)", count)
        if len(claimed) == 1:
            session.rows("select complete('agent', %s, 'worker')", claimed[0])
        else:
            session.rows("select complete_batch('agent', 'worker', %s)", claimed)
        return claimed

    def work(session: Session) -> list:
        completed = []
        for count in [1, 4] * 25:
            create(session, count)
            completed += complete(session, 2 * count - 1)
        return completed

    completed = race([connect() for _ in range(12)], work)
    db.rows("select refresh_scan_hints()")
    while rest := complete(db, 1000):
        completed += rest
    assert sorted(completed) == sorted(created)
    assert not db.rows("""
        select t.id from switchboard_private.dependencies d
        join todos t on t.id = d.todo_id join todos earlier on earlier.id = d.after_id
        where t.claimed_at < earlier.finished_at""")


@pytest.mark.slow
def test_creating_todos_after_the_same_todos_does_not_deadlock(db: Session, connect: Connect) -> None:
    awaited = db.create_todos(12)

    def work(session: Session) -> list:
        query = "select id from create_todo('agent', 'inbox', 'Later', p_after => %s)"
        return [session.value(query, random.sample(awaited, 4)) for _ in range(80)]

    assert len(set(race([connect() for _ in range(16)], work))) == 16 * 80
