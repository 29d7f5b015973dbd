"""What `make bench` measures, and its goals."""

from dataclasses import replace
from typing import NamedTuple

from bench.contenders import PGMQ, PROCRASTINATE, QUEUES, SWITCHBOARD
from bench.measure import Backlog, Load


class Row(NamedTuple):
    name: str  # for --rows; rows with the same name and clients are measured together
    title: str
    clients: int
    goal: float | None  # for the ratio of ours to the fastest of the others
    ours: Load
    others: list[Load]


def with_peers(script: str, backlog: Backlog) -> list[Load]:
    return [Load(contender, script, backlog) for contender in (SWITCHBOARD, PGMQ, PROCRASTINATE)]


def with_budget(policy: str) -> Load:
    return replace(CYCLE, setup=f"select switchboard.set_admission_policy('bench', 'bench', '{policy}')")


ONE_QUEUE = Backlog(per_second=15_000)
CYCLE, *PEER_CYCLES = with_peers("cycle", ONE_QUEUE)
FIVE, _, PROCRASTINATE_FIVE = with_peers("cycle", Backlog(per_second=15_000, queues=QUEUES))
WINDOW = with_budget('{"max_claims_per_window": 1000000, "window": {"period": "day", "tz": "Europe/Berlin"}}')
IN_FLIGHT = with_budget('{"max_in_flight": 100}')
BATCH, PGMQ_BATCH, _ = with_peers("batch", Backlog(per_second=75_000))
LONG_CYCLE = replace(CYCLE, backlog=BATCH.backlog)
OWN_KEYS, _, OWN_LOCKS = with_peers("cycle", ONE_QUEUE._replace(keys=10**9))
SHARED_KEYS, _, SHARED_LOCKS = with_peers("cycle", ONE_QUEUE._replace(keys=1000))
BUSY_KEY = replace(CYCLE, backlog=ONE_QUEUE._replace(behind_one_key=100_000))
CREATE, *PEER_CREATES = with_peers("create", ONE_QUEUE)
SILENT_CREATE = replace(CREATE, setup="select switchboard.update_endpoint('bench', p_notify => false)")

ROWS = [
    Row("one", "one queue", 4, 1.0, CYCLE, PEER_CYCLES),
    Row("five", "five queues", 4, 0.9, FIVE, [PROCRASTINATE_FIVE]),
    Row("window", "with a window budget", 4, 0.6, WINDOW, [CYCLE]),
    Row("window", "with a window budget", 16, 0.45, WINDOW, [CYCLE]),
    Row("in-flight", "with max_in_flight", 4, 0.6, IN_FLIGHT, [CYCLE]),
    Row("snapshot", "under an old snapshot", 4, 0.9, replace(LONG_CYCLE, snapshot=True), [LONG_CYCLE]),
    Row("batch", "batches of 100", 4, 0.9, BATCH, [PGMQ_BATCH]),
    Row("keys", "every todo with its own key", 4, 1.0, OWN_KEYS, [OWN_LOCKS]),
    Row("keys", "every todo with one of 1,000 keys", 4, 1.0, SHARED_KEYS, [SHARED_LOCKS]),
    Row("busy-key", "100,000 other todos behind one key", 4, 0.9, BUSY_KEY, [CYCLE]),
    Row("create", "create", 1, None, CREATE, PEER_CREATES),
    Row("create", "create without NOTIFY", 1, None, SILENT_CREATE, PEER_CREATES),
    Row("create", "create", 16, None, CREATE, PEER_CREATES),
    Row("create", "create without NOTIFY", 16, None, SILENT_CREATE, PEER_CREATES),
]
