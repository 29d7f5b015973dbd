"""Runs the pgbench scripts, each on a new copy of its contender's database."""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from itertools import cycle, islice
from pathlib import Path
from typing import NamedTuple
from uuid import uuid4

import psycopg

from bench.contenders import CONTENDERS, QUEUES, Contender
from servers import Server, lock

SERVER = Server("bench")
# Commits are durable. Vacuums and checkpoints run between the rounds, so that nobody pays for another's work.
SETTINGS = {"shared_buffers": "1GB", "max_wal_size": "8GB", "checkpoint_timeout": "1h", "autovacuum": "off"}
PAYLOAD = json.dumps({"text": "x" * 188})  # 200 bytes
WARM_UP_SECONDS = 0.5
SNAPSHOT_FACTOR = 10  # a run under a snapshot is longer, so that dead rows pile up


class Backlog(NamedTuple):
    per_second: int  # of a run: more than any contender finishes
    queues: tuple[str, ...] = QUEUES[:1]  # filled in turn
    keys: int = 0  # how many concurrency keys the todos use in turn
    behind_one_key: int = 0  # older todos that wait for a key whose holder is claimed


@dataclass(frozen=True)
class Load:
    contender: Contender
    script: str
    backlog: Backlog
    setup: str = ""  # SQL that runs once the backlog is there
    snapshot: bool = False  # whether another session holds one during the run

    @property
    def name(self) -> str:
        return f"{self.contender.name}_{self.script}"


def execute(statement: str, database: str = "postgres") -> None:
    with psycopg.connect(SERVER.url(database), autocommit=True) as connection:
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


def fill(contender: Contender, database: str, size: int, queues: tuple[str, ...] = QUEUES[:1], keys: int = 0) -> None:
    thousand = {"payload": PAYLOAD, "queues": list(islice(cycle(queues), 1000))}
    with psycopg.connect(SERVER.url(database), autocommit=True) as connection:
        for start in range(count(database, contender.count_pending), size, 1000):
            names = [f"key {number % keys}" if keys else None for number in range(start, start + 1000)]
            connection.execute(contender.add_todos, thousand | {"keys": names})
        connection.execute("vacuum (freeze, analyze)")


def copy_database(template: str) -> str:
    name = f"copy_{uuid4().hex}"
    execute(f"create database {name} template {template} strategy file_copy")
    return name


@cache
def make_template(contender: Contender, backlog: Backlog, seconds: int) -> str:
    database = copy_database(contender.name)
    if backlog.behind_one_key:
        fill(contender, database, backlog.behind_one_key, keys=1)
        execute("select switchboard.claim_next('bench', 'holder', null, 86400)", database)
    fill(contender, database, backlog.behind_one_key + backlog.per_second * seconds, backlog.queues, backlog.keys)
    return database


def measure_rate(load: Load, database: str, clients: int, seconds: int) -> float:
    """Todos per second, after a warm-up in the same sessions. Exits unless the database shows 99.9% of the work."""
    creates = load.script == "create"
    batch_size = 100 if load.script == "batch" else 1
    query = load.contender.count_pending if creates else load.contender.count_done
    before = count(database, query)
    command = [
        str(SERVER.programs / "pgbench"),
        "--no-vacuum",
        "--protocol=prepared",
        "--log",
        f"--client={clients}",
        f"--jobs={min(clients, os.cpu_count() or 1)}",
        f"--time={seconds}",
        f"--define=payload={PAYLOAD}",
        f"--define=queues={{{','.join(load.backlog.queues)}}}",
        "--file=-",
        SERVER.url(database, user=load.contender.name),
    ]
    script = (Path(__file__).parent / f"scripts/{load.name}.sql").read_text()
    with tempfile.TemporaryDirectory() as folder, psycopg.connect(SERVER.url(database), autocommit=True) as holder:
        if load.snapshot:
            holder.execute("begin isolation level repeatable read; select 1")
        result = subprocess.run(command, input=script, cwd=folder, env={}, capture_output=True, text=True)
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


def measure_in_turn(loads: list[Load], clients: int, seconds: int, scale: int) -> dict[Load, float]:
    databases = {load: copy_database(make_template(load.contender, load.backlog, seconds * scale)) for load in loads}
    rates = {}
    for load, database in databases.items():
        execute(load.setup, database)
        rates[load] = measure_rate(load, database, clients, seconds * (SNAPSHOT_FACTOR if load.snapshot else 1))
    for database in databases.values():
        execute(f"drop database {database}")
    return rates
