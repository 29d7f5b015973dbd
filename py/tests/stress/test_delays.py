"""One of two servers is killed every ten seconds. A lost claim comes back when its lease ends; nothing else is late.

A kill at a random time rarely falls between a commit and its answer. So the proxy waits for a given kind of answer,
kills the server that sent it, and discards it.
"""

import threading
import time
from functools import partial
from itertools import pairwise
from queue import SimpleQueue

import pytest

from shell.test_failover import CLAIM, COMPLETION, DELIVERY
from stress.system import SERVERS

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0)]

LEASE_SECONDS = 8
LATE_SECONDS = 3  # Less than a lease, and less than the interval at which a waiting claim polls.


def kill_at_next(system, text, kill_times):
    once, killed = threading.Lock(), SimpleQueue()

    def intercept(index, answer):
        if text not in answer or not once.acquire(blocking=False):
            return False
        server = system.processes[SERVERS[index]]
        server.kill()
        kill_times.append(time.time())
        killed.put(server)
        return True

    system.balancer.intercept = intercept
    killed.get(timeout=10).start()


def delays_after_lost_claims(judge):
    for attempts in judge.attempts_of.values():
        for lost, following in pairwise(attempts):
            yield (following.claimed_at - lost.claimed_at).total_seconds() - LEASE_SECONDS


def delays_of_other_todos(judge):
    """Yield the seconds from the first try of a delivery to the answer to its completion."""
    sent = {call.arguments["idempotency_key"]: call.started for call in reversed(judge.calls_of["create_todo"])}
    for claim in judge.claims:
        if claim.attempt.number == 1:
            key = judge.todos[claim.call.answer["id"]].payload["key"]
            yield from (call.ended - sent[key] for call in claim.accepted("complete"))


def test_a_server_is_killed_every_ten_seconds(system):
    load, kill_times = system.load, []
    load.clients = ["webhook-producer", "mcp-worker-1", "mcp-worker-2"]
    load.queues, load.behaviors = {"plain": 100}, {"complete": 100}
    load.lease_seconds, load.wait_seconds = LEASE_SECONDS, 10
    answers = {"lost claim": CLAIM, "lost delivery": DELIVERY, "lost completion": COMPLETION}
    faults = {name: partial(kill_at_next, system, text, kill_times) for name, text in answers.items()}
    system.start()
    system.repeat(faults, minutes=1.5, every=10)
    judge = system.check(full_coverage=False)

    after_lease, others = list(delays_after_lost_claims(judge)), list(delays_of_other_todos(judge))
    print(f"{len(after_lease)} lost claims came back at most {max(after_lease):.2f} s after their lease")
    print(f"Every other todo was done within {max(others):.2f} s")
    assert {call.outcome for call in judge.calls} <= {"ok", "disconnected", "killed"}
    assert len(judge.claims) == len(judge.todos)
    assert len(after_lease) >= len(kill_times) / len(faults)
    # A kill can also lose the claims of other workers. No claim may be lost at any other time.
    for attempt in judge.unanswered_claims():
        assert any(abs(killed_at - attempt.claimed_at.timestamp()) < LATE_SECONDS for killed_at in kill_times)
    assert 0 <= min(after_lease) <= max(after_lease) < LATE_SECONDS
    assert max(others) < LATE_SECONDS
    interval = (kill_times[-1] - kill_times[0]) / (len(kill_times) - 1)
    assert interval < 11, "The servers restarted too slowly. Run this test on an idle machine."
