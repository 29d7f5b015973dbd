"""Runs the pgbench scripts, each on a new copy of its contender's database."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import psycopg

from bench.contenders import CONTENDERS, Contender
from servers import DEBIAN, Server, lock

SERVER = Server("bench")
# Commits are durable. Vacuums and checkpoints run between the rounds, so that nobody pays for another's work.
SETTINGS = {"shared_buffers": "1GB", "max_wal_size": "8GB", "checkpoint_timeout": "1h", "autovacuum": "off"}
PAYLOAD = json.dumps({"text": "x" * 188})  # 200 bytes
WARM_UP_SECONDS = 0.5


class Load(NamedTuple):
    contender: Contender
    script: str

    @property
    def name(self) -> str:
        return f"{self.contender.name}_{self.script}"


def execute(statement: str) -> None:
    with psycopg.connect(SERVER.url(), autocommit=True) as connection:
        connection.execute(statement)


def count(database: str, query: str) -> int:
    with psycopg.connect(SERVER.url(database)) as connection:
        return int(connection.execute(query).fetchall()[0][0])


@contextmanager
def running_server() -> Iterator[None]:
    with lock("benchmark"):
        SERVER.remove()
        try:
            SERVER.start(SETTINGS)
            for contender in CONTENDERS:
                execute(f"create database {contender.name}")
                contender.install(SERVER.url(contender.name))
            yield
        finally:
            SERVER.remove()


def fill(contender: Contender, backlog: int) -> None:
    with psycopg.connect(SERVER.url(contender.name), autocommit=True) as connection:
        for _ in range(count(contender.name, contender.count_pending), backlog, 1000):
            connection.execute(contender.add_thousand, [PAYLOAD])
        connection.execute("vacuum (freeze, analyze)")


@contextmanager
def copies(databases: dict[str, Contender]) -> Iterator[None]:
    for name, contender in databases.items():
        execute(f"create database {name} template {contender.name} strategy file_copy")
    yield
    for name in databases:
        execute(f"drop database {name}")


def measure_rate(load: Load, database: str, clients: int, seconds: int) -> float:
    """Todos per second, after a warm-up in the same sessions. Exits unless the database shows 99.9% of the work."""
    creates = load.script == "create"
    batch_size = 100 if load.script == "batch" else 1
    query = load.contender.count_pending if creates else load.contender.count_done
    before = count(database, query)
    command = [
        str(DEBIAN / "bin/pgbench"),
        "--no-vacuum",
        "--protocol=prepared",
        "--log",
        f"--client={clients}",
        f"--jobs={min(clients, os.cpu_count() or 1)}",
        f"--time={seconds}",
        f"--define=payload={PAYLOAD}",
        "--define=started=false",
        "--file=-",
        SERVER.url(database, user=load.contender.name),
    ]
    script = (Path(__file__).parent / f"scripts/{load.name}.sql").read_text()
    environment = {"PGOPTIONS": "-c synchronous_commit=off"} if creates else {}
    with tempfile.TemporaryDirectory() as folder:
        result = subprocess.run(command, input=script, cwd=folder, env=environment, capture_output=True, text=True)
        log = [line.split() for file in Path(folder).iterdir() for line in file.read_text().splitlines()]

    reported, found = len(log) * batch_size, count(database, query) - before
    if result.returncode != 0 or abs(found - reported) > reported / 1000:
        if count(database, load.contender.count_pending) <= clients * batch_size:
            sys.exit(f"{load.name} used up its backlog. Raise --scale.")
        sys.exit(f"{load.name} failed: pgbench reports {reported} todos, the database shows {found}.\n{result.stderr}")
    end_times = [int(epoch) + int(microseconds) / 1e6 for *_, epoch, microseconds in log]
    start = min(end_times) + WARM_UP_SECONDS
    if max(end_times) <= start:
        sys.exit(f"{load.name} did no work after its warm-up. Raise --seconds.")
    return batch_size * sum(time > start for time in end_times) / (max(end_times) - start)


def measure_in_turn(loads: list[Load], clients: int, seconds: int) -> dict[Load, float]:
    with copies({load.name: load.contender for load in loads}):
        return {load: measure_rate(load, load.name, clients, seconds) for load in loads}


def measure_snapshot(contender: Contender, clients: int, seconds: int, hold: int) -> tuple[float, float]:
    """The rate while a snapshot is held, and its share of the rate just before and after, in another copy."""
    load = Load(contender, "cycle")
    with copies({"baseline": contender, "held": contender}):
        before = measure_rate(load, "baseline", clients, seconds)
        with psycopg.connect(SERVER.url("held"), autocommit=True) as holder:
            holder.execute("begin isolation level repeatable read; select 1")
            rate = measure_rate(load, "held", clients, hold)
        after = measure_rate(load, "baseline", clients, seconds)
    return rate, rate / ((before + after) / 2)
