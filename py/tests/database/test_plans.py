"""The work of a call does not grow with the tables. It is counted in buffers, which do not depend on the machine.

For the full size, with figures: TEST_ENDED_TODOS=3000000 pytest -k test_plans -rP --timeout 0
"""

import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from psycopg.types.json import Jsonb

from .support import JOBS, Connect, Session

pytestmark = pytest.mark.slow

FULL_SIZE = "TEST_ENDED_TODOS" in os.environ
ENDED = int(os.environ.get("TEST_ENDED_TODOS", 45_000))
PENDING = min(ENDED // 3, 1_000_000)
QUEUES = [f"q{number}" for number in range(20)]


def set_up(db: Session) -> tuple[str, str]:
    """Returns the credential of the endpoint and the token of its webhook."""
    db.execute(Path(__file__).with_name("load.sql").read_text())
    credential = db.value("select create_endpoint('agent', %s)", [*QUEUES, "short"])
    db.execute("select update_endpoint('agent', p_operations => '{default,create_todo,retry}', p_retention_rows => 0)")
    db.execute("""select run('create_notify_hook', '{"endpoint": "agent", "url": "https://example.com"}', 'secret')""")
    webhook = {"endpoint": "agent", "queue": "q0", "source_type": "generic", "dedupe_hours": 24}
    return credential, db.value("select run('create_webhook', %s)", Jsonb(webhook))["path"].split("/")[-1]


def load(
    db: Session,
    count: int,
    status: str,
    age: str,
    due_in: str | None = None,
    queues: list = QUEUES,
    assignee: str = "",
    trust_mode: str = "sql",
) -> None:
    db.rows("select load_todos(%s, %s, %s, %s, %s, %s, %s)", count, status, queues, age, due_in, assignee, trust_mode)


@pytest.fixture(scope="module")
def large_template(postgres, current_run, helpers_template: str) -> Iterator[str]:
    with current_run.database(helpers_template) as name:
        with Session.open(postgres.url(name)) as db:
            set_up(db)
            load(db, ENDED // 20, "dead_letter", "6 days")
            db.execute("select load_history()")
            load(db, ENDED - ENDED // 20, "done", "3 days")
            load(db, PENDING, "pending", "1 hour")
            db.execute("vacuum analyze")
        yield name


@pytest.fixture
def large(postgres, current_run, large_template: str) -> Iterator[Session]:
    with current_run.database(large_template) as name, Session.open(postgres.url(name)) as db:
        yield db


def measure(db: Session, call: str, *parameters: Any) -> tuple[int, int]:
    """Returns the buffers that a call touched, in all of its statements, and the number of rows in its result."""
    plan = db.value(f"explain (analyze, buffers, format json) select * from {call}", *parameters)[0]["Plan"]
    return plan["Shared Hit Blocks"] + plan["Shared Read Blocks"], plan["Actual Rows"]


def fewest_buffers(db: Session, call: str, *parameters: Any) -> int:
    """Leaves out planning. Any call may have to plan again, because DDL in other databases can reset the caches."""
    return min(measure(db, call, *parameters)[0] for _ in range(3))


def claim_buffers(db: Session, queues: list[str], owner: str = "worker", rows: int = 1) -> int:
    """The cheapest of nine claims: any may have to plan again, and about one in 64 also writes scan hints."""
    results = []
    for _ in range(9):
        db.execute("select advance_hints()")  # as on a busy endpoint
        results.append(measure(db, "claim_next('agent', %s, %s)", owner, queues))
    print(f"{len(queues)} queues, as {owner}: {[buffers for buffers, _ in results]} buffers")
    assert {count for _, count in results} == {rows}
    return min(results)[0]


@pytest.mark.parametrize("owner", ["worker", "agent"])  # The slug can have assigned todos, so it needs more lookups.
def test_a_claim_touches_40_buffers_and_4_per_queue(large: Session, owner: str) -> None:
    large.create_todos(10, "short")
    buffers = [(len(q), claim_buffers(large, q, owner)) for q in (["short"], QUEUES[:1], QUEUES[:5], QUEUES)]
    assert [(queues, count) for queues, count in buffers if count > 40 + 4 * queues] == []


def test_the_search_for_due_todos_adds_10_buffers_per_queue(large: Session) -> None:
    """A claim searches if the last search was over half a second ago, so on a quiet endpoint every claim does."""
    buffers = []
    for _ in range(5):
        large.execute("select advance_hints(), advance_clock('1 second')")
        large.rows("select claim_next('agent', 'worker')")  # Moving the clock resets the plans.
        buffers.append(measure(large, "claim_next('agent', 'worker')")[0])
    assert min(buffers) <= 60 + 14 * len(QUEUES)


def test_a_claim_does_not_read_the_todos_of_other_assignees(large: Session) -> None:
    load(large, min(PENDING, 50_000), "pending", "1 day", assignee="ada")
    assert claim_buffers(large, QUEUES[:5], "agent") <= 40 + 4 * 5
    assert claim_buffers(large, QUEUES[:5], "ada") <= 60 + 8 * 5


def test_a_claim_does_not_read_deferred_todos(large: Session) -> None:
    load(large, min(PENDING, 100_000), "pending", "1 day", queues=["q0", "q1"])
    load(large, 5000, "claimed", "1 day", due_in="1 hour")
    large.execute("select pause_queue('agent', 'q0')")
    large.set_budget({"max_in_flight": 0}, "q1")
    assert claim_buffers(large, ["q0", "q1", "q2"]) <= 80
    assert claim_buffers(large, ["q0", "q1"], rows=0) <= 100


def test_a_busy_key_slows_down_neither_other_todos_nor_its_own(large: Session) -> None:
    large.rows("select load_keys(%s, 1)", min(PENDING, 100_000))
    holder = large.value("select id from claim_next('agent', 'worker', '{q2}')")
    assert claim_buffers(large, ["q2"]) <= 44
    assert fewest_buffers(large, "create_todo('agent', 'q2', 'Last', p_concurrency_key => 'key 0')") <= 80
    buffers = []
    for _ in range(3):
        following = large.value("select id from todos where key_holder_id = %s order by id limit 1", holder)
        buffers.append(measure(large, "complete('agent', %s, 'worker')", holder)[0])
        holder = large.value("select id from claim('agent', %s, 'worker')", following)
    assert min(buffers) <= 150


def test_a_claim_does_not_read_lower_priorities(large: Session) -> None:
    large.execute("select create_todo('agent', 'q3', 'Urgent', p_priority => 'high') from generate_series(1, 9)")
    assert claim_buffers(large, QUEUES[:5]) <= 40 + 4 * 5
    assert large.value("select count(*) from todos where priority = 'high' and state = 'claimed'") == 9
    assert claim_buffers(large, QUEUES[:5]) <= 40 + 8 * 5


def test_a_claim_does_not_read_all_expired_leases(large: Session) -> None:
    load(large, 10_000, "claimed", "1 day", due_in="-1 minute")
    assert claim_buffers(large, ["q0"]) <= 150


@pytest.mark.parametrize("status", ["claimed", "retrying", "scheduled"])
def test_due_todos_do_not_slow_down_claims_from_other_queues(large: Session, status: str) -> None:
    load(large, 20_000, status, "1 day", due_in="-1 minute", queues=["q0"])
    assert claim_buffers(large, ["q1"]) <= 60
    assert claim_buffers(large, QUEUES[1:6]) <= 120


def test_todos_from_an_open_webhook_do_not_slow_down_notifications(large: Session) -> None:
    load(large, 50_000, "pending", "1 day", queues=["short"], trust_mode="open")
    large.set_budget({"max_in_flight": 1}, "short")
    cycle = "claim_next('agent', 'w', '{short}') t, complete('agent', t.id, 'w')"
    assert fewest_buffers(large, cycle) <= 200
    assert fewest_buffers(large, "sweep_stalled()") <= 500


@pytest.mark.parametrize("status", ["blocked", "scheduled", "retrying", "claimed"])
def test_waiting_todos_do_not_slow_down_lists(large: Session, status: str) -> None:
    load(large, 30_000, status, "1 day", due_in="1 day", queues=["q0"])
    assert fewest_buffers(large, "list_todos('agent', 'q1', p_limit => 1)") <= 60
    if status != "claimed":  # Claims are in no index that is sorted by id, which keeps claiming fast.
        assert fewest_buffers(large, "list_todos('agent', 'q0', p_limit => 1)") <= 60


@pytest.mark.parametrize("in_one_call", [True, False])
def test_dependencies_cost_the_same_for_each_edge(db: Session, in_one_call: bool) -> None:
    def buffers_per_edge(count: int) -> float:
        after = [str(todo) for todo in db.create_todos(100)]
        todos = [{"queue": "inbox", "title": "Later", "after": after}] * count
        if in_one_call:
            buffers, _ = measure(db, "create_todos('agent', %s)", Jsonb(todos))
        else:
            call = "generate_series(1, %s) n, create_todo('agent', 'inbox', n::text, p_after => %s)"
            buffers, _ = measure(db, call, count, after)
        return buffers / (count * len(after))

    assert buffers_per_edge(150) < 1.5 * buffers_per_edge(15)


def test_an_expired_lease_is_found_among_running_ones(large: Session) -> None:
    load(large, 10_000, "claimed", "1 day", due_in="1 hour")
    load(large, 1, "claimed", "1 hour", due_in="-1 second")
    assert large.value("select reap_expired()") == 1
    assert fewest_buffers(large, "reap_expired()") <= 30 + 3 * len(QUEUES)


@pytest.mark.parametrize("disabled", ["hashjoin mergejoin material hashagg sort", "nestloop tidscan"])
def test_a_claim_keeps_its_limit_with_any_plan(db: Session, disabled: str) -> None:
    db.create_todos(50)
    db.create_todos(50, assignee="agent")
    db.execute("set jit = off")
    for method in disabled.split():
        db.execute(f"set enable_{method} = off")
    for owner in "worker", "agent":
        for limit in 1, 3:
            assert db.value("select count(*) from claim_next('agent', %s, p_limit => %s)", owner, limit) == limit
    assert db.value("select count(*) from todos where state = 'claimed'") == 8


@pytest.mark.parametrize(
    "begin", ["begin isolation level repeatable read; select 1", "begin; select claim_next('agent', 'idle')"]
)
def test_claims_stay_cheap_while_an_old_transaction_is_open(connect: Connect, begin: str) -> None:
    db, reader = connect(), connect()
    set_up(db)
    load(db, 21_000, "pending", "1 hour", queues=["q0"])
    reader.execute(begin)
    for _ in range(40):
        db.execute("""
            select complete_batch('agent', 'worker', array_agg(id))
            from claim_next('agent', 'worker', '{q0}', p_limit => 500)""")
    # No maintenance has run: the claims have moved the scan hints by themselves.
    assert min(measure(db, "claim_next('agent', 'worker', '{q0}')")[0] for _ in range(5)) <= 80
    db.set_budget({"max_claims_per_window": 100, "window": {"period": "day"}}, "q0")
    assert min(measure(db, "claim_next('agent', 'worker', '{q0}')")[0] for _ in range(5)) <= 120


def call_everything(db: Session, credential: str, token: str) -> dict[str, int]:
    """Calls each function on todos and returns its buffers. Everything is rolled back."""
    buffers = {}

    def check(call: str, *parameters: Any) -> None:
        buffers[call] = measure(db, call, *parameters)[0]

    def check_operation(name: str, **arguments: Any) -> None:
        call = f"call(%s, '{name}', %s) answer where not answer ? 'error'"
        buffers[f"call {name}"], rows = measure(db, call, credential, Jsonb(arguments))
        assert rows == 1, name

    def pending(queue: str = "short") -> str:
        return db.value("select id::text from create_todo('agent', %s, 'Work')", queue)

    def with_key(key: str) -> str:
        return db.value("select id::text from create_todo('agent', 'short', 'Work', p_concurrency_key => %s)", key)

    def claimed() -> dict[str, str]:
        todo = pending()
        return {"id": todo, "lease_token": db.value("select lease_token from claim('agent', %s, 'agent')", todo)}

    with db.transaction(force_rollback=True):
        check("claim_next('agent', 'idle', '{short}')")
        check("create_todo('agent', 'q0', 'New', p_idempotency_key => 'key')")
        check("create_todo('agent', 'q0', 'Duplicate', p_idempotency_key => 'key')")
        check("create_todos('agent', %s)", Jsonb([{"queue": "q0", "title": "Work", "idempotency_key": "other"}]))
        check("claim_next('agent', 'worker', '{q0}')")
        db.create_todos(2, "q1", assignee="agent")
        check("claim_next('agent', 'agent', '{q0,q1}', p_limit => 3)")
        check("claim('agent', %s, 'agent')", pending())
        for function in "heartbeat", "complete", "fail", "release":
            check(f"{function}('agent', %s, 'agent')", claimed()["id"])
            check_operation(function, **claimed())
        check("release('agent', %s, 'agent', p_available_at => now() + '1 hour')", claimed()["id"])
        check("complete_and_claim_next('agent', %s, 'agent', p_queues => '{short}')", claimed()["id"])
        check("complete_batch('agent', 'agent', %s)", [claimed()["id"], pending()])
        for function in "complete", "fail":
            todo = claimed()
            for _ in "first call", "repeated call":
                check(f"{function}('agent', %s, 'agent', p_lease_token => %s)", *todo.values())
        for function in "get_todo", "todo_history", "retry":
            check(f"{function}('agent', %s)", todo["id"])
        awaited = claimed()["id"]
        check("ask('agent', %s, 'agent', 'Merge?')", awaited)
        check("answer('agent', %s, 'Yes')", awaited)
        check("run('move_todo', %s)", Jsonb({"id": awaited, "queue": "q1"}))
        for call in "complete('agent', %s, 'agent') awaited", "complete_batch('agent', 'agent', array[%s::uuid])":
            awaited = claimed()["id"]
            check("create_todo('agent', 'q0', 'Last', p_after => %s)", [awaited])
            check(call, awaited)
        check("list_todos('agent', p_state => 'done', p_limit => 5)")
        check_operation("claim", id=todo["id"])
        check_operation("get_todo", id=todo["id"], field="result")
        check_operation("create_todo", queue="q0", title="Work", idempotency_key="third")
        check_operation("claim_next", queues=["q0"])
        check("receive_delivery(%s, %s, '{}')", token, uuid4().bytes)
        delivered = db.value("select receive_delivery(%s, '{}', '{}')", token)["todos"][0]["id"]
        check_operation("read_event", id=db.value("select event_id::text from get_todo('agent', %s)", delivered))
        check("take_hook_calls(1)")
        check("finish_hook_call('agent', %s, 1)", uuid4())
        check("reap_expired()")
        check("requeue_due_retries()")

        keyed = "create_todo('agent', 'short', 'Keyed', p_concurrency_key => 'new', p_priority => 'low'{})"
        debounced = keyed.format(", p_debounce_seconds => 5, p_idempotency_key => random()::text")
        check(keyed.format(""))
        check(debounced)
        check(f"{debounced} merged")
        first = db.value("select id::text from claim('agent', %s, 'agent')", with_key("pair"))
        second = with_key("pair")
        check("get_todo('agent', %s) blocked", second)
        check_operation("get_todo", id=second)
        check("set_priority('agent', %s, 'high')", second)
        check("complete('agent', %s, 'agent') with_key", first)
        check("cancel('agent', %s)", second)
        check("retry('agent', %s) with_key", second)
        check("cancel_by_key('agent', 'pair')")
        check("claim_next('agent', 'worker', '{q0,q1}') with_priorities")
    return buffers


@pytest.mark.parametrize(("todos", "command"), [(0, ""), (0, "vacuum analyze"), (5, "analyze"), (500, "analyze")])
def test_plans_made_for_small_tables_suit_large_ones(connect: Connect, todos: int, command: str) -> None:
    db, worker = connect(), connect()
    secrets = set_up(db)
    load(db, todos, "pending", "20 days")
    db.execute(command)
    for _ in range(7):  # PostgreSQL may keep a plan from its sixth use on.
        call_everything(worker, *secrets)

    load(db, 15_000, "dead_letter", "6 days")
    db.execute("select load_history()")
    load(db, 10_000, "done", "3 days")
    load(db, 10_000, "claimed", "1 day", due_in="1 hour")
    load(db, 15_000, "pending", "1 hour")
    db.execute("select load_keys(10000, 5000)")
    rounds = [call_everything(worker, *secrets) for _ in range(3)]
    buffers = {call: min(result[call] for result in rounds) for call in rounds[0]}
    print(buffers)
    assert {call: count for call, count in buffers.items() if count > 200} == {}


def test_a_list_reads_only_its_page(large: Session) -> None:
    for state in None, "pending", "claimed", "done", "failed":
        assert fewest_buffers(large, "list_todos('agent', 'q3', %s)", state) <= 10 * 50, state


def test_lists_and_searches_do_not_read_through_ended_todos(large: Session) -> None:
    def buffers(**arguments: str) -> int:
        return fewest_buffers(large, "run('list_todos', %s)", Jsonb(arguments))

    load(large, 500, "pending", "20 days", queues=["short"])
    assert buffers(queue="short", status="pending") <= 800
    assert buffers(status="done", sort="oldest") <= 800
    large.execute("analyze switchboard_private.todos")  # Otherwise the plan depends on the sample of the last one.
    assert buffers(status="done", search="nothing") <= 5000
    last = large.value("select id::text from todos where status = 'done' order by id desc offset 19999 limit 1")
    assert large.value("select run('list_todos', %s)", Jsonb({"search": last[-12:]}))["todos"][0]["id"] == last


def test_metrics_count_from_indexes(large: Session) -> None:
    large.execute("select pause_queue('agent', 'q0')")
    for collector in "queues", "totals", "admission", "notifications", "maintenance":
        buffers = fewest_buffers(large, "metrics(%s)", collector)
        print(f"{collector}: {buffers} buffers")
        assert buffers <= 40 * len(QUEUES) + PENDING // 30, collector


def test_revoking_leaves_the_backlog_to_maintenance(large: Session) -> None:
    credential = large.value("select rotate_credential('agent')")
    large.execute("select revoke_endpoint('agent')")
    assert large.value("select authenticate(%s, 'agent')", credential) is None
    assert large.rows("select * from claim_next('agent', 'worker')") == []
    assert large.value("select sum(pending) from queues") == PENDING - 1000


def test_the_overview_does_not_read_all_todos(large: Session) -> None:
    def buffers() -> int:
        return sum(fewest_buffers(large, "run(%s)", name) for name in ("list_problems", "list_queues", "list_claims"))

    def grow(count: int) -> int:
        for status, due_in in ("pending", None), ("claimed", "1 hour"), ("retrying", "1 hour"):
            load(large, count, status, "1 minute", due_in, queues=["short"])
        load(large, count, "dead_letter", "1 minute")
        large.execute("vacuum")
        return buffers()

    before = grow(2000)
    assert grow(8000) < 1.5 * before


def run_job(db: Session, job: str) -> int:
    start = time.monotonic()
    count = db.value(f"select {job}()")
    seconds = time.monotonic() - start
    print(f"{job}: {count} in {seconds:.3f} s")
    assert seconds < 1 or not FULL_SIZE  # The default run shares the machine with other tests.
    return count


def test_jobs_without_work_do_not_read_the_todos(large: Session) -> None:
    for job in JOBS * 5:  # Five rounds nudge all 20 queues.
        run_job(large, job)
    buffers = {job: fewest_buffers(large, f"{job}()") for job in JOBS}
    print(buffers)
    assert {job: count for job, count in buffers.items() if count > 100 + 15 * len(QUEUES)} == {}


def test_jobs_make_progress_on_a_large_backlog(large: Session) -> None:
    load(large, PENDING // 10, "claimed", "1 day", due_in="-1 minute")
    load(large, PENDING // 10, "retrying", "12 hours", due_in="-1 minute")
    large.execute(f"""
        insert into switchboard_private.activity (endpoint_id, happened_at, amount, queue, counter)
        select endpoint_id, created_at, 1, queue, 'created' from todos limit {2 * PENDING}""")
    large.rows("select update_endpoint('agent', p_retention_rows => %s)", PENDING)
    counts = {job: run_job(large, job) for job in JOBS}
    large.execute("select revoke_endpoint('agent')")
    counts["retire_endpoints"] = run_job(large, "retire_endpoints")
    for job in "aggregate_statistics", "prune", "reap_expired", "requeue_due_retries", "retire_endpoints":
        assert counts[job] >= 1000, job


def test_a_slow_job_stops_early_and_is_continued(db: Session) -> None:
    for _ in range(3):
        db.create_todos(1000)
    db.execute("""
        select revoke_endpoint('agent');
        create function tests.delay() returns trigger language plpgsql as 'begin perform pg_sleep(1); return null; end';
        create trigger delay after update on switchboard_private.todos execute function tests.delay()""")
    assert db.value("select retire_endpoints()") == 1000
    db.execute("drop function tests.delay cascade")
    while "retire_endpoints" in db.column("select due_jobs()"):
        db.execute("select retire_endpoints()")
    assert db.value("select sum(dead_letters) from queues") == 3000


def test_the_deliveries_of_a_webhook_are_listed_without_reading_others(large: Session) -> None:
    busy = large.value("select run('list_webhooks')")["webhooks"][0]["id"]
    for webhook, limit in (busy, 60), (str(uuid4()), 25), (None, 60):
        arguments = Jsonb({"webhook": webhook, "limit": 2})
        assert fewest_buffers(large, "run('list_events', %s)", arguments) < limit
