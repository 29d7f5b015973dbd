"""Compares the times of random cron expressions with those of the library cronsim."""

import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest
from cronsim import CronSim

from .support import Session

# The clocks change by half an hour on Lord Howe Island, and at midnight in Havana and Santiago.
ZONES = ["Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Havana", "America/Santiago"]
YEAR = datetime(2025, 1, 1, tzinfo=UTC)  # in the past, so that all versions of the zone database agree
MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)
MONTHS = ["Jan", "feb", "MAR", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
WEEKDAYS = ["Sun", "mon", "TUE", "wed", "thu", "fri", "sat"]
# The public functions start from the clock, which takes too long to set this often.
NEXT_TIMES = """
    with parsed as materialized (select parse_cron(%s) as cron)
    select next_cron_time(cron, zone, start) from parsed, unnest(%s::text[], %s::timestamptz[]) s (zone, start)"""


def random_field(rng: random.Random, low: int, high: int, names: list[str], wildcards: float) -> str:
    def spell(value: int) -> str:
        return names[value - low] if value - low < len(names) and rng.random() < 0.5 else str(value)

    def item() -> str:
        first, last = map(spell, sorted(rng.sample(range(low, high + 1), 2)))
        step = rng.randint(1, high // 2)
        return rng.choice([first, last, f"{first}-{last}", f"{first}-{last}/{step}", f"{first}/{step}"])

    if rng.random() < wildcards:
        return rng.choice(["*", "*", "*", f"*/{rng.randint(1, high)}"])
    return ",".join(item() for _ in range(rng.randint(1, 3)))


def random_expression(rng: random.Random) -> str:
    """Many of them match in the nights in which the clocks change."""
    hour = rng.choice([random_field(rng, 0, 23, [], 0.5), random_field(rng, 0, 3, [], 0) + ",23"])
    dates = random_field(rng, 1, 31, [], 0.7), random_field(rng, 1, 12, MONTHS, 0.7)
    return " ".join([random_field(rng, 0, 59, [], 0.3), hour, *dates, random_field(rng, 0, 7, WEEKDAYS, 0.7)])


def clock_changes(zone: ZoneInfo) -> list[datetime]:
    """The first full hour after each change."""
    hours = [YEAR + number * HOUR for number in range(2 * 365 * 24)]
    return [hour for hour in hours if hour.astimezone(zone).utcoffset() != (hour - HOUR).astimezone(zone).utcoffset()]


def local(time: datetime, zone: ZoneInfo) -> datetime:
    return time.astimezone(zone).replace(tzinfo=None)


def instants(clock_time: datetime, zone: ZoneInfo) -> list[datetime]:
    """When the clock shows this time: never, once or twice."""
    candidates = {clock_time.replace(tzinfo=zone, fold=fold).astimezone(UTC) for fold in (0, 1)}
    return sorted(time for time in candidates if local(time, zone) == clock_time)


def documented_times(expression: str, zone: ZoneInfo, start: datetime) -> Iterator[datetime]:
    """Applies the rules of docs/flow-control.md to the library's times on a clock that never changes."""
    for clock_time in CronSim(expression, local(start, zone) - HOUR):
        if expression.split()[1].startswith("*"):
            times = instants(clock_time, zone)
        else:
            times = next(found for n in range(61) if (found := instants(clock_time + n * MINUTE, zone)))[:1]
        yield from (time for time in times if time > start)
        if times and times[0] > start:
            return


@pytest.mark.slow
def test_next_times_agree_with_a_library(db: Session) -> None:
    db.execute("set search_path = switchboard_private")
    rng, changes = random.Random(0), {name: clock_changes(ZoneInfo(name)) for name in ZONES}
    compared = different = 0
    for expression in (random_expression(rng) for _ in range(1000)):
        starts = [(name, YEAR + rng.random() * 365 * DAY) for name in ZONES * 2]
        starts += [(name, at + rng.randint(-150, 60) * MINUTE) for name in ZONES for at in changes[name][:2]]
        results = db.column(NEXT_TIMES, expression, *map(list, zip(*starts, strict=True)))
        for (name, start), result in zip(starts, results, strict=True):
            zone, case = ZoneInfo(name), f"{expression} in {name} after {start}"
            ours, theirs = result.astimezone(UTC), next(CronSim(expression, start.astimezone(zone))).astimezone(UTC)
            is_near_change = any(abs(time - at) < DAY for time in (start, theirs) for at in changes[name])
            assert ours == (min(documented_times(expression, zone, start)) if is_near_change else theirs), case
            compared, different = compared + 1, different + (ours != theirs)
    print(f"{compared} times, of which {different} near a change of the clocks differ from the library's")
