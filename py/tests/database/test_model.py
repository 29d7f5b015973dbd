"""Random sequences of calls, clock moves, changes of settings and maintenance, compared with model.py.

To add a feature, describe it in model.py, and add a rule or an argument here. Add what a todo shows of it to Shown.
A failure prints the calls that led to it. `make stress` runs other sequences each time, and many more.
"""

import json
import random
import sys
import time
from collections.abc import Callable
from copy import copy, deepcopy
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import psycopg
import pytest
from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)
from psycopg.types.json import Jsonb

from .model import ENDED, FAILED, FOREVER, FREE_RELEASES, PRIORITIES, Lease, Model, RefusedError, Todo, refuse
from .support import JOBS, Session

START = datetime(2030, 1, 7, 22, 58, tzinfo=UTC)
SLUGS, QUEUES = ["main", "side"], ["inbox", "other"]
ASSIGNEE = "ada"
OWNERS = ["worker", f"{ASSIGNEE}/1"]
HOUR, DAY = 3600, 86400
REFUSED = object()
CLAIMED = "name_of(title, merged), lease_token"


def as_json(value: Any) -> Jsonb:
    return Jsonb(value, dumps=partial(json.dumps, default=str))


def choice(*values: Any) -> st.SearchStrategy:
    """A value that is repeated is more likely. A failing sequence is simplified towards the first."""
    return st.sampled_from(values)


def todo_rule(is_suitable: Callable[[Model, Todo], object], **arguments: st.SearchStrategy) -> Callable:
    """A rule for one todo, passed as name. It is mostly a suitable one, and sometimes any."""

    def suitable(machine: "Machine") -> list[str]:
        return [name for name, todo in machine.model.todos.items() if is_suitable(machine.model, todo)]

    def choose(machine: "Machine") -> st.SearchStrategy:
        names, every = suitable(machine), machine.model.todos
        return choice(*names * (6 * len(every) // len(names)), *every)

    return lambda method: precondition(suitable)(rule(name=st.runner().flatmap(choose), **arguments)(method))


def is_claimable(model: Model, todo: Todo) -> bool:
    return model.is_pending_or_due(todo) and todo in model.ready(todo.endpoint, OWNERS[1], None)


def is_workable(model: Model, todo: Todo) -> bool:
    return todo.status == "claimed" or is_claimable(model, todo)


def has_status(*statuses: str) -> Callable:
    return lambda model, todo: todo.status in statuses


slugs = choice("main", "main", "main", "main", "side")
queues = choice("inbox", "inbox", "other")
queue_lists = choice(None, None, ["inbox"], ["other"], ["other", "inbox"])
owners = choice(*OWNERS)
lease_seconds = choice(None, 30, 60, HOUR)
delays = choice(None, None, None, None, -30, 30, HOUR)
proofs = choice(*["its token"] * 6, "no token", "an earlier token", "no new claim", "another owner")
question_ages = choice(None, 0, 1)
budgets = st.fixed_dictionaries(
    {
        "max_in_flight": choice(None, None, None, 0, 3, 3, 2, 2, 2, 1, 1, 1),
        "max_claims_per_window": choice(*[None] * 6, 0, 2, 8, 5, 5, 3, 3),
        "period": choice("hour", "hour", "day"),
    }
)
priorities = choice("normal", "normal", "normal", "high", "low")
ordinary_todos = st.fixed_dictionaries(
    {
        "queue": queues,
        "idempotency_key": choice(None, None, None, "key", "key", "another key"),
        "assignee": choice(None, None, None, ASSIGNEE),
        "max_attempts": choice(2, 1, 3),
        "delay": delays,
        "after": choice((), (), (), (), (0,), (1,), (0, 2), (3, 4)),  # counted from the newest todo
        "priority": priorities,
        "concurrency_key": choice(None, None, "a", "a", "a", "b"),
        "debounce_seconds": choice(*[None] * 30, 30),  # mostly invalid here
    }
)
debounced_todos = st.fixed_dictionaries(
    {
        "queue": choice(*["inbox"] * 5, "other"),
        "idempotency_key": choice(None, None, None, "key", "another key"),
        "assignee": choice(*[None] * 7, ASSIGNEE),
        "instructions": choice(*[None] * 7, "Review it."),
        "priority": priorities,
        "concurrency_key": choice("a", "a", "a", "b"),
        "debounce_seconds": choice(0, 30, 30, 3),
    }
)
new_todos = choice(ordinary_todos, ordinary_todos, debounced_todos).flatmap(lambda todos: todos)
endpoint_settings = st.one_of(
    st.fixed_dictionaries({name: choice(*values)})
    for name, values in {
        "queues": [QUEUES, QUEUES, ["inbox"], ["other"]],
        "lease_ttl_seconds": [30, 300],
        "max_claim_seconds": [60, 90, DAY],
        "retention_days": [1, 30],
        "retention_rows": [1, 2, 0],
    }.items()
)


class Shown(NamedTuple):
    """What the database and the model must agree on."""

    queue: str
    status: str
    blocked_on: str | None
    attempt: int
    due_at: datetime | None
    finished_at: datetime | None
    owner: str | None
    progress: str | None
    priority: str
    cancel_requested: bool
    titles: list[str]
    history: list[list]

    @classmethod
    def of(cls, todo: Todo) -> "Shown":
        shown = cls(*(getattr(todo, name) for name in cls._fields))
        return shown._replace(due_at=None if todo.blocked_on else todo.due_at, history=[*map(list, todo.history)])


SHOWN = """
    select name_of(title, merged), queue, status, blocked_on, attempt,
           coalesce(available_at, lease_expires_at, next_retry_at), finished_at,
           case when status = 'claimed' then owner end, case when status = 'claimed' then progress end,
           priority, cancel_requested, jsonb_path_query_array(coalesce(merged, '[]'), '$.title') || to_jsonb(title),
           array(select jsonb_build_array(a.owner, a.outcome, a.progress) from attempts a
                 where a.todo_id = t.id order by a.number)
    from todos t"""


def check_claimed(model: Model, claimed: list[str], slug: str, owner: str, queues: list[str] | None) -> None:
    ready = model.ready(slug, owner, queues)
    names = [todo.name for todo in ready]
    message = f"At {model.now}, {owner} gets {claimed} from {slug}, {queues or 'all queues'}. Ready: {names}"
    assert claimed or not ready, message
    if not set(claimed) <= set(names):  # The claim may have ended an expired attempt, and so passed on a key.
        later = deepcopy(model)
        for todo in filter(later.is_due, later.find(endpoint=slug)):
            later.requeue(todo)
        later.end_call()
        assert set(claimed) <= {todo.name for todo in later.ready(slug, owner, queues)}, message
    elif claimed:
        got, pending = [model.todos[name] for name in claimed], [t for t in ready if t.status == "pending"]
        assert not any(all(todo.rank < other.rank for other in got) for todo in pending), message
        if all(todo.queued_at for todo in ready) and not any(map(model.is_due, model.find(endpoint=slug))):
            assert not any(all(map(todo.goes_before, got)) for todo in ready), message


class Machine(RuleBasedStateMachine):
    """Todos are named by their titles, t1, t2 and so on."""

    def __init__(self, db: Session) -> None:
        super().__init__()
        self.db, self.model = db, Model(START, SLUGS, QUEUES)
        self.ids: dict[str, Any] = {}
        self.tokens: dict[tuple[str, int], str] = {}  # by todo and number of the claim
        self.advance_clock(0)
        db.execute("call delete_all_people(); select setseed(0)")
        for slug in SLUGS:
            db.rows("select create_endpoint(%s, %s, %s)", slug, QUEUES, ASSIGNEE)

    # Calling the database

    def call(self, function: str, columns: str = "", **arguments: Any) -> list[tuple]:
        named = ", ".join(f"p_{name} => %s" for name in arguments)
        return self.db.rows(f"select {columns} from {function}({named})", *arguments.values())

    def compare(self, transition: Callable[[], Any], function: str, columns: str = "", **arguments: Any) -> tuple:
        """Both must accept the call, or refuse it for the same reason. Returns both results, or REFUSED."""
        try:
            expected = transition()
        except RefusedError as refusal:
            codes = refusal.args
        else:
            self.model.end_call()
            return expected, self.call(function, columns, **arguments)
        with pytest.raises(psycopg.DatabaseError, check=lambda error: error.sqlstate[:2] == "SB") as caught:
            self.call(function, **arguments)
        assert json.loads(caught.value.diag.message_detail)["code"] in codes
        return REFUSED, REFUSED

    def compare_operation(self, transition: Callable[[], Any], operation: str, todo: Todo, **arguments: Any) -> None:
        given = {name: value for name, value in arguments.items() if value is not None}
        self.compare(transition, "run", operation=operation, arguments=Jsonb({"id": str(self.ids[todo.name])} | given))

    def address(self, todo: Todo) -> dict:
        return {"endpoint": todo.endpoint, "id": self.ids[todo.name]}

    def as_worker(self, name: str, proof: str) -> tuple[Todo, Lease, dict]:
        """The todo, the lease of its last claim or a wrong one, and the arguments that pass it.

        Usually claims a ready todo first. Otherwise, few sequences would get to a second attempt.
        """
        todo = self.model.todos[name]
        if todo.status != "claimed" and is_claimable(self.model, todo) and proof != "no new claim":
            self.claim(name, OWNERS[1], 60)
        number = todo.claims - (proof == "an earlier token")
        owner = [OWNERS[0], *(attempt.owner for attempt in todo.history), todo.owner][max(number, 0)]
        lease = Lease("stranger" if proof == "another owner" else owner, None if proof == "no token" else number)
        token = None if lease.number is None else self.tokens.get((name, number), "unknown")
        return todo, lease, self.address(todo) | {"owner": lease.owner, "lease_token": token}

    def read_todos(self) -> dict[str, Shown]:
        return {name: Shown(*fields) for name, *fields in self.db.rows(SHOWN)}

    def after(self, seconds: float | None) -> datetime | None:
        return None if seconds is None else self.model.now + timedelta(seconds=seconds)

    def follow_requeues(self, *slugs: str) -> None:
        """Claims and maintenance may put back any todo whose time has come. The database tells which they chose."""
        shown = self.read_todos()
        for todo in self.model.todos.values():
            if todo.endpoint in slugs and self.model.is_due(todo) and shown.get(todo.name) != Shown.of(todo):
                self.model.requeue(todo)
        self.model.end_call()

    def record_claim(self, name: str, token: str, owner: str, seconds: int | None) -> None:
        self.model.claim(self.model.todos[name], owner, seconds)
        self.tokens[name, self.model.todos[name].claims] = token

    def follow_claims(self, rows: list, slug: str, owner: str, queues: Any, seconds: Any, limit: int) -> None:
        model = self.model
        pending = [todo.name for todo in model.ready(slug, owner, queues) if todo.status == "pending"]
        check_claimed(model, [name for name, _ in rows], slug, owner, queues)
        assert len(rows) <= limit

        self.follow_requeues(slug)
        for name, token in rows:
            self.record_claim(name, token, owner, seconds)

        for left in (model.todos[name] for name in pending if name not in dict(rows)):
            has_room = model.budget_status(slug, left.queue) == "open"
            assert len(rows) == limit or not has_room, f"{left.name} was left."
            for got in (model.todos[name] for name in pending if name in dict(rows)):
                if got.queue == left.queue:
                    came_back = not (left.key or left.queued_at or got.assignee) and got.queued_at
                    is_passed = left.goes_before(got) or (
                        came_back and left.rank == got.rank and left.created_at < got.created_at
                    )
                else:
                    is_passed = has_room and left.rank < got.rank
                assert not is_passed, f"{got.name} was claimed before {left.name}."

    # Producers

    def prepare_todo(self, slug: str, delay: int | None = None, after: tuple = (), **fields: Any) -> tuple[Todo, dict]:
        name, newest_first = f"t{len(self.ids) + 1}", list(self.model.todos)[::-1]
        self.ids[name] = None
        parents = tuple(newest_first[index] for index in after if index < len(newest_first))
        todo = Todo(name, slug, due_at=self.after(delay), after=parents, **fields)
        return todo, fields | {"title": name, "available_at": todo.due_at, "after": [self.ids[p] for p in parents]}

    def record_ids(self, expected: Any, rows: Any) -> None:
        if rows is not REFUSED:
            for (name, is_new), (todo_id, created) in zip(expected, rows, strict=True):
                self.ids[name] = self.ids[name] or todo_id
                assert (todo_id, created) == (self.ids[name], is_new)
        self.follow_requeues(*SLUGS)
        self.advance_clock(0.001)  # so that no two todos have the same age

    @initialize(
        todos=st.lists(new_todos, min_size=3, max_size=6),
        budget=budgets,
        max_claim_seconds=choice(DAY, 90),
        claims=choice(0, 1, 3, 3),
    )
    def start(self, todos: list[dict], budget: dict, max_claim_seconds: int, claims: int) -> None:
        """Hypothesis leaves out some rules in each run, so a run cannot rely on them for its first todos."""
        for fields in todos:
            self.create_todo("main", fields)
        self.set_budget("main", "inbox", budget)
        self.update_endpoint("main", {"max_claim_seconds": max_claim_seconds})
        if claims:
            self.claim_next("main", OWNERS[1], None, 60, claims)

    @rule(slug=slugs, fields=new_todos)
    def create_todo(self, slug: str, fields: dict) -> None:
        self.advance_clock(0.001)
        todo, arguments = self.prepare_todo(slug, **fields)
        self.record_ids(
            *self.compare(lambda: self.model.create([todo]), "create_todo", "id, created", endpoint=slug, **arguments)
        )

    @rule(slug=slugs, batch=st.lists(new_todos, min_size=1, max_size=4))
    def create_todos(self, slug: str, batch: list[dict]) -> None:
        self.advance_clock(0.001)
        todos, arguments = zip(*(self.prepare_todo(slug, **fields) for fields in batch), strict=True)
        given = as_json(arguments)
        self.record_ids(
            *self.compare(lambda: self.model.create(todos), "create_todos", "id, created", endpoint=slug, todos=given)
        )

    # Workers

    @rule(slug=slugs, owner=owners, queues=queue_lists, seconds=lease_seconds, limit=choice(1, 2, 5))
    def claim_next(self, slug: str, owner: str, queues: Any, seconds: int | None, limit: int) -> None:
        if not self.model.is_active(slug):
            queues = None
        arguments = {"endpoint": slug, "owner": owner, "queues": queues, "lease_ttl_seconds": seconds, "limit": limit}
        _, rows = self.compare(
            lambda: refuse(forbidden=not self.model.is_granted(slug, *queues or [])),
            "claim_next",
            CLAIMED,
            **arguments,
        )
        if rows is not REFUSED:
            self.follow_claims(rows, slug, owner, queues, seconds, limit)

    @todo_rule(is_claimable, owner=owners, seconds=lease_seconds)
    def claim(self, name: str, owner: str, seconds: int | None) -> None:
        todo = self.model.todos[name]
        arguments = self.address(todo) | {"owner": owner, "lease_ttl_seconds": seconds}
        _, rows = self.compare(lambda: self.model.check_claim(todo, owner), "claim", "lease_token", **arguments)
        if rows is not REFUSED:
            self.follow_requeues(todo.endpoint)
            self.record_claim(name, rows[0][0], owner, seconds)

    @rule(slug=slugs, queue=queues)
    def admit_claim(self, slug: str, queue: str) -> None:
        _, rows = self.compare(
            lambda: self.model.check_admission(slug, queue), "admit_claim", endpoint=slug, queue=queue
        )
        if rows is not REFUSED:
            self.follow_requeues(slug)
            self.model.charge(slug, queue)

    @todo_rule(is_workable, proof=proofs, seconds=lease_seconds, progress=choice(None, "half"), wait=choice(0, 45, 90))
    def heartbeat(self, name: str, proof: str, seconds: int | None, progress: str | None, wait: int) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        self.advance_clock(wait)
        arguments |= {"lease_ttl_seconds": seconds, "progress": progress}
        self.compare(lambda: self.model.heartbeat(todo, lease, seconds, progress), "heartbeat", **arguments)

    @todo_rule(is_workable, proof=proofs, times=choice(1, 2))
    def complete(self, name: str, proof: str, times: int) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        for _ in range(times):
            _, rows = self.compare(lambda: self.model.complete(todo, lease), "complete", "state", **arguments)
            assert rows in (REFUSED, [("done",)])

    @todo_rule(is_workable, proofs=st.lists(proofs, min_size=1, max_size=3))
    def complete_batch(self, name: str, proofs: list[str]) -> None:
        others = sorted(self.model.todos.values(), key=lambda todo: not is_workable(self.model, todo))
        names = dict.fromkeys([name, *(todo.name for todo in others)])
        calls = list(map(self.as_worker, names, proofs))
        slug, owner = calls[0][0].endpoint, calls[0][1].owner
        ids, tokens = ([arguments[key] for *_, arguments in calls] for key in ("id", "lease_token"))
        rows = self.call("complete_batch", "outcome", endpoint=slug, owner=owner, ids=ids, lease_tokens=tokens)
        for (todo, lease, _), (outcome,) in zip(calls, rows, strict=True):
            try:
                refuse(not_found=todo.endpoint != slug)
                self.model.complete(todo, lease._replace(owner=owner))
                allowed = ("done",)
            except RefusedError as refusal:
                allowed = refusal.args
            assert outcome in allowed
        self.model.end_call()

    @todo_rule(is_workable, proof=proofs, seconds=lease_seconds)
    def complete_and_claim_next(self, name: str, proof: str, seconds: int | None) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        arguments["lease_ttl_seconds"] = seconds
        _, rows = self.compare(
            lambda: self.model.complete(todo, lease), "complete_and_claim_next", CLAIMED, **arguments
        )
        if rows is not REFUSED:
            self.follow_claims(rows, todo.endpoint, lease.owner, None, seconds, 1)

    @todo_rule(is_workable, proof=proofs, retry=choice(True, True, False), times=choice(1, 2))
    def fail(self, name: str, proof: str, retry: bool, times: int) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        arguments |= {"retry": retry, "result": Jsonb({"error": "discarded"})}  # 1.0 took this result for a discard
        for _ in range(times):
            _, rows = self.compare(lambda: self.model.fail(todo, lease, retry), "fail", "state", **arguments)
            assert rows in (REFUSED, [("failed",)])

    @todo_rule(is_workable, proof=proofs, delay=delays)
    def release(self, name: str, proof: str, delay: int | None) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        start = self.after(delay)
        self.compare(lambda: self.model.release(todo, lease, start), "release", available_at=start, **arguments)

    @todo_rule(lambda model, todo: todo.max_attempts == 1 and is_workable(model, todo))
    def use_up_releases(self, name: str) -> None:
        todo, *_ = self.as_worker(name, "its token")
        while todo.status == "claimed" and todo.releases <= FREE_RELEASES:
            self.release(name, "its token", None)
            self.claim(name, OWNERS[1], None)

    @todo_rule(is_workable, proof=proofs, answers=st.lists(question_ages, max_size=2))
    def ask(self, name: str, proof: str, answers: list[int | None]) -> None:
        todo, lease, arguments = self.as_worker(name, proof)
        self.compare(lambda: self.model.ask(todo, lease), "ask", question="Continue?", **arguments)
        for questions_ago in answers:
            self.answer(name, questions_ago)

    # People

    @todo_rule(lambda model, todo: todo.blocked_on == "answer", questions_ago=question_ages)
    def answer(self, name: str, questions_ago: int | None) -> None:
        todo = self.model.todos[name]
        number = None if questions_ago is None else max(todo.claims - questions_ago, 0) or 99
        arguments = self.address(todo) | {"answer": "Yes", "question_number": number}
        self.compare(lambda: self.model.answer(todo, number), "answer", **arguments)

    @todo_rule(
        is_workable, action=choice("complete", "fail", "release", "heartbeat"), claimed_ago=choice(None, 0, 0, 30)
    )
    def force(self, name: str, action: str, claimed_ago: int | None) -> None:
        todo, *_ = self.as_worker(name, "its token")
        claimed_at = self.after(claimed_ago and -claimed_ago)
        arguments = {"force": True, "claimed_at": claimed_at and claimed_at.isoformat()}
        self.compare_operation(lambda: self.model.force(todo, action, claimed_at), action, todo, **arguments)

    @todo_rule(has_status(*FAILED))
    def retry(self, name: str) -> None:
        todo = self.model.todos[name]
        self.compare(lambda: self.model.retry(todo), "retry", **self.address(todo))

    @todo_rule(has_status(*FAILED))
    def retry_failed(self, name: str) -> None:
        slug, queue = self.model.todos[name].endpoint, self.model.todos[name].queue
        count, rows = self.compare(
            lambda: self.model.retry_failed(slug, queue), "retry_failed", "*", endpoint=slug, queue=queue
        )
        assert rows in (REFUSED, [(count,)])

    @todo_rule(lambda model, todo: todo.status != "done")
    def cancel(self, name: str) -> None:
        todo = self.model.todos[name]
        self.compare(lambda: self.model.cancel(todo), "cancel", **self.address(todo))

    @todo_rule(is_workable, force=choice(False, False, False, True))
    def cancel_a_claim(self, name: str, force: bool) -> None:
        todo, *_ = self.as_worker(name, "its token")
        self.compare_operation(lambda: self.model.cancel(todo, force), "cancel", todo, force=force)

    @todo_rule(lambda model, todo: todo.key and todo.status == "claimed")
    def cancel_by_key(self, name: str) -> None:
        slug, key = self.model.todos[name].key or ("side", "a")
        count, rows = self.compare(
            lambda: self.model.cancel_by_key((slug, key)), "cancel_by_key", "*", endpoint=slug, concurrency_key=key
        )
        assert rows == [(count,)]

    @todo_rule(has_status("pending", "scheduled", "blocked", *FAILED), priority=choice(*PRIORITIES))
    def set_priority(self, name: str, priority: str) -> None:
        todo = self.model.todos[name]
        arguments = self.address(todo) | {"priority": priority}
        self.compare(lambda: self.model.set_priority(todo, priority), "set_priority", **arguments)

    @todo_rule(has_status("pending", "scheduled", "blocked", *FAILED), queue=choice(*QUEUES))
    def move_todo(self, name: str, queue: str) -> None:
        todo = self.model.todos[name]
        self.compare_operation(lambda: self.model.move(todo, queue), "move_todo", todo, queue=queue)

    # Settings

    def update_queue(self, slug: str, queue: str, changes: dict, function: str, **arguments: Any) -> None:
        if not self.model.endpoints[slug].revoked:
            arguments |= {"endpoint": slug, "queue": queue}
            self.compare(lambda: self.model.update_queue(slug, queue, **changes), function, **arguments)

    @rule(slug=slugs, queue=queues, budget=budgets)
    def set_budget(self, slug: str, queue: str, budget: dict) -> None:
        if budget["max_claims_per_window"] is None:
            budget = budget | {"period": None}
        policy = {name: limit for name, limit in budget.items() if isinstance(limit, int)}
        if budget["period"]:
            policy["window"] = {"period": budget["period"]}
        if policy:
            self.update_queue(slug, queue, budget, "set_admission_policy", policy=Jsonb(policy))
        else:
            self.update_queue(slug, queue, budget, "clear_admission_policy")

    @rule(slug=slugs, queue=queues, pause=choice("resume", "resume", "resume", 30, 30, HOUR, None))
    def pause_or_resume(self, slug: str, queue: str, pause: Any) -> None:
        if pause == "resume":
            self.update_queue(slug, queue, {"paused_until": None}, "resume_queue")
        else:
            until = self.after(pause)
            self.update_queue(slug, queue, {"paused_until": until or FOREVER}, "pause_queue", until=until)

    @rule(slug=slugs, changes=endpoint_settings)
    def update_endpoint(self, slug: str, changes: dict) -> None:
        fields = {"grant" if name == "queues" else name: value for name, value in changes.items()}
        if changes.get("expires_at") == FOREVER:
            changes = changes | {"expires_at": "infinity"}
        self.compare(lambda: self.model.update_endpoint(slug, **fields), "update_endpoint", endpoint=slug, **changes)

    @rule(slug=choice("side", "side", "side", "main"), end=choice("never", "never", "never", 30, HOUR, "revoke"))
    def set_end_of_endpoint(self, slug: str, end: Any) -> None:
        if end == "revoke":
            self.compare(lambda: self.model.revoke(slug), "revoke_endpoint", endpoint=slug)
        else:
            self.update_endpoint(slug, {"expires_at": FOREVER if end == "never" else self.after(end)})

    # Time and maintenance

    @rule(seconds=choice(30, 0.2, 1, 29, 60, 300, HOUR, DAY, 31 * DAY), hints=st.booleans())
    def advance_clock(self, seconds: float, hints: bool = False) -> None:
        self.model.now = self.after(seconds)
        starts = [todo.due_at for todo in self.model.find(status="scheduled") if todo.key]
        if any(abs(start - self.model.now) < timedelta(microseconds=20) for start in starts):
            self.model.now = self.after(0.0001)  # Two requests for a key at the same instant have no order.
        self.db.rows("select set_config('tests.now', %s, false)", self.model.now.isoformat())
        if hints:
            self.advance_hints()

    @todo_rule(lambda model, todo: todo.due_at, late=choice(0, -0.001, 1))
    def wait_for(self, name: str, late: float) -> None:
        if due_at := self.model.todos[name].due_at:
            self.advance_clock(max((due_at - self.model.now).total_seconds() + late, 0))

    @rule()
    def advance_hints(self) -> None:
        self.call("advance_hints")

    @rule(jobs=st.lists(choice(*JOBS), min_size=1, max_size=3) | st.permutations(JOBS))
    def run_jobs(self, jobs: list[str]) -> None:
        for job in jobs:
            self.call(job)
            while job in self.db.column("select due_jobs()"):  # On a busy machine, it can run out of time.
                self.call(job)
            self.follow_job(job)

    def follow_job(self, job: str) -> None:
        model = self.model
        if statuses := {"reap_expired": ["claimed"], "requeue_due_retries": ["retrying", "scheduled"]}.get(job):
            self.follow_requeues(*SLUGS)
            left = [t for t in model.todos.values() if t.status in statuses and model.is_active(t.endpoint)]
            assert not list(filter(model.is_due, left))
        elif job == "retire_endpoints":
            for slug in SLUGS:
                if not model.is_active(slug):
                    model.retire(slug)
            model.end_call()
        elif job == "prune":
            may, must = (set().union(*names) for names in zip(*map(model.beyond_retention, SLUGS), strict=True))
            deleted = set(model.todos) - set(self.read_todos())
            assert {name for name in must if not model.is_needed(model.todos[name])} <= deleted <= may
            assert not list(filter(model.is_needed, [model.todos.pop(name) for name in deleted]))

    # After each step

    @invariant()
    def check(self) -> None:
        self.todos_agree()
        self.budgets_agree()
        self.claims_find_exactly_what_is_ready()

    def todos_agree(self) -> None:
        assert self.read_todos() == {name: Shown.of(todo) for name, todo in self.model.todos.items()}
        assert self.db.rows("select * from switchboard_private.violations") == []

    def budgets_agree(self) -> None:
        query = """select e, b.queue, b.status, b.used
                   from unnest(%s::text[], %s::text[]) granted (e, q), admission_status(e, q) b"""
        granted = [(slug, name) for slug, endpoint in self.model.endpoints.items() for name in endpoint.grant]
        for slug, name, status, used in self.db.rows(query, *map(list, zip(*granted, strict=True))):
            assert (status, used) == (self.model.budget_status(slug, name), self.model.used(slug, name))

    def claims_find_exactly_what_is_ready(self) -> None:
        """Now, and in two hours if nothing else happens. Each claim is rolled back."""
        tries = [
            (slug, owner, queue, self.after(seconds))
            for slug, endpoint in self.model.endpoints.items()
            if (live := self.model.find(endpoint=slug, finished_at=None))
            for owner in (OWNERS if any(todo.assignee for todo in live) else OWNERS[:1])
            for queue, seconds in [(None, 0), *product(endpoint.grant, [0, 2 * HOUR])]
        ]
        for (slug, owner, queue, now), name in zip(tries, self.try_claims(tries), strict=True):
            later = copy(self.model)
            later.now = now
            check_claimed(later, [name] if name else [], slug, owner, queue and [queue])

    def try_claims(self, tries: list[tuple]) -> list[str | None]:
        query = """select try_claim(t->>0, t->>1, t->>2, (t->>3)::timestamptz) from jsonb_array_elements(%s) t"""
        return self.db.column(query, as_json(tries))

    # After the last step

    def teardown(self) -> None:
        if not sys.exception():
            self.finish_all_todos()

    def finish_all_todos(self) -> None:
        """Every live todo can still end. One is canceled only if it waits for a todo that cannot be retried."""
        model, canceled = self.model, set()
        for slug in SLUGS:
            self.update_endpoint(slug, {"queues": QUEUES, "expires_at": FOREVER})
            for queue in QUEUES:
                self.set_budget(slug, queue, dict.fromkeys(["max_in_flight", "max_claims_per_window", "period"]))
                self.pause_or_resume(slug, queue, "resume")
        for _ in range(2 * len(model.todos) + 1):
            self.advance_clock(2 * DAY)
            for todo in model.find(blocked_on="answer"):
                self.answer(todo.name, None)
            for slug in SLUGS:
                self.claim_next(slug, OWNERS[1], None, None, 1000)
            for todo in model.find(status="claimed"):
                self.complete(todo.name, "its token", 1)
            for todo in model.find(blocked_on="todos"):
                for parent in model.unmet(todo):
                    if parent.status in ENDED and parent.name not in canceled:
                        self.retry(parent.name)
                if any(parent.status in ENDED for parent in model.unmet(todo)):
                    self.cancel(todo.name)
                    canceled.add(todo.name)
            if not model.find(finished_at=None):
                break
        self.todos_agree()
        assert self.db.column("select title from todos where finished_at is null") == []


def run_sequences(db: Session, number: int, steps: int) -> None:
    """Ten sequences. After the first ten, Hypothesis mostly makes near copies of those that it has run."""
    options = settings(
        max_examples=10,
        stateful_step_count=steps,
        deadline=None,
        database=None,
        phases=[Phase.generate, Phase.shrink],
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
    )
    db.execute("vacuum")  # The claims that are rolled back leave many dead rows.
    run_state_machine_as_test(seed(number)(lambda: Machine(db)), settings=options)


@pytest.fixture
def db(connect):
    session = connect()
    session.execute(Path(__file__).with_name("model.sql").read_bytes())
    return session


@pytest.mark.slow
@pytest.mark.timeout(900)  # simplifying a failure takes up to five minutes
def test_the_same_sequences_each_time(db):
    for number in range(5):
        run_sequences(db, number, steps=40)


def test_a_due_todo_is_found_after_the_hints_have_moved_back(db):
    """A long run found this sequence."""
    machine, fields = Machine(db), {"queue": "inbox", "max_attempts": 1, "after": ()}
    machine.create_todo("main", fields | {"delay": None})
    machine.create_todo("main", fields | {"delay": HOUR})
    machine.claim("t1", "worker", 60)
    machine.advance_clock(1, hints=True)
    machine.release("t1", "its token", None)
    machine.advance_clock(30, hints=True)
    machine.claim("t1", "worker", 60)
    machine.check()


KEYED = {"queue": "inbox", "concurrency_key": "a"}


def test_todos_with_the_same_start_get_their_key_in_the_order_of_creation(db):
    machine = Machine(db)
    machine.create_todos("main", [KEYED | {"delay": 30}] * 4)
    machine.advance_clock(60)
    machine.claim("t4", "worker", 60)
    machine.check()


def test_a_todo_after_a_done_todo_keeps_its_place_in_a_batch(db):
    machine = Machine(db)
    machine.create_todo("main", {"queue": "inbox"})
    machine.complete("t1", "its token", 1)
    machine.create_todos("main", [KEYED | {"after": (0,)}, KEYED])
    machine.check()


def test_the_first_of_two_duplicates_in_a_batch_is_created(db):
    fields = {"queue": "inbox", "idempotency_key": "key"}
    Machine(db).create_todos("main", [fields | KEYED, fields])


def test_a_claim_looks_past_due_todos_whose_key_goes_to_another_queue(db):
    machine = Machine(db)
    for queue in "other", "inbox":
        machine.create_todos("main", [{"queue": queue, "concurrency_key": key, "delay": 30} for key in "abc"])
    machine.create_todo("main", {"queue": "inbox", "delay": 30})
    machine.check()


def test_a_live_todo_can_be_retried_after_its_idempotency_key_came_back_with_a_merged_todo(db):
    machine = Machine(db)
    machine.create_todos("main", [KEYED | {"debounce_seconds": 0, "idempotency_key": key} for key in (None, "key")])
    machine.cancel("t1")
    machine.create_todo("main", {"queue": "inbox", "idempotency_key": "key"})
    machine.retry("t1")
    machine.fail("t3", "its token", retry=True, times=1)
    machine.retry("t3")


@pytest.mark.stress
@pytest.mark.timeout(0)
def test_new_sequences(db, pytestconfig):
    end = time.monotonic() + 60 * (pytestconfig.getoption("minutes") or 5)
    while time.monotonic() < end:
        run_sequences(db, random.getrandbits(32), steps=80)
