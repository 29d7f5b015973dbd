"""Database sessions for the tests in this folder. They work on the endpoint "agent"."""

import re
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import chain
from pathlib import Path
from threading import Barrier
from typing import Any, Self

import psycopg
from psycopg.types.json import Jsonb

JOBS = [
    "aggregate_statistics",
    "prune",
    "reap_expired",
    "refresh_scan_hints",
    "reopen_admission",
    "requeue_due_retries",
    "retire_endpoints",
    "run_schedules",
    "sweep_stalled",
]


class Session(psycopg.Connection):
    @classmethod
    def open(cls, url: str) -> Self:
        return cls.connect(url, autocommit=True, options="-c search_path=switchboard,switchboard_server,tests")

    def rows(self, query: str, *parameters: Any) -> list[tuple]:
        return self.execute(query, parameters or None).fetchall()

    def column(self, query: str, *parameters: Any) -> list:
        return [value for (value,) in self.rows(query, *parameters)]

    def value(self, query: str, *parameters: Any) -> Any:
        (value,) = self.column(query, *parameters)
        return value

    def wait_until(self, query: str, *parameters: Any) -> None:
        while not self.value(query, *parameters):  # The timeout of pytest ends the wait.
            time.sleep(0.02)

    def create_todos(self, count: int, queue: str = "inbox", **fields: Any) -> list:
        todos = [{"queue": queue, "title": "Work", **fields}] * count
        return self.column("select id from create_todos('agent', %s)", Jsonb(todos))

    def set_budget(self, policy: dict, queue: str = "inbox") -> None:
        self.rows("select set_admission_policy('agent', %s, %s)", queue, Jsonb(policy))


Connect = Callable[[], Session]


def race(sessions: list[Session], work: Callable[[Session], list]) -> list:
    """Starts the work in all sessions at the same moment, and joins their results."""
    barrier = Barrier(len(sessions))

    def run(session: Session) -> list:
        barrier.wait()
        return work(session)

    with ThreadPoolExecutor(len(sessions)) as pool:
        return list(chain.from_iterable(pool.map(run, sessions)))


def peak_megabytes(connection: psycopg.Connection) -> float:
    """The most memory that the connection's backend has used."""
    status = Path(f"/proc/{connection.info.backend_pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024
