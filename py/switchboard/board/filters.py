"""The filters of the templates. Each has the name of its function."""

from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from switchboard.board.audit import audit_changes, audit_sentence
from switchboard.board.charts import charts, duration, sparkline
from switchboard.board.json_view import cut_to_bytes, json_tree
from switchboard.operations import Json


def seconds_until(timestamp: str) -> float:
    return (datetime.fromisoformat(timestamp) - datetime.now(UTC)).total_seconds()


def age(timestamp: str) -> str:
    seconds = -seconds_until(timestamp)
    return duration(seconds) if seconds >= 2 else "1 s"


def relative_time(timestamp: str) -> str:
    seconds = seconds_until(timestamp)
    if abs(seconds) < 2:
        return "now"
    return f"in {duration(seconds)}" if seconds > 0 else f"{duration(-seconds)} ago"


def clock(timestamp: str, zone: str = "UTC") -> str:
    time = datetime.fromisoformat(timestamp)
    with suppress(ZoneInfoNotFoundError):  # PostgreSQL may know zones that this system does not
        time = time.astimezone(ZoneInfo(zone))
    return f"{time:%Y-%m-%d %H:%M:%S %Z}"


def short_id(id: str) -> str:
    """Eight random digits from the last group. An id begins with its time of creation, and ends with zeros."""
    return id[24:32]


def time_until(start: str, end: str) -> str:
    return duration((datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds())


def todo_status(todo: Json) -> str:
    """The most precise word for the state of a todo."""
    match todo:
        case {"state": "pending", "queue": "quarantine"}:
            return "in quarantine"
        case {"status": "pending", "admission": _}:
            return "deferred"
    return str(todo["status"]).replace("_", " ")


FILTERS: list[Callable[..., object]] = [
    age,
    audit_changes,
    audit_sentence,
    charts,
    clock,
    cut_to_bytes,
    json_tree,
    relative_time,
    seconds_until,
    short_id,
    sparkline,
    time_until,
    todo_status,
]
