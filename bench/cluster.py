"""Measures what a call through the proxy costs, for docs/cluster.md. Needs Linux."""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import NamedTuple

import psycopg

from bench.contenders import SWITCHBOARD
from bench.measure import SERVER as SHARD
from bench.measure import SETTINGS, count, execute, fill
from servers import ROOT, Server, lock
from switchboard.cluster.shards import add_shard, open_cluster
from tools import find, how_to_get

PROXY = Server("bench-proxy")
SHARD_COUNT = 4  # for the calculation
CALLS_PER_SCRIPT = 2  # claim, then complete


class Row(NamedTuple):
    title: str
    script: str
    batch_size: int
    repeats: int


ROWS = [Row("claim, then complete", "cycle", 1, 3000), Row("batches of 100", "batch", 100, 300)]


class Cost(NamedTuple):
    """Of one call. Times are in milliseconds."""

    latency: float
    shard_cpu: float
    proxy_cpu: float
    proxy_wal_bytes: float


@contextmanager
def running_cluster() -> Iterator[None]:
    """One shard is enough, because a call with a known route does not touch the others."""
    with lock("benchmark"):
        try:
            for server in SHARD, PROXY:
                server.remove()
                server.start(SETTINGS)
            execute("create database switchboard")
            SWITCHBOARD.install(SHARD.url("switchboard"))
            with open_cluster(PROXY.url(), create=True) as cluster:
                add_shard(cluster, "one", SHARD.url("switchboard").replace("postgres@", ""))
                cluster.proxy.execute("create role switchboard login in role switchboard_app")
            yield
        finally:
            for server in SHARD, PROXY:
                server.remove()


def cpu_milliseconds(server: Server) -> float:
    """The time used by all processes of a server, including those that have ended."""
    postmaster = (server.folder / "data/postmaster.pid").read_text().split()[0]
    readings: list[int] = []
    while len(readings) < 2 or readings[-1] != readings[-2]:  # a process may end during a reading
        readings.append(0)
        for file in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                _, parent, *fields = (file / "stat").read_text().rpartition(")")[2].split()
                if postmaster in (file.name, parent):
                    readings[-1] += sum(map(int, fields[9:13]))  # utime, stime, cutime, cstime
    return readings[-1] * 1000 / os.sysconf("SC_CLK_TCK")


def read_counters() -> list[float]:
    with psycopg.connect(PROXY.url()) as proxy:
        [(wal_bytes,)] = proxy.execute("select pg_current_wal_insert_lsn() - '0/0'")
    return [cpu_milliseconds(SHARD), cpu_milliseconds(PROXY), float(wal_bytes)]


def measure(row: Row, url: str) -> Cost:
    fill(SWITCHBOARD, "switchboard", row.batch_size * row.repeats)
    script = ROOT / f"bench/scripts/switchboard_{row.script}.sql"
    options = ["--no-vacuum", "--protocol=prepared", f"--transactions={row.repeats}", "-Dqueues={bench}", "--file=-"]
    done, before = count("switchboard", SWITCHBOARD.count_done), read_counters()
    output = subprocess.check_output([PROXY.programs / "pgbench", *options, url], input=script.read_text(), text=True)
    used = [end - start for start, end in zip(before, read_counters(), strict=True)]
    if count("switchboard", SWITCHBOARD.count_done) - done != row.batch_size * row.repeats:
        sys.exit(f"{row.title}: the shard does not show all of the work.")
    latency = float(re.findall(r"latency average = (\S+)", output)[0])
    return Cost(latency / CALLS_PER_SCRIPT, *(total / row.repeats / CALLS_PER_SCRIPT for total in used))


def measure_in_turn(row: Row, rounds: int) -> dict[str, Cost]:
    urls = {"direct": SHARD.url("switchboard", "switchboard"), "proxy": PROXY.url(user="switchboard")}
    costs: dict[str, list[Cost]] = {path: [] for path in urls}
    for number in range(rounds):
        print(f"{row.title}: round {number + 1} of {rounds}", file=sys.stderr)
        for path in sorted(urls, reverse=number % 2 == 1):
            costs[path].append(measure(row, urls[path]))
    return {path: Cost(*map(median, zip(*costs[path], strict=True))) for path in urls}


def print_costs(results: dict[Row, dict[str, Cost]]) -> None:
    print("| Per call | Path | Latency | CPU on the shard | CPU on the proxy | WAL on the proxy |")
    print("| --- " * 6 + "|")
    for row, costs in results.items():
        for path, cost in costs.items():
            times = f"{cost.latency:.2f} ms | {cost.shard_cpu:.2f} ms | {cost.proxy_cpu:.2f} ms"
            print(f"| {row.title} | {path} | {times} | {cost.proxy_wal_bytes:.0f} bytes |")


def print_calculation(results: dict[Row, dict[str, Cost]]) -> None:
    print("\nCalculated, not measured. Assumption: each shard has its own machine, its disk limits it to the direct")
    print("rate measured above, and the work is spread evenly over enough clients to keep every disk busy.\n")
    print(f"| Todos per second | One shard | {SHARD_COUNT} shards | Cores on each shard | Cores on the proxy |")
    print("| --- " * 5 + "|")
    for row, costs in results.items():
        calls_per_ms = 1 / costs["direct"].latency
        rate = 1000 * calls_per_ms * row.batch_size / CALLS_PER_SCRIPT
        shard_cores = calls_per_ms * costs["proxy"].shard_cpu
        proxy_cores = SHARD_COUNT * calls_per_ms * costs["proxy"].proxy_cpu
        print(f"| {row.title} | {rate:,.0f} | {SHARD_COUNT * rate:,.0f} | {shard_cores:.1f} | {proxy_cores:.1f} |")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.cluster", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="rounds for each row (default: 5)")
    rounds = parser.parse_args().rounds
    if rounds < 1:
        parser.error("--rounds must be at least 1")
    if not find("PL/Proxy"):
        sys.exit(f"The benchmark needs PL/Proxy: {how_to_get('PL/Proxy')}")
    with running_cluster():
        results = {row: measure_in_turn(row, rounds) for row in ROWS}
    print_costs(results)
    print_calculation(results)


if __name__ == "__main__":
    main()
