"""Measures the rows of docs/speed.md. Exits with status 1 if a goal is missed."""

import argparse
import sys
from itertools import groupby
from statistics import median
from typing import NamedTuple

from bench.http import measure_http
from bench.measure import Load, measure_in_turn, running_server
from bench.rows import ROWS, Row


class Result(NamedTuple):
    row: Row
    rounds: list[dict[Load, float]]

    @property
    def ratios(self) -> list[float]:
        """To the fastest of the others, one for each round."""
        by_other = [[rates[self.row.ours] / rates[other] for rates in self.rounds] for other in self.row.others]
        return min(by_other, key=median)

    @property
    def missed(self) -> bool:
        return self.row.goal is not None and median(self.ratios) < self.row.goal

    def format_rate(self, load: Load) -> str:
        return f"{median(rates[load] for rates in self.rounds):,.0f}"


def measure_together(rows: list[Row], options: argparse.Namespace) -> list[Result]:
    name, clients = rows[0].name, rows[0].clients
    loads = list(dict.fromkeys(load for row in rows for load in [row.ours, *row.others]))
    rounds = []
    for number in range(options.rounds):
        print(f"{name}, clients: {clients}, round {number + 1} of {options.rounds}", file=sys.stderr)
        rounds.append(measure_in_turn(loads[::-1] if number % 2 else loads, clients, options.seconds, options.scale))
    return [Result(row, rounds) for row in rows]


def to_table(results: list[Result]) -> list[list[str]]:
    lines = [["todos per second", "clients", "Switchboard", "compared with", "ratio (range)", "goal"]]
    for result in results:
        row, ratios = result.row, result.ratios
        others = "; ".join(
            f"{'without' if other.contender == row.ours.contender else other.contender.title} "
            f"{result.format_rate(other)}"
            for other in row.others
        )
        ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        goal = f"{row.goal}, missed" if result.missed else str(row.goal or "none")
        lines.append([row.title, str(row.clients), result.format_rate(row.ours), others, ratio, goal])
    return lines


def print_table(table: list[list[str]]) -> None:
    lines = [table[0], ["---"] * len(table[0]), *table[1:]]
    print()
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        print("|", " | ".join(map(str.ljust, line, widths)), "|")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench", description=__doc__)
    names = [*dict.fromkeys(row.name for row in ROWS), "http"]
    parser.add_argument("--rows", nargs="+", choices=names, default=names, metavar="ROW", help=", ".join(names))
    parser.add_argument("--rounds", type=int, default=5, help="rounds for each row (default: 5)")
    parser.add_argument(
        "--seconds", type=int, default=2, help="length of a run; ten times that under a snapshot (default: 2)"
    )
    parser.add_argument("--scale", type=int, default=1, help="multiplies the backlog, for fast machines (default: 1)")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.scale) < 1:
        parser.error("numbers must be at least 1")

    results: list[Result] = []
    with running_server():
        for (name, _), rows in groupby(ROWS, lambda row: (row.name, row.clients)):
            if name in options.rows:
                results += measure_together(list(rows), options)
        tables = [to_table(results)] if results else []
        if "http" in options.rows:
            tables += measure_http(options.rounds, options.seconds, options.scale)
    for table in tables:
        print_table(table)
    sys.exit(1 if any(goal.endswith("missed") for table in tables for *_, goal in table) else 0)


if __name__ == "__main__":
    main()
