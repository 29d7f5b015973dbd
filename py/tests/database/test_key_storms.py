"""Storms on concurrency keys and debounce. Each call is one transaction, and an unexpected error fails the test."""

import random
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from itertools import count
from threading import Event
from typing import Any, NamedTuple

import psycopg
import pytest
from psycopg.types.json import Jsonb

from .model import ENDED, FOREVER, PRIORITIES
from .support import JOBS, Connect, Session, race

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("check_invariants", "fast_clock")]

QUEUES = ["inbox", "other"]
KEYS = [f"key {number}" for number in range(50)]

# The changes of one key are numbered in the order in which they happened, because each waits for the previous commit.
LOG_CHANGES = """
    create table tests.changes (number bigint generated always as identity primary key, key text, todo uuid,
        status text, is_new boolean, due_at timestamptz, called_at timestamptz, changed_at timestamptz);
    grant insert on tests.changes to public;
    create function tests.log_change() returns trigger language plpgsql as $$
    begin
        insert into tests.changes values (default, new.concurrency_key, new.id,
            coalesce(new.blocked_on, new.status::text), old.id is null, new.due_at,
            tests.fast(statement_timestamp()), tests.fast(clock_timestamp()));
        return null;
    end $$;
    create trigger log_change after insert or update of status on switchboard_private.todos
    for each row when (new.concurrency_key is not null) execute function tests.log_change()"""


@pytest.fixture
def fast_clock(db: Session) -> None:
    """A second passes in 10 ms, so that leases expire while their todos are being completed."""
    db.execute(f"""
        create function tests.fast(t timestamptz) returns timestamptz language sql
        return t + (t - '{db.value("select now()")}') * 100;
        create or replace function switchboard_private.now() returns timestamptz language sql
        return tests.fast(clock_timestamp())""")


@contextmanager
def maintenance(session: Session) -> Iterator[Event]:
    """Runs the jobs, and checks the invariants of live todos. The event is set if that fails."""
    finished = Event()

    def maintain() -> None:
        try:
            while not finished.wait(0.1):
                for job in JOBS:
                    session.execute(f"select {job}()")
                assert not session.rows("""
                    select * from switchboard_private.violations
                    where id = any (array(select id from switchboard_private.todos where finished_at is null))""")
        finally:
            finished.set()

    session.execute("set jit = off")
    with ThreadPoolExecutor() as pool:
        server = pool.submit(maintain)
        try:
            yield finished
        finally:
            finished.set()
            server.result()


class Change(NamedTuple):
    number: int
    key: str
    todo: Any
    status: str  # for a blocked todo, blocked_on
    is_new: bool
    due_at: datetime | None
    called_at: datetime
    changed_at: datetime


class Request(NamedTuple):
    """A todo asked for its key between two times. Without a start time, it asked with a change."""

    earliest: datetime
    latest: datetime
    change: Change | None = None

    def is_before(self, other: "Request") -> bool:
        a, b = self.change, other.change
        if a and b and (a.called_at != b.called_at or (a.is_new and b.is_new)):
            return a.number < b.number
        return self.latest < other.earliest


def check_key(changes: list[Change]) -> None:
    """One todo has the key at a time, and nobody who waits for it has asked before that one."""
    holder, requests, statuses = None, {}, {}
    for change in changes:
        todo, previous = change.todo, statuses.get(change.todo)
        statuses[todo] = change.status
        if change.status in (*ENDED, "answer", "todos"):
            holder = None if todo == holder else holder
            requests.pop(todo, None)
        elif todo == holder:
            assert change.status != "key", f"It lost its key: {change}"
        elif change.status == "scheduled":
            # The call that completes a dependency may not have the key's lock, and nobody knows when it commits.
            latest = FOREVER if previous == "todos" else max(change.due_at, change.changed_at)
            requests[todo] = Request(change.due_at, latest)
        elif change.status == "key":  # A merge can end the delay of a scheduled todo early.
            earliest, latest, first = requests.get(todo, Request(FOREVER, FOREVER, change))
            requests[todo] = Request(min(earliest, change.called_at), min(latest, change.changed_at), first)
        else:
            assert holder is None, f"{holder} still has the key: {change}"
            holder, request = todo, requests.pop(todo)
            earlier = {other: r for other, r in requests.items() if r.is_before(request)}
            assert not earlier, f"{change} with {request} went ahead of {earlier}"


class Storm:
    """What the sessions do, and the todos that they have created."""

    def __init__(self) -> None:
        self.created, self.calls = [], Counter()

    def call(self, db: Session, call: str, *parameters: Any, allowed: tuple = ("SB409",)) -> list[tuple]:
        """A conflict means that another session was faster, or that the lease has expired."""
        try:
            rows = db.rows(f"select {call}", *parameters)
        except psycopg.Error as error:
            if error.sqlstate not in allowed:
                raise
            return []
        self.calls[call.split("(")[0].split()[-1]] += 1
        return rows

    def recent(self, count: int) -> list[str]:
        return [str(todo) for todo in random.sample(self.created[-100:], min(count, len(self.created)))]

    def new_todo(self, now: datetime, keys: list[str]) -> dict:
        todo = {"queue": random.choice(QUEUES), "title": "Work", "priority": random.choice(PRIORITIES)}
        todo |= {"concurrency_key": random.choice(keys), "max_attempts": random.choice([1, 2, 3])}
        options = [
            {"after": self.recent(random.randint(1, 2))},
            {"available_at": datetime.fromtimestamp(now.timestamp() + random.uniform(0, 60), now.tzinfo).isoformat()},
            {"debounce_seconds": random.choice([0, 30])},
            {"idempotency_key": str(random.randrange(100))},
        ]
        return todo | random.choice([*options, *[{}] * 6])

    def create(self, db: Session) -> None:
        now, keys = db.value("select clock()"), random.sample(KEYS, 4)
        if random.random() < 0.7:
            todo = self.new_todo(now, keys)
            arguments = ", ".join(f"p_{name} => %s" for name in todo)
            rows = self.call(db, f"id, created from create_todo('agent', {arguments})", *todo.values(), allowed=())
        else:
            batch = [self.new_todo(now, keys) for _ in range(random.randint(2, 8))]
            rows = self.call(db, "* from create_todos('agent', %s)", Jsonb(batch), allowed=())
        self.created.extend(todo for todo, created in rows if created)

    def work(self, db: Session) -> bool:
        queues, lease = random.choice([None, None, ["inbox"], ["other"]]), random.choice([1, 20, 100, 100, 100])
        claim = "id, lease_token from claim_next('agent', 'w', %s, %s, %s)"
        todos = self.call(db, claim, queues, lease, random.choice([1, 1, 5]), allowed=())
        if len(todos) > 1 and random.random() < 0.5:
            self.call(db, "complete_batch('agent', 'w', %s, %s)", *map(list, zip(*todos, strict=True)), allowed=())
        else:
            for todo in todos:
                self.end_attempt(db, todo)
        return bool(todos)

    def end_attempt(self, db: Session, todo: tuple) -> None:
        arguments = "'agent', %s, 'w', p_lease_token => %s"
        calls = {
            f"complete({arguments})": 8,
            f"id, lease_token from complete_and_claim_next({arguments}, p_lease_ttl_seconds => 100)": 4,
            f"fail({arguments})": 2,
            f"release({arguments})": 1,
            f"release({arguments}, p_available_at => clock() + '10 seconds')": 1,
            f"ask({arguments}, p_question => 'Continue?')": 1,
            f"heartbeat({arguments}, p_lease_ttl_seconds => 5)": 1,  # and then the worker crashes
        }
        (call,) = random.choices(list(calls), list(calls.values()))
        for row in self.call(db, call, *todo):
            if "claim_next" in call:
                self.end_attempt(db, row)

    def interfere(self, db: Session) -> None:
        queue, todos = random.choice(QUEUES), self.recent(5)
        if not todos:
            return
        match random.randrange(12):
            case 0 | 1:
                self.call(db, "cancel('agent', %s)", todos[0])
            case 2:
                self.call(db, "cancel_by_key('agent', %s)", random.choice(KEYS), allowed=())
            case 3:
                self.call(db, "run('cancel', %s)", Jsonb({"id": todos[0], "force": True}))
            case 4:
                action = random.choice(["cancel", "retry", "release"])
                self.call(db, "run('change_todos', %s)", Jsonb({"ids": todos, "action": action}), allowed=())
            case 5 | 6:
                self.call(db, "retry('agent', %s)", todos[0])
            case 7:
                self.call(db, "retry_failed('agent', %s)", queue, allowed=("SB409", "SB503"))
            case 8:
                self.call(db, "set_priority('agent', %s, %s)", todos[0], random.choice(PRIORITIES))
            case 9:
                self.call(db, "run('move_todo', %s)", Jsonb({"id": todos[0], "queue": queue}))
            case 10:
                claim = "id, lease_token from claim('agent', %s, 'w', 100)"
                for todo in self.call(db, claim, todos[0], allowed=("SB409", "SB429", "SB503")):
                    self.end_attempt(db, todo)
            case 11:
                self.help_blocked_todos(db)

    def help_blocked_todos(self, db: Session) -> None:
        """Answers the questions, and retries what others wait for. It leaves those that wait for a key alone."""
        for todo in db.column("select id from switchboard_private.todos where asked_at is not null"):
            self.call(db, "answer('agent', %s, 'Yes')", todo)
        for todo in db.column("""
                select distinct awaited.id from switchboard_private.todos t
                join switchboard_private.dependencies d on d.todo_id = t.id
                join switchboard_private.todos awaited on awaited.id = d.after_id
                where t.status = 'blocked' and awaited.status in ('canceled', 'dead_letter')"""):
            self.call(db, "retry('agent', %s)", todo)

    def step(self, size: int, db: Session) -> bool:
        """Creates when there is no work, so that keys are often free. Returns whether to go on."""
        if random.random() < 0.15:
            self.interfere(db)
        elif not self.work(db):
            self.create(db)
        return len(self.created) < size

    def finish(self, db: Session) -> None:
        """Works until nothing is left but blocked todos."""
        query = "select exists (select from todos where status in ('pending', 'scheduled', 'claimed', 'retrying'))"
        while self.help_blocked_todos(db) or db.value(query):
            db.execute("select refresh_scan_hints()")
            while todos := db.column("select id from claim_next('agent', 'w', null, 86400, 100)"):
                db.rows("select complete_batch('agent', 'w', %s)", todos)


def repeat(sessions: list[Session], step: Callable[[Session], bool], stop: Event) -> None:
    """Each session repeats the step while it returns true. An error stops all of them."""

    def run(session: Session) -> list:
        try:
            while not stop.is_set() and step(session):
                pass
        except BaseException:
            stop.set()
            raise
        return []

    race(sessions, run)


@pytest.mark.parametrize("size", [1000, pytest.param(20_000, marks=[pytest.mark.stress, pytest.mark.timeout(1800)])])
def test_32_sessions_keep_the_order_of_50_keys(db: Session, connect: Connect, size: int) -> None:
    db.execute(LOG_CHANGES)
    db.execute("select add_notify_hook()")
    db.set_budget({"max_in_flight": 20}, "other")
    storm, sessions = Storm(), [connect() for _ in range(32)]
    with maintenance(connect()) as stop:
        repeat(sessions, partial(storm.step, size // 10), stop)
        db.execute("select clear_admission_policy('agent', 'other')")  # A budget makes claims take turns.
        repeat(sessions, partial(storm.step, size), stop)
    storm.finish(db)

    assert db.rows("select id, blocked_on from todos where finished_at is null") == []
    changes = defaultdict(list)
    for change in map(Change._make, db.rows("select * from changes order by number")):
        changes[change.key].append(change)
    for key in KEYS:
        check_key(changes[key])
    outcomes = dict(db.rows("select outcome, count(*) from attempts group by 1"))
    print(dict(storm.calls), outcomes)
    assert set(outcomes) >= {"done", "failed", "released", "asked", "expired"}


def test_each_of_1000_debounced_payloads_comes_with_one_claim(db: Session, connect: Connect) -> None:
    numbers, stored_in, received = count(), {}, []
    producers, workers = [connect() for _ in range(6)], [connect() for _ in range(6)]

    def produce(session: Session) -> bool:
        batch = [number for _ in range(random.choice([1, 1, 1, 3])) if (number := next(numbers)) < 1000]
        todos = [
            {"queue": "inbox", "title": "Work", "payload": number, "priority": random.choice(PRIORITIES)}
            | {"concurrency_key": random.choice(KEYS[:5]), "debounce_seconds": random.choice([0, 0, 1, 3])}
            for number in batch
        ]
        if len(todos) == 1:
            ids = [
                session.value("select run('create_todo', %s) #>> '{todo,id}'", Jsonb(todos[0] | {"endpoint": "agent"}))
            ]
        else:
            ids = session.column("select id::text from create_todos('agent', %s)", Jsonb(todos))
        stored_in.update(zip(batch, ids, strict=True))
        return bool(batch)

    def work(session: Session) -> bool:
        is_last_round = len(stored_in) == 1000
        for todo, payload, merged in session.rows(
            "select id, payload, merged from claim_next('agent', 'w', null, 86400)"
        ):
            received.extend((number, str(todo)) for number in [*(part["payload"] for part in merged or []), payload])
            session.rows("select complete('agent', %s, 'w')", todo)
        return not is_last_round or session.value("select exists (select from todos where status <> 'done')")

    with maintenance(connect()) as stop:
        repeat(producers + workers, lambda session: produce(session) if session in producers else work(session), stop)

    assert sorted(received) == sorted(stored_in.items())
    assert len(received) == 1000
    assert 5 < len(set(stored_in.values())) < 1000, "Merges and claims did not race."
