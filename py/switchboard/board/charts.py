"""The geometry of the charts. Their SVG is one unit wide for each interval, and 100 units high."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from switchboard.operations import Json

TIME_UNITS = ("days", 86400), ("h", 3600), ("min", 60), ("s", 1)


@dataclass(frozen=True)
class Chart:
    title: str
    figure: str
    caption: str  # follows the figure
    top: str  # the label of the upper grid line
    paths: dict[str, str]  # by CSS class


def charts(intervals: list[Json]) -> list[Chart]:
    column = {name: [interval[name] for interval in intervals] for name in intervals[0]}
    done, failed = column["completed"], column["failed"]
    ended = [interval["completed"] + interval["failed"] for interval in intervals]
    top = round_up(max(ended))
    paths = {"bars-done": bars(done, top), "bars-failed": bars(failed, top, below=done)}

    pending = column["pending"]
    pending[-1] = pending[-1] or None  # the current interval may not have been counted yet
    most = max(count or 0 for count in pending)
    return [
        Chart("Throughput", f"{sum(done):,}", f"done, {sum(failed):,} failed", f"{top:,}", paths),
        Chart("Pending", f"{most:,}", "at the peak", f"{round_up(most):,}", {"line": line(pending, round_up(most))}),
        average_chart("Time waited", column["seconds_waited"], column["claimed"]),
        average_chart("Time worked", column["seconds_worked"], ended),
    ]


def average_chart(title: str, seconds: list[float], counts: list[int]) -> Chart:
    if not any(counts):
        return Chart(title, "", "No attempts", "", {})
    averages = [total / count if count else None for total, count in zip(seconds, counts, strict=True)]
    longest = max(average or 0 for average in averages)
    unit = time_unit(longest)[1]
    top = round_up(longest / unit) * unit
    figure = duration(sum(seconds) / sum(counts))
    return Chart(title, figure, "on average", duration(top), {"line": line(averages, top)})


def bars(values: list[int], top: int, below: list[int] | None = None) -> str:
    """Vertical strokes. A value above zero is always high enough to be seen."""
    path = ""
    for x, value in enumerate(values):
        if value:
            start = 100 - 100 * below[x] / top if below else 100
            path += f"M{x}.5 {start:.0f}v-{max(100 * value / top, 1):.0f}"
    return path


def line(values: Sequence[float | None], top: float) -> str:
    """Values of None are skipped. A single point becomes a dot."""
    path = ""
    for x, value in enumerate(values):
        if value is not None:
            point = f"{x}.5 {100 - 100 * value / top:.0f}"
            path += f"L{point}" if path else f"M{point}h0"
    return path


def sparkline(values: list[int]) -> str:
    """Twelve averages. The current interval is left out, because it is incomplete."""
    count = len(values) - 1
    parts = [values[count * number // 12 : count * (number + 1) // 12] for number in range(12)]
    averages = [sum(part) / len(part) for part in parts]
    return line(averages, max(averages) or 1)


def round_up(value: float) -> int:
    """To one significant digit, and at least 1."""
    step: int = 10 ** math.floor(math.log10(max(value, 1)))
    return max(math.ceil(value / step) * step, 1)


def time_unit(seconds: float) -> tuple[str, float]:
    return next(((name, length) for name, length in TIME_UNITS if seconds >= 2 * length), ("ms", 0.001))


def duration(seconds: float) -> str:
    name, length = time_unit(seconds)
    return f"{seconds / length:,.0f} {name}"
