"""Turns templates into responses, with the filters that they use and the security headers."""

import json
import re
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote, urlencode, urlsplit
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from jinja2 import Environment, PackageLoader
from starlette.responses import HTMLResponse, RedirectResponse

from switchboard.board import audit
from switchboard.board.actions import ACTIONS
from switchboard.board.charts import charts, duration, sparkline
from switchboard.board.json_view import cut, json_tree
from switchboard.errors import CODES, HEADERS, ApiError
from switchboard.operations import Json

SECURITY_HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "same-origin",  # with no-referrer, browsers submit forms with "Origin: null"
    "Cache-Control": "no-store",
}
DIRECTION_CONTROLS = re.compile("[\u202a-\u202e\u2066-\u2069]")


class Renderer:
    def __init__(self, base_url: str) -> None:
        self._root = urlsplit(base_url).path
        self._templates = Environment(
            loader=PackageLoader("switchboard.board"),
            autoescape=True,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
        )
        self._templates.globals.update(href=self.href, base_url=base_url, actions=ACTIONS)
        self._templates.filters.update(relative=relative_time, clock=clock_time, json=format_json, status=todo_status)
        self._templates.filters.update(age=age, seconds_until=seconds_until, charts=charts, sparkline=sparkline)
        self._templates.filters.update(audit_sentence=audit.describe, audit_changes=audit.list_changes)
        self._templates.filters.update(cut=cut, tree=json_tree, short_id=short_id, until=time_between)
        self._templates.tests.update(past=lambda timestamp: datetime.fromisoformat(timestamp) <= datetime.now(UTC))

    def href(self, /, *segments: str, **query: object) -> str:
        """href("todos", state="done") is /todos?state=done, below the path of the public URL."""
        path = "/".join(quote(segment) for segment in segments).lstrip("/")
        parameters = urlencode({name: value for name, value in query.items() if value})
        return f"{self._root}/{path}?{parameters}".removesuffix("?")

    def page(self, template: str, context: Json, error: ApiError | None = None) -> HTMLResponse:
        html = self._templates.get_template(template).render(context, error=error)
        # These characters would let a title reverse the text around it.
        html = DIRECTION_CONTROLS.sub(lambda match: f"\\u{ord(match[0]):04x}", html)
        status = CODES[error.code][1] if error else 200
        return HTMLResponse(html, status, SECURITY_HEADERS | HEADERS.get(status, {}))

    def redirect(self, path: str) -> RedirectResponse:
        """Go to a path of the board, which may have a query. Anything else goes to the first page."""
        is_local = re.fullmatch(r"/[a-z0-9/._-]*(\?.*)?", path) and "//" not in path and "/." not in path
        return RedirectResponse(self._root + (path if is_local else "/"), 303, SECURITY_HEADERS)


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


def clock_time(timestamp: str, zone: str = "UTC") -> str:
    time = datetime.fromisoformat(timestamp)
    with suppress(ZoneInfoNotFoundError):  # PostgreSQL may know zones that this system does not
        time = time.astimezone(ZoneInfo(zone))
    return f"{time:%Y-%m-%d %H:%M:%S %Z}"


def format_json(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, indent=2, ensure_ascii=False)


def short_id(id: str) -> str:
    """Eight random digits from the last group. An id begins with its time of creation, and ends with zeros."""
    return id[24:32]


def time_between(start: str, end: str) -> str:
    return duration((datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds())


def todo_status(todo: Json) -> str:
    """The most precise word for the state of a todo."""
    match todo:
        case {"state": "failed"}:
            return "retrying" if "next_retry_at" in todo else "dead letter"
        case {"state": "pending", "queue": "quarantine"}:
            return "in quarantine"
        case {"blocked_on": _}:
            return "blocked"
        case {"state": "pending", "available_at": _}:
            return "scheduled"
        case {"state": "pending", "admission": _}:
            return "deferred"
    return str(todo["state"])
