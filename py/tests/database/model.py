"""What states.md, budgets.md and flow-control.md in docs/ and the comments of the public functions promise.

Each transition either changes the model, or raises RefusedError and changes nothing. end_call follows each call.
"""

from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

ENDED = {"done", "dead_letter", "canceled"}
FAILED = {"retrying", "dead_letter", "canceled"}
PRIORITIES = ["high", "normal", "low"]
FREE_RELEASES = 20
FOREVER = datetime.max.replace(tzinfo=UTC)


class RefusedError(Exception):
    """Has the codes of all errors that apply. The documentation does not say which comes first."""


def refuse(**conditions: object) -> None:
    if codes := [code for code, applies in conditions.items() if applies]:
        raise RefusedError(*codes)


@dataclass
class Queue:
    max_in_flight: int | None = None
    max_claims_per_window: int | None = None
    period: str | None = None
    paused_until: datetime | None = None
    used: Counter = field(default_factory=Counter)  # by the start of the window


@dataclass
class Endpoint:
    queues: dict[str, Queue]
    grant: list[str]
    lease_ttl_seconds: int = 300
    max_claim_seconds: int = 86400
    retention_days: int = 30
    retention_rows: int = 500_000
    expires_at: datetime = FOREVER
    revoked: bool = False


class Lease(NamedTuple):
    """What a worker passes to show that the claim is its own."""

    owner: str
    number: int | None  # of the claim whose token it passes; None: no token


class Attempt(NamedTuple):
    owner: str
    outcome: str
    progress: str | None


@dataclass
class Todo:
    name: str
    endpoint: str
    queue: str
    idempotency_key: str | None = None
    assignee: str | None = None
    max_attempts: int = 5
    after: tuple[str, ...] = ()
    priority: str = "normal"
    concurrency_key: str | None = None
    debounce_seconds: int | None = None
    instructions: str | None = None
    created_at: datetime | None = None
    due_at: datetime | None = None  # the start time, the end of the lease, or the next retry
    status: str = "pending"
    blocked_on: str | None = None
    attempt: int = 0
    releases: int = 0
    owner: str | None = None
    progress: str | None = None
    claimed_at: datetime | None = None
    finished_at: datetime | None = None
    cancel_requested: bool = False
    has_key: bool = False
    turn: tuple = ()  # when it asks for its key: the time, the number of the call, and created_at
    queued_at: datetime | None = None  # its place in its queue; None if that is approximate
    titles: list[str] = field(default_factory=list)  # its name, and those of the todos that were merged into it
    merged_idempotency_keys: set[str] = field(default_factory=set)  # their idempotency keys
    history: list[Attempt] = field(default_factory=list)

    @property
    def key(self) -> tuple[str, str] | None:
        return (self.endpoint, self.concurrency_key) if self.concurrency_key else None

    @property
    def rank(self) -> int:
        return PRIORITIES.index(self.priority)

    @property
    def claims(self) -> int:
        return len(self.history) + (self.status == "claimed")

    def is_held_with(self, lease: Lease) -> bool:
        return self.status == "claimed" and lease in [(self.owner, self.claims), (self.owner, None)]

    def is_for(self, owner: str) -> bool:
        return self.assignee in (None, owner.split("/")[0])

    def goes_before(self, other: "Todo") -> bool:
        if self.rank != other.rank:
            return self.rank < other.rank
        return bool(self.queued_at and other.queued_at and self.queued_at < other.queued_at)


class Model:
    def __init__(self, now: datetime, slugs: list[str], queues: list[str]) -> None:
        self.now = now
        self.endpoints = {slug: Endpoint({name: Queue() for name in queues}, queues) for slug in slugs}
        self.todos: dict[str, Todo] = {}  # oldest first
        self.calls = 0
        self.changed_keys: set = set()  # those that a todo has asked for or left in this call
        self.freed_keys: set = set()

    # Reading

    def find(self, **fields: object) -> list[Todo]:
        return [t for t in self.todos.values() if all(getattr(t, name) == value for name, value in fields.items())]

    def is_active(self, slug: str) -> bool:
        return not self.endpoints[slug].revoked and self.now < self.endpoints[slug].expires_at

    def is_granted(self, slug: str, *queues: str) -> bool:
        return set(queues) <= set(self.endpoints[slug].grant)

    def is_due(self, todo: Todo) -> bool:
        return todo.status in ("scheduled", "claimed", "retrying") and todo.due_at <= self.now

    def duplicate_of(self, todo: Todo) -> Todo | None:
        key, live = todo.idempotency_key, self.find(endpoint=todo.endpoint, finished_at=None)
        found = [t for t in live if t.idempotency_key == key] or [t for t in live if key in t.merged_idempotency_keys]
        return found[0] if found and key else None

    def holder_or_next(self, key: tuple) -> Todo | None:
        """A scheduled todo has asked at its start time, even if nothing has noticed that."""
        todos = self.find(key=key)
        asking = [t for t in todos if t.blocked_on == "key" or (t.status == "scheduled" and self.is_due(t))]
        return next((t for t in todos if t.has_key), None) or min(asking, key=lambda t: t.turn, default=None)

    def window_start(self, queue: Queue) -> datetime:
        hour = self.now.replace(minute=0, second=0, microsecond=0)
        return hour if queue.period == "hour" else hour.replace(hour=0)

    def used(self, slug: str, name: str) -> int | None:
        queue = self.endpoints[slug].queues[name]
        return queue.used[self.window_start(queue)] if queue.period else None

    def budget_status(self, slug: str, name: str, count_expired: bool = True) -> str:
        queue, claimed = self.endpoints[slug].queues[name], self.find(endpoint=slug, queue=name, status="claimed")
        if (queue.paused_until or self.now) > self.now or 0 in (queue.max_in_flight, queue.max_claims_per_window):
            return "paused"
        if queue.period and self.used(slug, name) >= queue.max_claims_per_window:
            return "window_exhausted"
        if queue.max_in_flight and sum(count_expired or not self.is_due(t) for t in claimed) >= queue.max_in_flight:
            return "in_flight_full"
        return "open"

    def has_room(self, slug: str, queue: str) -> bool:
        return self.budget_status(slug, queue, count_expired=False) == "open"

    def is_pending_or_due(self, todo: Todo) -> bool:
        if not self.is_due(todo):
            return todo.status == "pending"
        ends = todo.cancel_requested or todo.attempt >= todo.max_attempts
        return not ends and (not todo.key or self.holder_or_next(todo.key) is todo)

    def ready(self, slug: str, owner: str, queues: list[str] | None) -> list[Todo]:
        """What a claim can get without any maintenance."""
        queues = [q for q in queues or self.endpoints[slug].grant if self.is_active(slug) and self.has_room(slug, q)]
        todos = self.find(endpoint=slug)
        return [t for t in todos if t.queue in queues and t.is_for(owner) and self.is_pending_or_due(t)]

    # Steps that several transitions share

    def check_queue(self, slug: str, queue: str) -> None:
        refuse(conflict=not self.is_active(slug), forbidden=not self.is_granted(slug, queue))

    def check_held(self, todo: Todo, lease: Lease) -> None:
        if not todo.is_held_with(lease):
            refuse(conflict=True, not_found=not self.is_granted(todo.endpoint, todo.queue))

    def is_repeated(self, todo: Todo, lease: Lease, *outcomes: str) -> bool:
        return any((a.owner, n) == lease and a.outcome in outcomes for n, a in enumerate(todo.history, 1))

    def lease_length(self, slug: str, seconds: int | None) -> timedelta:
        endpoint = self.endpoints[slug]
        return timedelta(seconds=min(seconds or endpoint.lease_ttl_seconds, endpoint.max_claim_seconds))

    def make_ready(self, todo: Todo, start: datetime | None) -> None:
        todo.due_at = start if start and start > self.now else None
        todo.blocked_on = "todos" if self.unmet(todo) else None
        if todo.key and not todo.has_key and not todo.blocked_on:
            self.ask_for_key(todo)
        todo.status = "blocked" if todo.blocked_on else "scheduled" if todo.due_at else "pending"
        todo.finished_at, todo.queued_at, todo.cancel_requested = None, None, False

    def ask_for_key(self, todo: Todo) -> None:
        if todo.due_at:
            todo.turn = (todo.due_at, 0, todo.created_at)
            return
        if todo.status != "scheduled" or todo.turn[0] > self.now:
            todo.turn = (self.now, self.calls, todo.created_at)
        todo.blocked_on = "key"
        self.changed_keys.add(todo.key)

    def leave_key(self, todo: Todo) -> None:
        self.changed_keys.add(todo.key)
        self.freed_keys.add(todo.key if todo.has_key else None)
        todo.has_key = False

    def end_call(self) -> None:
        """Each free key goes to the todo that asked first. After waiting, that one joins the back of its queue."""
        for key in self.changed_keys - {None}:
            if (todo := self.holder_or_next(key)) and not todo.has_key:
                todo.has_key, todo.status, todo.blocked_on, todo.due_at = True, "pending", None, None
                if key in self.freed_keys and todo.turn[0] < self.now:
                    todo.queued_at = self.now
        self.calls, self.changed_keys, self.freed_keys = self.calls + 1, set(), set()

    def unmet(self, todo: Todo) -> list[Todo]:
        return [self.todos[name] for name in todo.after if name in self.todos and self.todos[name].status != "done"]

    def end_attempt(self, todo: Todo, outcome: str) -> bool:
        """Returns false if that has canceled the todo."""
        is_canceled = todo.cancel_requested and outcome != "done"
        todo.history.append(Attempt(todo.owner, "canceled" if is_canceled else outcome, todo.progress))
        todo.owner = todo.progress = todo.due_at = None
        if is_canceled:
            self.end(todo, "canceled")
        return not is_canceled

    def end(self, todo: Todo, status: str) -> None:
        todo.status, todo.finished_at, todo.blocked_on, todo.due_at = status, self.now, None, None
        self.leave_key(todo)
        for dependent in self.find(blocked_on="todos"):
            self.make_ready(dependent, dependent.due_at)

    def give_back(self, todo: Todo, start: datetime | None) -> None:
        if todo.attempt < todo.max_attempts:
            self.make_ready(todo, start)
        else:
            self.end(todo, "dead_letter")

    # Producers

    def create(self, todos: list[Todo]) -> list[tuple[str, bool]]:
        """Returns the name of each stored todo, and whether it is new."""
        holders = [(todo, holder) for todo in todos if (holder := self.duplicate_of(todo))]
        refuse(
            conflict=not self.is_active(todos[0].endpoint)
            or any(not self.is_granted(holder.endpoint, holder.queue) for _, holder in holders),
            forbidden=any(not self.is_granted(todo.endpoint, todo.queue) for todo in todos),
            invalid_argument=any(holder.name in todo.after for todo, holder in holders)
            or any(t.debounce_seconds is not None and (t.after or t.due_at or not t.key) for t in todos),
        )
        stored = []
        for index, todo in enumerate(todos):
            todo.created_at, todo.titles = self.now + timedelta(microseconds=index), [todo.name]
            holder = self.duplicate_of(todo) or self.merge(todo)
            stored.append(((holder or todo).name, not holder))
            if not holder:
                self.todos[todo.name] = todo
                if todo.debounce_seconds:
                    todo.due_at = todo.created_at + timedelta(seconds=todo.debounce_seconds)
                self.make_ready(todo, todo.due_at)
                is_first = todo.key and not todo.after and self.find(key=todo.key, finished_at=None) == [todo]
                if todo.status == "pending" or (is_first and not todo.due_at):
                    todo.queued_at = todo.created_at
        return stored

    def merge(self, new: Todo) -> Todo | None:
        same = {name: getattr(new, name) for name in ("key", "queue", "assignee", "instructions")}
        similar = [t for t in self.find(**same, claims=0, finished_at=None) if t.debounce_seconds is not None]
        if new.debounce_seconds is None or not similar:
            return None
        todo, period = similar[-1], timedelta(seconds=new.debounce_seconds)
        todo.titles.append(new.name)
        todo.priority, todo.queued_at = PRIORITIES[min(todo.rank, new.rank)], None
        for other in self.find(endpoint=new.endpoint):
            other.merged_idempotency_keys.discard(new.idempotency_key)
        todo.merged_idempotency_keys.add(new.idempotency_key)
        start = min(new.created_at + period, todo.created_at + 10 * period)
        if start > new.created_at:
            self.make_ready(todo, start)
        elif todo.status == "scheduled" and not self.is_due(todo):
            self.make_ready(todo, None)
        return todo

    # Workers

    def check_claim(self, todo: Todo, owner: str) -> None:
        refuse(
            not_found=not self.is_granted(todo.endpoint, todo.queue),
            conflict=not (self.is_active(todo.endpoint) and todo.is_for(owner) and self.is_pending_or_due(todo)),
            deferred=not self.has_room(todo.endpoint, todo.queue),
        )

    def claim(self, todo: Todo, owner: str, seconds: int | None) -> None:
        """The caller has passed the due todos that the claim noticed to requeue."""
        self.check_claim(todo, owner)
        self.charge(todo.endpoint, todo.queue)
        todo.status, todo.owner, todo.attempt = "claimed", owner, todo.attempt + 1
        todo.claimed_at, todo.due_at = self.now, self.now + self.lease_length(todo.endpoint, seconds)

    def check_admission(self, slug: str, queue: str) -> None:
        self.check_queue(slug, queue)
        refuse(deferred=not self.has_room(slug, queue))

    def charge(self, slug: str, name: str) -> None:
        assert self.budget_status(slug, name) == "open", f"A claim exceeded the budget of {slug}/{name}."
        queue = self.endpoints[slug].queues[name]
        if queue.period:
            queue.used[self.window_start(queue)] += 1

    def heartbeat(self, todo: Todo, lease: Lease, seconds: int | None, progress: str | None) -> None:
        self.check_held(todo, lease)
        wanted = max(self.now + self.lease_length(todo.endpoint, seconds), self.now if seconds else todo.due_at)
        limit = todo.claimed_at + timedelta(seconds=self.endpoints[todo.endpoint].max_claim_seconds)
        refuse(conflict=limit <= self.now)
        todo.due_at, todo.progress = min(wanted, limit), progress or todo.progress

    def complete(self, todo: Todo, lease: Lease) -> None:
        if not self.is_repeated(todo, lease, "done"):
            self.check_held(todo, lease)
            self.end_attempt(todo, "done")
            self.end(todo, "done")

    def fail(self, todo: Todo, lease: Lease, retry: bool = True) -> None:
        if self.is_repeated(todo, lease, "failed", "canceled"):
            return
        self.check_held(todo, lease)
        if not self.end_attempt(todo, "failed"):
            return
        if retry and todo.attempt < todo.max_attempts:
            todo.status, todo.due_at = "retrying", self.now + timedelta(seconds=min(30 * 2 ** (todo.attempt - 1), 900))
        else:
            self.end(todo, "dead_letter")

    def release(self, todo: Todo, lease: Lease, start: datetime | None = None) -> None:
        self.check_held(todo, lease)
        if self.end_attempt(todo, "released"):
            todo.releases += 1
            todo.attempt -= todo.releases <= FREE_RELEASES
            self.give_back(todo, start)

    def ask(self, todo: Todo, lease: Lease) -> None:
        self.check_held(todo, lease)
        if self.end_attempt(todo, "asked"):
            todo.status, todo.blocked_on, todo.attempt = "blocked", "answer", todo.attempt - 1
            self.leave_key(todo)

    # People

    def answer(self, todo: Todo, number: int | None) -> None:
        is_open = todo.blocked_on == "answer" and number in (None, todo.claims)
        refuse(conflict=not is_open or not self.is_active(todo.endpoint))
        self.make_ready(todo, None)

    def force(self, todo: Todo, action: str, claimed_at: datetime | None) -> None:
        refuse(conflict=todo.status != "claimed" or claimed_at not in (None, todo.claimed_at))
        if action == "heartbeat":
            self.heartbeat(todo, Lease(todo.owner, None), None, None)
        else:
            getattr(self, action)(todo, Lease(todo.owner, None))
            todo.history[-1] = todo.history[-1]._replace(outcome="overridden")

    def retry(self, todo: Todo) -> None:
        key_is_taken = self.duplicate_of(todo) not in (None, todo)
        refuse(
            not_found=not self.is_granted(todo.endpoint, todo.queue),
            conflict=todo.status not in FAILED or key_is_taken or not self.is_active(todo.endpoint),
        )
        self.restart(todo)

    def restart(self, todo: Todo) -> None:
        todo.attempt = todo.releases = 0
        self.make_ready(todo, None)

    def retry_failed(self, slug: str, queue: str) -> int:
        self.check_queue(slug, queue)
        ended = [t for t in self.find(endpoint=slug, queue=queue) if t.status in ("dead_letter", "canceled")]
        newest = {todo.idempotency_key or todo.name: todo for todo in ended}
        chosen = [todo for todo in newest.values() if todo.status == "dead_letter" and not self.duplicate_of(todo)]
        for todo in chosen:
            self.restart(todo)
        return len(chosen)

    def cancel(self, todo: Todo, force: bool = False) -> None:
        refuse(conflict=todo.status == "done")
        if todo.status == "claimed":
            todo.cancel_requested = True
            if force:
                self.force(todo, "release", None)
        elif todo.status != "canceled":
            self.end(todo, "canceled")

    def cancel_by_key(self, key: tuple) -> int:
        chosen = self.find(key=key, finished_at=None, cancel_requested=False)
        for todo in chosen:
            self.cancel(todo)
        return len(chosen)

    def set_priority(self, todo: Todo, priority: str) -> None:
        refuse(conflict=todo.status in ("claimed", "done"))
        todo.priority, todo.queued_at = priority, None

    def move(self, todo: Todo, queue: str) -> None:
        refuse(
            conflict=todo.status in ("claimed", "done") or not self.is_active(todo.endpoint),
            forbidden=not self.is_granted(todo.endpoint, queue),
        )
        todo.queue, todo.queued_at = queue, None

    def update_endpoint(self, slug: str, **settings: object) -> None:
        refuse(conflict=self.endpoints[slug].revoked)
        vars(self.endpoints[slug]).update(settings)

    def update_queue(self, slug: str, queue: str, **settings: object) -> None:
        refuse(forbidden=not self.is_granted(slug, queue))
        vars(self.endpoints[slug].queues[queue]).update(settings)

    def revoke(self, slug: str) -> None:
        self.endpoints[slug].revoked = True
        self.retire(slug)

    # Maintenance

    def requeue(self, todo: Todo) -> None:
        assert self.is_due(todo), f"{todo.name} was put back before its time."
        if todo.status != "claimed" or self.end_attempt(todo, "expired"):
            self.give_back(todo, None)

    def retire(self, slug: str) -> None:
        for todo in self.find(endpoint=slug, finished_at=None):
            if todo.status != "claimed" or self.end_attempt(todo, "revoked"):
                self.end(todo, "dead_letter")

    def is_needed(self, todo: Todo) -> bool:
        return any(todo.name in other.after and other.status != "done" for other in self.todos.values())

    def beyond_retention(self, slug: str) -> tuple[set[str], set[str]]:
        """The todos that prune may delete unless they are needed, and those of them that it must delete."""
        endpoint, may, must = self.endpoints[slug], set(), set()
        cutoff = self.now - timedelta(days=endpoint.retention_days)
        ended = [todo for todo in self.find(endpoint=slug) if todo.status in ENDED]
        for index, todo in enumerate(ended):
            newer = ended[index + 1 :]
            is_excess = 0 < endpoint.retention_rows <= len(newer)
            if todo.finished_at <= cutoff or is_excess:
                may.add(todo.name)
            if todo.finished_at < cutoff or (is_excess and all(todo.finished_at <= t.finished_at for t in newer)):
                must.add(todo.name)
        return may, must
