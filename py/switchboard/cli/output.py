"""Prints responses. For people, a list of objects becomes a table, and anything else a list of fields."""

import base64
import json
import re
import shutil
import sys
from collections.abc import Callable, Iterator
from typing import Any

import click

from switchboard.cli.tables import format_table
from switchboard.operations import DEFAULTS, Json

FindSlug = Callable[[str], str]

# The columns of a list, most important first. A list that is missing here shows all of its fields.
COLUMNS = {
    "attempts": "number outcome owner ended_at result progress",
    "audit": "created_at operation actor endpoint subject after id",
    "calls": "last_tried_at reason outcome tries error queue todo_id id",
    "claims": "id owner title cancel_requested claimed_at lease_expires_at endpoint queue progress",
    "endpoints": "slug queues active connected expires_at last_seen_at id",
    "events": "id received_at event_type actor endpoint queue source_type bytes todo_id",
    "hooks": "id status url calls_pending endpoint last_success_at failing_since queues",
    "intervals": "start created claimed completed failed pending seconds_waited seconds_worked",
    "merged": "title payload kind source event_id",
    "problems": "kind endpoint queue summary since detail id",
    "questions": "id question choices endpoint queue title asked_at",
    "queues": "endpoint queue pending claimed retrying dead_letters budget_status scheduled blocked oldest_pending_at "
    "status used remaining in_flight max_in_flight next_eligible_at window_resets_at pause_reason",
    "refused_deliveries": "received_at reason webhook_id endpoint id",
    "schedules": "endpoint name status next_run_at cron tz last_todo_status queue title last_run_at last_todo_id",
    "self_feeding_queues": "endpoint queue count actor webhook_id",
    "sessions": "id signed_in_with human last_used_at created_at expires_at created_by ends_with",
    "throughput": "endpoint queue completed",
    "todos": "id status priority title reason "
    "payload result queue endpoint concurrency_key attempt created_at owner next_retry_at available_at",
    "tokens": "id name human last_used_at expires_at created_by ends_with created_at",
    "webhooks": "id endpoint queue source_type quarantine ignored created_at",
}
FIRST_FIELDS = ["id", "lease_token", "slug", "name", "title", "endpoint", "queue", "state", "status", "reason"]
JSON_FIELDS = ["result", "payload"]  # written by third parties, so they are printed as JSON and come last
UTC_TIME = re.compile(r"^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d+)?\+00:00$")


def print_json(response: Json) -> None:
    click.echo(json.dumps(response))


def print_text(response: Json) -> None:
    """Write a body or payload unchanged to a file or pipe. On a terminal, escape its control characters."""
    data = base64.b64decode(response["text"]) if response.get("encoding") == "base64" else response["text"].encode()
    if sys.stdout.isatty():
        click.echo("\n".join(escape(line) for line in data.decode(errors="backslashreplace").split("\n")))
    else:
        click.echo(data, nl=False)


def print_response(response: Json, find_slug: FindSlug) -> None:
    fields = {name: value for name, value in response.items() if name != "next_before"}
    click.echo("\n".join(format_object(fields, find_slug)).strip("\n") or "Done.")
    if "next_before" in response:
        click.echo(f"For the next page, add --before {response['next_before']}", err=True)


def format_object(fields: Json, find_slug: FindSlug, indent: str = "") -> Iterator[str]:
    """Nested objects and tables get a heading, unless they are the whole response."""
    fields = prepare_fields(fields, find_slug)
    sections = {name: value for name, value in fields.items() if is_section(name, value)}
    values = {escape(name): value for name, value in fields.items() if name not in sections}
    for name, value in values.items():
        yield f"{indent}{name.ljust(max(map(len, values)))}  {format_value(name, value)}"
    for name, value in sections.items():
        if len(fields) == 1 and not indent:
            yield from format_section(name, value, find_slug, indent)
        else:
            yield f"\n{indent}{escape(name)}:"
            yield from format_section(name, value, find_slug, indent + "  ")


def is_section(name: str, value: Any) -> bool:
    if name.startswith("ignore_"):  # lists of text, which would look like tables when they are empty
        return False
    items = value if isinstance(value, list) else [value]
    return name not in JSON_FIELDS and all(isinstance(item, dict) for item in items)


def format_section(name: str, value: Json | list[Json], find_slug: FindSlug, indent: str) -> list[str]:
    if isinstance(value, dict):
        return list(format_object(value, find_slug, indent))
    if not value:
        return [f"{indent}None."]
    rows = [prepare_fields(row, find_slug) for row in value]
    present = sorted({field for row in rows for field in row}, key=field_order)
    chosen = [field for field in COLUMNS.get(name, "").split() if field in present] or present
    columns = {escape(field): [format_value(field, row.get(field)) for row in rows] for field in chosen}
    width = shutil.get_terminal_size(fallback=(sys.maxsize, 0)).columns  # a file or pipe has no limit
    errors = [f"\n{row['id']}: {escape(row['last_error'])}" for row in rows if "last_error" in row]  # never cut
    return [indent + line for line in format_table(columns, width - len(indent))] + errors


def prepare_fields(fields: Json, find_slug: FindSlug) -> Json:
    """Sort the fields, leave out those that are null or the default, and name an endpoint by its slug."""
    fields = {name: value for name, value in fields.items() if value != DEFAULTS.get(name)}
    if "endpoint_id" in fields:
        fields.setdefault("endpoint", find_slug(fields.pop("endpoint_id")))
    return {name: fields[name] for name in sorted(fields, key=field_order)}


def field_order(name: str) -> tuple[int, bool, bool, str]:
    position = FIRST_FIELDS.index(name) if name in FIRST_FIELDS else len(FIRST_FIELDS)
    return position, name in JSON_FIELDS, name.endswith("_at"), name


def format_value(name: str, value: Any) -> str:
    if value is None:
        return "-"
    if name in JSON_FIELDS or isinstance(value, dict):
        return escape(json.dumps(value, ensure_ascii=False))
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, list):
        return ",".join(format_value(name, item) for item in value) or "-"
    return escape(UTC_TIME.sub(r"\1Z", str(value)))


def escape(text: str) -> str:
    """Write control characters, and those that the terminal's encoding lacks, as backslash escapes."""
    printable = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)
    return printable.encode(sys.stdout.encoding, "backslashreplace").decode(sys.stdout.encoding)
