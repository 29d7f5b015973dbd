"""What docs/states.md, docs/budgets.md and the comments of the public functions promise, for test_model.py.

Each transition either changes the model, or raises RefusedError and changes nothing.
"""

from collections import Counter
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

ENDED = {"done", "dead_letter", "canceled"}
FAILED = {"retrying", "dead_letter", "canceled"}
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
    due_at: datetime | None = None  # the start time, the end of the lease, or the next retry
    status: str = "pending"
    blocked_on: str | None = None
    attempt: int = 0
    releases: int = 0
    owner: str | None = None
    progress: str | None = None
    claimed_at: datetime | None = None
    finished_at: datetime | None = None
    came_back: bool = False  # whether it became pending after its creation
    history: list[Attempt] = field(default_factory=list)

    @property
    def claims(self) -> int:
        return len(self.history) + (self.status == "claimed")

    def is_held_with(self, lease: Lease) -> bool:
        return self.status == "claimed" and lease in [(self.owner, self.claims), (self.owner, None)]

    def is_for(self, owner: str) -> bool:
        return self.assignee in (None, owner.split("/")[0])


class Model:
    def __init__(self, now: datetime, slugs: list[str], queues: list[str]) -> None:
        self.now = now
        self.endpoints = {slug: Endpoint({name: Queue() for name in queues}, queues) for slug in slugs}
        self.todos: dict[str, Todo] = {}  # oldest first

    # Reading

    def find(self, **fields: object) -> list[Todo]:
        return [t for t in self.todos.values() if all(getattr(t, name) == value for name, value in fields.items())]

    def is_active(self, slug: str) -> bool:
        return not self.endpoints[slug].revoked and self.now < self.endpoints[slug].expires_at

    def is_granted(self, slug: str, *queues: str) -> bool:
        return set(queues) <= set(self.endpoints[slug].grant)

    def is_due(self, todo: Todo) -> bool:
        return todo.status in ("scheduled", "claimed", "retrying") and todo.due_at <= self.now

    def holder_of_key(self, todo: Todo) -> Todo | None:
        holders = self.find(endpoint=todo.endpoint, idempotency_key=todo.idempotency_key, finished_at=None)
        return holders[0] if holders and todo.idempotency_key else None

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
        return todo.status == "pending" or (self.is_due(todo) and todo.attempt < todo.max_attempts)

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

    def is_repeated(self, todo: Todo, lease: Lease, outcome: str) -> bool:
        return any((a.owner, n) == lease and a.outcome == outcome for n, a in enumerate(todo.history, 1))

    def lease_length(self, slug: str, seconds: int | None) -> timedelta:
        endpoint = self.endpoints[slug]
        return timedelta(seconds=min(seconds or endpoint.lease_ttl_seconds, endpoint.max_claim_seconds))

    def make_ready(self, todo: Todo, start: datetime | None) -> None:
        todo.due_at = start if start and start > self.now else None
        todo.blocked_on = "todos" if self.unmet(todo) else None
        todo.status = "blocked" if todo.blocked_on else "scheduled" if todo.due_at else "pending"
        todo.finished_at, todo.came_back = None, True

    def unmet(self, todo: Todo) -> list[Todo]:
        return [self.todos[name] for name in todo.after if name in self.todos and self.todos[name].status != "done"]

    def end_attempt(self, todo: Todo, outcome: str) -> None:
        todo.history.append(Attempt(todo.owner, outcome, todo.progress))
        todo.owner = todo.progress = todo.due_at = None

    def end(self, todo: Todo, status: str) -> None:
        todo.status, todo.finished_at, todo.blocked_on, todo.due_at = status, self.now, None, None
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
        holders = [(todo, holder) for todo in todos if (holder := self.holder_of_key(todo))]
        refuse(
            conflict=not self.is_active(todos[0].endpoint)
            or any(not self.is_granted(holder.endpoint, holder.queue) for _, holder in holders),
            forbidden=any(not self.is_granted(todo.endpoint, todo.queue) for todo in todos),
            invalid_argument=any(holder.name in todo.after for todo, holder in holders),
        )
        stored = []
        for todo in todos:
            holder = self.holder_of_key(todo)
            stored.append(((holder or todo).name, not holder))
            if not holder:
                self.todos[todo.name] = todo
                self.make_ready(todo, todo.due_at)
                todo.came_back = todo.status != "pending"
        return stored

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
        if self.is_repeated(todo, lease, "failed"):
            return
        self.check_held(todo, lease)
        self.end_attempt(todo, "failed")
        if retry and todo.attempt < todo.max_attempts:
            todo.status, todo.due_at = "retrying", self.now + timedelta(seconds=min(30 * 2 ** (todo.attempt - 1), 900))
        else:
            self.end(todo, "dead_letter")

    def release(self, todo: Todo, lease: Lease, start: datetime | None = None) -> None:
        self.check_held(todo, lease)
        self.end_attempt(todo, "released")
        todo.releases += 1
        todo.attempt -= todo.releases <= FREE_RELEASES
        self.give_back(todo, start)

    def ask(self, todo: Todo, lease: Lease) -> None:
        self.check_held(todo, lease)
        self.end_attempt(todo, "asked")
        todo.status, todo.blocked_on, todo.attempt = "blocked", "answer", todo.attempt - 1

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
        key_is_taken = self.holder_of_key(todo) not in (None, todo)
        refuse(
            not_found=not self.is_granted(todo.endpoint, todo.queue),
            conflict=todo.status not in FAILED or key_is_taken or not self.is_active(todo.endpoint),
        )
        todo.attempt = todo.releases = 0
        self.make_ready(todo, None)

    def retry_failed(self, slug: str, queue: str) -> int:
        self.check_queue(slug, queue)
        ended = [t for t in self.find(endpoint=slug, queue=queue) if t.status in ("dead_letter", "canceled")]
        newest = {todo.idempotency_key or todo.name: todo for todo in ended}
        chosen = [todo for todo in newest.values() if todo.status == "dead_letter" and not self.holder_of_key(todo)]
        for todo in chosen:
            self.retry(todo)
        return len(chosen)

    def discard(self, todo: Todo) -> None:
        refuse(conflict=todo.status in ("claimed", "done", "canceled"))
        self.end(todo, "canceled")

    def move(self, todo: Todo, queue: str) -> None:
        refuse(
            conflict=todo.status in ("claimed", "done") or not self.is_active(todo.endpoint),
            forbidden=not self.is_granted(todo.endpoint, queue),
        )
        todo.queue, todo.came_back = queue, True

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
        if todo.status == "claimed":
            self.end_attempt(todo, "expired")
        self.give_back(todo, None)

    def retire(self, slug: str) -> None:
        for todo in self.find(endpoint=slug, finished_at=None):
            if todo.status == "claimed":
                self.end_attempt(todo, "revoked")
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
