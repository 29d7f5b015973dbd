"""Compares Switchboard with pgmq and Procrastinate for docs/speed.md. Exits with status 1 if a goal is missed."""

import argparse
import sys
from collections.abc import Iterator
from statistics import median
from typing import NamedTuple

from bench.contenders import CONTENDERS, PGMQ, PROCRASTINATE, SWITCHBOARD, Contender
from bench.measure import Load, fill, measure_in_turn, measure_snapshot, running_server
from servers import PACKAGES


class Row(NamedTuple):
    title: str
    script: str
    peer_script: str
    goals: dict[int, float | None]  # for each number of clients, as a ratio to the faster peer


# The rows of a group are measured together. Groups are in the order of their backlog, which only grows.
GROUPS = {
    "create": [Row("create", "create", "create", {1: 0.8})],
    "cycle": [
        Row("two calls", "cycle", "cycle", {1: 1.0, 4: 1.05, 16: 1.1}),
        Row("one call", "one_call", "one_call", {1: None, 4: None, 16: None}),
        Row("one call, but the peers make two", "one_call", "cycle", {1: 1.3, 4: 1.5, 16: 1.6}),
    ],
    "batch": [Row("batches of 100", "batch", "batch", {1: 0.9, 4: 1.05})],
}
BACKLOG_PER_SECOND = {"create": 15_000, "cycle": 15_000, "batch": 70_000, "snapshot": 5_000}
SNAPSHOT_CLIENTS = 4
SNAPSHOT_GOAL = 0.9


class Result(NamedTuple):
    title: str
    clients: int
    rates: list[str]  # in the order of CONTENDERS
    ratios: list[float]  # one for each round
    goal: float | None

    @property
    def missed(self) -> bool:
        return self.goal is not None and median(self.ratios) < self.goal


def count_rounds(name: str, rounds: int) -> Iterator[int]:
    for number in range(rounds):
        print(f"{name}: round {number + 1} of {rounds}", file=sys.stderr)
        yield number


def compare_with_peers(group: str, options: argparse.Namespace) -> Iterator[Result]:
    rows = GROUPS[group]
    scripts = sorted({row.script for row in rows})
    loads = [Load(contender, script) for script in scripts for contender in (PGMQ, SWITCHBOARD, PROCRASTINATE)]
    for contender in CONTENDERS:
        fill(contender, BACKLOG_PER_SECOND[group] * options.seconds * options.scale)
    rounds = {}
    for clients in rows[0].goals:
        rounds[clients] = [
            measure_in_turn(loads[::-1] if number % 2 else loads, clients, options.seconds)
            for number in count_rounds(f"{group}, clients: {clients}", options.rounds)
        ]
    for row in rows:
        for clients in row.goals:
            yield summarize(row, clients, rounds[clients])


def summarize(row: Row, clients: int, rounds: list[dict[Load, float]]) -> Result:
    ours = Load(SWITCHBOARD, row.script)
    peers = [Load(PGMQ, row.peer_script), Load(PROCRASTINATE, row.peer_script)]
    rates = [f"{median(rate[load] for rate in rounds):,.0f}" for load in [ours, *peers]]
    ratios_by_peer = [[rate[ours] / rate[peer] for rate in rounds] for peer in peers]
    return Result(row.title, clients, rates, min(ratios_by_peer, key=median), row.goals[clients])


def compare_with_snapshot(options: argparse.Namespace) -> Result:
    backlog = max(BACKLOG_PER_SECOND["snapshot"] * options.hold, BACKLOG_PER_SECOND["batch"] * options.seconds)
    for contender in CONTENDERS:
        fill(contender, backlog * options.scale)
    results: dict[Contender, list[tuple[float, float]]] = {contender: [] for contender in CONTENDERS}
    for number in count_rounds("snapshot", options.rounds):
        for contender in CONTENDERS if number == 0 else [SWITCHBOARD]:
            results[contender].append(measure_snapshot(contender, SNAPSHOT_CLIENTS, options.seconds, options.hold))
    rates = [
        f"{median(rate for rate, _ in rounds):,.0f} ({median(share for _, share in rounds):.0%})"
        for rounds in results.values()
    ]
    shares = [share for _, share in results[SWITCHBOARD]]
    return Result(f"snapshot held for {options.hold} s", SNAPSHOT_CLIENTS, rates, shares, SNAPSHOT_GOAL)


def print_table(results: list[Result]) -> None:
    header = ["todos per second", "clients", "Switchboard", "pgmq", "Procrastinate", "ratio (range)", "our goal"]
    lines = [header, ["---"] * len(header)]
    for result in results:
        ratio = f"{median(result.ratios):.2f} ({min(result.ratios):.2f} to {max(result.ratios):.2f})"
        goal = f"{result.goal}, missed" if result.missed else str(result.goal or "none")
        lines.append([result.title, str(result.clients), *result.rates, ratio, goal])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        print("|", " | ".join(map(str.ljust, line, widths)), "|")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench", description=__doc__)
    names = [*GROUPS, "snapshot"]
    parser.add_argument("--rows", nargs="+", choices=names, default=names, metavar="ROW", help=", ".join(names))
    parser.add_argument("--rounds", type=int, default=5, help="rounds for each row (default: 5)")
    parser.add_argument("--seconds", type=int, default=2, help="length of a run, with its warm-up (default: 2)")
    parser.add_argument("--hold", type=int, default=40, help="seconds to hold the snapshot (default: 40)")
    parser.add_argument("--scale", type=int, default=1, help="multiplies the backlog, for fast machines (default: 1)")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.hold, options.scale) < 1:
        parser.error("numbers must be at least 1")
    if not PACKAGES["postgresql-15"].exists():
        sys.exit("The benchmark needs PostgreSQL 15. On Debian 12: apt-get install postgresql-15")

    results: list[Result] = []
    with running_server():
        for group in GROUPS:
            if group in options.rows:
                results += compare_with_peers(group, options)
        if "snapshot" in options.rows:
            results.append(compare_with_snapshot(options))
    print_table(results)
    sys.exit(1 if any(result.missed for result in results) else 0)


if __name__ == "__main__":
    main()
