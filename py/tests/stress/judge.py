"""Compares the journals with the database after a run. Each check yields one sentence for each violation.

What a client was told must be in the database, and what is in the database must have been requested by a client.
"""

import bisect
from collections import Counter, defaultdict
from dataclasses import dataclass
from datetime import datetime
from itertools import accumulate, pairwise

from psycopg.rows import namedtuple_row

from stress.journal import UNKNOWN, Call
from stress.load import MAX_IN_FLIGHT

OUTCOMES = {"complete": "done", "fail": "failed", "release": "released"}


@dataclass
class Claim:
    """A claim whose answer reached a worker."""

    call: Call
    later_calls: list[Call]  # those with its lease token, in order
    attempt: tuple | None  # its row in switchboard.attempts

    def __str__(self):
        return f"claim {self.call.answer['lease_token']} of todo {self.call.answer['id']} by {self.call.client}"

    @property
    def outcome(self):
        return self.attempt and self.attempt.outcome

    def accepted(self, *operations):
        return [call for call in self.later_calls if call.ok and call.operation in operations]

    def lease_end(self):
        return datetime.fromisoformat([self.call, *self.accepted("heartbeat")][-1].answer["lease_expires_at"])

    def held(self):
        """The span in which the worker certainly held the todo, according to its journal alone."""
        endings = {call.operation for call in self.accepted(*OUTCOMES)}
        # An ending may have taken effect at its first try, even if only a later try was answered.
        first_try = [call for call in self.later_calls if call.operation in endings][:1]
        times = [call.started for call in self.accepted("heartbeat") + first_try]
        return self.call.ended, max(times, default=self.call.ended)


def group(items, key):
    groups = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return groups


def overlaps(spans):
    """Return how many spans are open at the start of each one, including itself."""
    events = sorted([(start, "begins") for start, _ in spans] + [(end, "ends") for _, end in spans])
    counts = accumulate(1 if event == "begins" else -1 for _, event in events)
    return [count for count, (_, event) in zip(counts, events, strict=True) if event == "begins"]


class Judge:
    def __init__(self, calls, connection, load, steady_clock):
        """Without steady_clock, the database's times do not tell the order of events. The journals still do."""
        self.load, self.steady_clock = load, steady_clock
        self.calls = sorted(calls, key=lambda call: call.started)
        self.calls_of = group(self.calls, lambda call: call.operation)
        self.read_database(connection.cursor(row_factory=namedtuple_row).execute)
        self.attempts_of = group(self.attempts, lambda attempt: str(attempt.todo_id))
        self.attempts_in = group(self.attempts, lambda attempt: attempt.queue)
        self.claims = list(self.match_claims())
        self.claims_of = group(self.claims, lambda claim: claim.call.answer["id"])
        self.claim_by_attempt = {(c.attempt.todo_id, c.attempt.number): c for c in self.claims if c.attempt}

    def read_database(self, query):
        self.todos = {str(todo.id): todo for todo in query("select * from switchboard.todos")}
        self.attempts = list(query("select * from switchboard.attempts order by todo_id, number"))
        self.totals = Counter(dict(list(query("select counter, sum(total) from switchboard.totals group by 1"))))
        self.outbox = list(query("select id::text, todo_id::text, outcome from switchboard_private.outbox"))
        self.charged = sum(row.used for row in query("select used from switchboard_private.admission_windows"))
        self.broken_invariants = list(query("select * from switchboard_private.violations"))

    def match_claims(self):
        by_token = group(self.calls, lambda call: call.arguments.get("lease_token"))
        for call in self.calls_of["claim_next"]:
            if call.ok and call.answer:
                claimed_at = datetime.fromisoformat(call.answer["claimed_at"])
                attempt = next((a for a in self.attempts_of[call.answer["id"]] if a.claimed_at == claimed_at), None)
                yield Claim(call, by_token[call.answer["lease_token"]], attempt)

    def claim_of(self, attempt):
        return self.claim_by_attempt.get((attempt.todo_id, attempt.number))

    def violations(self):
        return {
            "lost": [*self.lost_todos(), *self.lost_attempts(), *self.lost_hook_calls()],
            "two holders at a time": [*self.two_holders(), *self.leases_ended_early()],
            "stale completion accepted": [*self.stale_calls_accepted()],
            "broken invariant": self.broken_invariants,
            "over budget": [*self.over_in_flight(), *self.over_window()],
            "duplicated": [*self.duplicates()],
            "unexplained": [*self.unexplained_attempts(), *self.unexplained_answers(), *self.wrong_totals()],
        }

    def lost_todos(self):
        for call in self.calls_of["create_todo"]:
            if call.ok:
                todo = self.todos.get(call.answer["id"])
                if not todo or (todo.queue, todo.payload) != (call.arguments["queue"], call.arguments["payload"]):
                    yield f"todo {call.answer['id']} of {call.client} is missing or changed"
        for todo in self.todos.values():
            if todo.status != "done" and not (todo.status == "dead_letter" and self.was_given_up(todo)):
                yield f"todo {todo.id} in queue {todo.queue} was left as {todo.status}"

    def was_given_up(self, todo):
        spent = [attempt for attempt in self.attempts_of[str(todo.id)] if attempt.outcome != "released"]
        calls = [call for claim in self.claims_of[str(todo.id)] for call in claim.later_calls]
        return len(spent) >= todo.max_attempts or any(call.arguments.get("retry") is False for call in calls)

    def lost_attempts(self):
        for claim in self.claims:
            if not claim.attempt:
                yield f"{claim} is not in the history"
                continue
            for call in claim.accepted(*OUTCOMES):
                if (claim.outcome, claim.attempt.result) != (OUTCOMES[call.operation], call.arguments.get("result")):
                    yield f"{claim}: {call.operation} was accepted, but the history has another outcome or result"

    def lost_hook_calls(self):
        received = {(call.arguments["id"], call.arguments["todo_id"]) for call in self.calls_of["hook_call"]}
        for row in self.outbox:
            if row.outcome == "delivered" and (row.id, row.todo_id) not in received:
                yield f"hook call {row.id} counts as delivered, but was not received"
        for call_id, _ in received - {(row.id, row.todo_id) for row in self.outbox}:
            yield f"hook call {call_id} was received, but is not in the outbox"
        announced = {row.todo_id for row in self.outbox}
        for todo_id, todo in self.todos.items():
            if todo.queue == "hook" and todo_id not in announced:
                yield f"todo {todo_id} has no hook call"

    def two_holders(self):
        for todo_id, claims in self.claims_of.items():
            # A claim without an accepted call proves nothing: its answer may have arrived after the end of its lease.
            spans = [claim.held() for claim in claims if claim.accepted("heartbeat", *OUTCOMES)]
            if max(overlaps(spans), default=0) > 1:
                yield f"the journals show two holders of todo {todo_id}"
        for todo_id, attempts in self.attempts_of.items():
            if self.steady_clock and any(later.claimed_at < earlier.ended_at for earlier, later in pairwise(attempts)):
                yield f"the history shows two holders of todo {todo_id}"

    def leases_ended_early(self):
        for claim in self.claims:
            if claim.outcome == "expired" and claim.attempt.ended_at < claim.lease_end():
                yield f"{claim} was ended before its lease expired"
            if not claim.attempt and len(self.claims_of[claim.call.answer["id"]]) > 1:
                yield f"{claim} never ended, but the todo was claimed again"

    def stale_calls_accepted(self):
        for claim in self.claims:
            for call in claim.accepted(*OUTCOMES):
                if claim.attempt and claim.outcome != OUTCOMES[call.operation]:
                    yield f"{claim}: {call.operation} was accepted, although the attempt ended as {claim.outcome}"
            for call in claim.accepted("heartbeat"):
                if call.answer["claimed_at"] != claim.call.answer["claimed_at"]:
                    yield f"{claim}: its heartbeat renewed another claim"

    def in_flight(self):
        """Return the number of todos in flight at each claim, from the journals and from the history."""
        attempts = self.attempts_in["in-flight"]
        claims = filter(None, map(self.claim_of, attempts))
        journals = overlaps([claim.held() for claim in claims if claim.accepted("heartbeat", *OUTCOMES)])
        history = overlaps([(a.claimed_at, a.ended_at) for a in attempts]) if self.steady_clock else []
        return journals, history

    def over_in_flight(self):
        for counts in self.in_flight():
            yield from (f"{count} todos were in flight" for count in counts if count > MAX_IN_FLIGHT)

    def window_usage(self):
        """Yield each claim's number in its window, and the highest limit that was requested before its answer."""
        changes = self.calls_of["set_admission_policy"]
        limits = list(accumulate((c.arguments["policy"]["max_claims_per_window"] for c in changes), max, initial=1))
        if self.steady_clock:
            attempts = sorted(self.attempts_in["window"], key=lambda attempt: attempt.claimed_at)
        else:
            answered = filter(self.claim_of, self.attempts_in["window"])
            attempts = sorted(answered, key=lambda attempt: self.claim_of(attempt).call.ended)
        for window in group(attempts, lambda a: (a.claimed_at.timestamp() - self.load.window_start) // 3600).values():
            for number, attempt in enumerate(window, 1):
                if claim := self.claim_of(attempt):
                    yield number, limits[bisect.bisect(changes, claim.call.ended, key=lambda call: call.started)]

    def over_window(self):
        for number, limit in self.window_usage():
            if number > limit:
                yield f"claim {number} of a window was allowed with a limit of {limit}"
        if self.charged != len(self.attempts_in["window"]):
            yield f"{self.charged} claims were charged, but {len(self.attempts_in['window'])} were made"

    def duplicates(self):
        """A delivery creates one todo. An idempotency key creates another one only after the first has ended."""
        requests = group(self.calls_of["create_todo"], lambda call: call.arguments["idempotency_key"])
        for key, todos in group(self.todos.values(), lambda todo: todo.payload["key"]).items():
            possible = sum(not call.ok or call.answer["created"] for call in requests[key])
            if len(todos) > possible or (len(todos) > 1 and todos[0].event_id):
                yield f"key {key} has {len(todos)} todos"

    def unexplained_attempts(self):
        for attempt in self.attempts:
            claim = self.claim_of(attempt)
            calls = [call for call in claim.later_calls if call.outcome != "conflict"] if claim else []
            if attempt.outcome not in ["expired", *(OUTCOMES.get(call.operation) for call in calls)]:
                yield f"attempt {attempt.number} of todo {attempt.todo_id} is {attempt.outcome} without such a call"
        for todo_id, attempts in self.attempts_of.items():
            if attempts and attempts[-1].number != len(attempts):
                yield f"the history of todo {todo_id} has a gap"
        if len(self.unanswered_claims()) > sum(call.outcome in UNKNOWN for call in self.calls_of["claim_next"]):
            yield "there are more attempts than the workers can have started"

    def unanswered_claims(self):
        return [attempt for attempt in self.attempts if not self.claim_of(attempt)]

    def unexplained_answers(self):
        for call in self.calls:
            if call.outcome not in {"ok", "conflict", *UNKNOWN}:
                yield f"{call.operation} of {call.client} got {call.outcome}"
        for claim in self.claims:
            refused = {OUTCOMES.get(call.operation) for call in claim.later_calls if call.outcome == "conflict"}
            if claim.outcome in refused & {"done", "failed"}:
                yield f"{claim} is {claim.outcome}, but the worker got a conflict"

    def wrong_totals(self):
        outcomes = Counter(attempt.outcome for attempt in self.attempts)
        expected = {"created": len(self.todos), "claimed": len(self.attempts), "completed": outcomes["done"]}
        for counter, count in (expected | {"failed": outcomes["failed"], "expired": outcomes["expired"]}).items():
            if self.totals[counter] != count:
                yield f"the statistics show {self.totals[counter]} {counter} instead of {count}"

    def coverage(self):
        """How often each check had something to check."""
        expired = [call for claim in self.claims if claim.outcome == "expired" for call in claim.later_calls]
        stale = [call for call in expired if (call.operation, call.outcome) == ("complete", "conflict")]
        return {
            "todos": len(self.todos),
            "attempts": len(self.attempts),
            **{name: sum(a.outcome == name for a in self.attempts) for name in ("failed", "released", "expired")},
            "heartbeats": sum(call.ok for call in self.calls_of["heartbeat"]),
            "repeated creates": sum(call.ok and not call.answer["created"] for call in self.calls_of["create_todo"]),
            "stale completions refused": len(stale),
            "of these during another claim": sum(call.answer["state"] == "claimed" for call in stale),
            "in-flight limit reached": max(counts.count(MAX_IN_FLIGHT) for counts in self.in_flight()),
            "window limit reached": sum(number == limit for number, limit in self.window_usage()),
            "hook calls": len(self.calls_of["hook_call"]),
        }
