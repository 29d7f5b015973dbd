"""Compares Switchboard with pgmq and Procrastinate. Exits with status 1 if a target is missed."""

import argparse
import sys
from collections.abc import Iterator
from statistics import median
from typing import NamedTuple

from bench.contenders import CONTENDERS, PGMQ, PROCRASTINATE, SWITCHBOARD, Contender
from bench.measure import WARM_UP_SECONDS, Load, fill, measure_in_turn, measure_snapshot, running_server
from servers import PACKAGES


class Comparison(NamedTuple):
    script: str  # of the peers
    clients: int
    targets: dict[str, float]  # for each of Switchboard's scripts, as a ratio to the best peer


COMPARISONS = [
    Comparison("create", 1, {"create": 0.8}),
    Comparison("cycle", 1, {"cycle": 1.0, "one_call": 1.3}),
    Comparison("cycle", 4, {"cycle": 1.05, "one_call": 1.5}),
    Comparison("cycle", 16, {"cycle": 1.1, "one_call": 1.6}),
    Comparison("batch", 1, {"batch": 0.9}),
    Comparison("batch", 4, {"batch": 1.05}),
    Comparison("snapshot", 4, {"snapshot": 0.9}),
]
TITLES = {"create": "create", "cycle": "two calls", "one_call": "one call", "batch": "batches of 100"}
BACKLOG_PER_SECOND = {"create": 10_000, "cycle": 10_000, "batch": 70_000, "snapshot": 5_000}


class Row(NamedTuple):
    title: str
    clients: int
    rates: dict[Contender, str]
    ratios: list[float]
    target: float

    @property
    def reached(self) -> bool:
        return median(self.ratios) >= self.target


def count_rounds(comparison: Comparison, rounds: int) -> Iterator[int]:
    for number in range(rounds):
        print(f"{comparison.script}-{comparison.clients}: round {number + 1} of {rounds}", file=sys.stderr)
        yield number


def compare_with_peers(comparison: Comparison, options: argparse.Namespace) -> Iterator[Row]:
    script, clients, targets = comparison
    peers = [Load(peer, script) for peer in ([PGMQ, PROCRASTINATE] if script == "cycle" else [PGMQ])]
    ours = [Load(SWITCHBOARD, name) for name in targets]
    loads = peers[:1] + ours + peers[1:]
    for contender in {load.contender for load in loads}:
        fill(contender, BACKLOG_PER_SECOND[script] * (WARM_UP_SECONDS + options.seconds) * options.scale)
    rounds = [
        measure_in_turn(loads[::-1] if number % 2 else loads, clients, options.seconds)
        for number in count_rounds(comparison, options.rounds)
    ]
    for load in ours:
        rates = {each.contender: f"{median(rate[each] for rate in rounds):,.0f}" for each in [load, *peers]}
        ratios = min(([rate[load] / rate[peer] for rate in rounds] for peer in peers), key=median)
        yield Row(TITLES[load.script], clients, rates, ratios, targets[load.script])


def compare_with_snapshot(comparison: Comparison, options: argparse.Namespace) -> Iterator[Row]:
    script, clients, targets = comparison
    longest = max(WARM_UP_SECONDS + options.hold, 2 * (WARM_UP_SECONDS + options.seconds))
    backlog = max(
        BACKLOG_PER_SECOND[script] * longest, BACKLOG_PER_SECOND["batch"] * (WARM_UP_SECONDS + options.seconds)
    )
    for contender in CONTENDERS:  # No less than the batches have left, so that the backlogs are equal.
        fill(contender, backlog * options.scale)
    results: dict[Contender, list[tuple[float, float]]] = {contender: [] for contender in CONTENDERS}
    for number in count_rounds(comparison, options.rounds):
        for contender in CONTENDERS if number == 0 else [SWITCHBOARD]:
            results[contender].append(measure_snapshot(contender, clients, options.seconds, options.hold))
    rates = {
        contender: f"{median(rate for rate, _ in rounds):,.0f} ({median(share for _, share in rounds):.0%})"
        for contender, rounds in results.items()
    }
    shares = [share for _, share in results[SWITCHBOARD]]
    yield Row(f"snapshot, {options.hold} s", clients, rates, shares, targets[script])


def print_table(rows: list[Row]) -> None:
    line = "{:<16} {:>7} {:>13} {:>13} {:>13} {:>6} {:>10} {:>6}  {}".format
    names = [contender.name for contender in CONTENDERS]
    print(line("todos per second", "clients", *names, "ratio", "range", "target", "reached"))
    for row in rows:
        rates = [row.rates.get(contender, "") for contender in CONTENDERS]
        ratios = f"{median(row.ratios):.3f}", f"{min(row.ratios):.2f}-{max(row.ratios):.2f}", f"{row.target:.2f}"
        print(line(row.title, row.clients, *rates, *ratios, "yes" if row.reached else "NO"))
    print("\nMedians of the rounds. The ratio is to the best peer. Commits are durable, except for create.")
    print("With a snapshot, the ratio is to the rate without one, and the peers run one round.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench", description=__doc__)
    names = sorted({name for c in COMPARISONS for name in (c.script, f"{c.script}-{c.clients}")})
    parser.add_argument("--rows", nargs="+", choices=names, default=names, metavar="ROW", help=", ".join(names))
    parser.add_argument("--rounds", type=int, default=5, help="rounds for each row (default: 5)")
    parser.add_argument("--seconds", type=int, default=2, help="length of a run, after the warm-up (default: 2)")
    parser.add_argument("--hold", type=int, default=40, help="seconds to hold the snapshot (default: 40)")
    parser.add_argument("--scale", type=int, default=1, help="multiplies the backlog, for fast machines (default: 1)")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.hold, options.scale) < 1:
        parser.error("numbers must be at least 1")
    if not PACKAGES["postgresql-15"].exists():
        sys.exit("The benchmark needs PostgreSQL 15. On Debian 12: apt-get install postgresql-15")

    rows: list[Row] = []
    with running_server():
        for comparison in COMPARISONS:
            if {comparison.script, f"{comparison.script}-{comparison.clients}"} & set(options.rows):
                compare = compare_with_snapshot if comparison.script == "snapshot" else compare_with_peers
                rows += compare(comparison, options)
    print_table(rows)
    sys.exit(0 if all(row.reached for row in rows) else 1)


if __name__ == "__main__":
    main()
