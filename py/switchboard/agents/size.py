"""Keeps responses under 32 KiB, because MCP clients drop larger ones together with the lease token.

A value that is cut becomes a string with the beginning of its JSON text, and "<field>_truncated" says so.
get_todo reads the whole payload, result, merged todos or instructions in pieces.
"""

import json
from typing import Any

from switchboard.operations import DEFAULTS, Json
from switchboard.register import without

MAX_BYTES = 30_000
LABELS = "idempotency_key", "concurrency_key", "source", "kind", "progress", "cancel_reason", "result", "title"
LONG_FIELDS = {
    "webhooks": ["ignore_actors", "ignore_events", "ignore_fields", "last_ignored_rule"],
    "hooks": ["queues"],
    "schedules": ["title"],
}


def to_text(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def size(value: Any) -> int:
    return len(to_text(value).encode())


def fit_response(response: Json, limit: int = MAX_BYTES) -> None:
    """Cut a response in place."""
    if "next" in response:  # complete with claim_next
        fit_todo(response["todo"], 3000)
        fit_response(response["next"], limit - size(without(response, "next")))
    elif "todo" in response:
        fit_todo(response["todo"], limit)
    elif "todos" in response:
        fit_page(response, limit)
    elif "event" in response:
        cut_field(response["event"], "headers", 4000)
    elif size(response) > limit:
        shorten_lists(response)


def fit_todo(todo: Json, limit: int) -> None:
    """The payload and the merged todos share the room that the other fields leave."""

    def room() -> int:
        return limit - size(without(todo, "payload", "merged"))

    for name, default in DEFAULTS.items():
        if todo.get(name) == default:
            del todo[name]
    cut_field(todo, "instructions", 2 * 8192 + 2)  # only control characters can make them longer
    cut_field(todo, "result", 4000)
    cut_field(todo.get("previous", {}), "progress", 4100)
    cut_field(todo.get("previous", {}), "result", 2000)
    while todo.get("conversation") and room() < 0:
        del todo["conversation"][0]
        todo["conversation_truncated"] = True
    for name in LABELS:
        if name in todo and room() < 0:
            cut_field(todo, name, 200)
    if "merged" in todo:
        fit_merged(todo, max(room() - size(todo["payload"]), room() // 2, 100))
    cut_field(todo, "payload", max(limit - size(without(todo, "payload")), 100))


def fit_merged(todo: Json, limit: int) -> None:
    """Cut the payloads first, so that the agent sees the titles if they fit."""
    if size(parts := todo["merged"]) > limit:
        todo["merged_truncated"] = True
        for part in parts:
            cut_field(part, "payload", max(limit // len(parts) - size(without(part, "payload")) - 40, 20))
        cut_field(todo, "merged", limit)


def fit_page(page: Json, limit: int) -> None:
    """End the page before the first todo that does not fit. It keeps at least one."""
    todos, used = page["todos"], 0
    for position, todo in enumerate(todos):
        fit_todo(todo, limit)
        used += size(todo) + 1
        if position > 0 and used > limit:
            page.update(todos=todos[:position], next_before=todos[position - 1]["id"])
            return


def shorten_lists(response: Json) -> None:
    for name, fields in LONG_FIELDS.items():
        if name in response:
            response[name] = [without(item, *fields) for item in response[name]]
            response["omitted_fields"] = fields
    for queue in response.get("queues", []) + response.get("deferred", []):
        if len(queue.get("pause_reason", "")) > 60:
            queue["pause_reason"] = queue["pause_reason"][:59] + "…"


def cut_field(parent: Json, name: str, limit: int) -> None:
    if name in parent and size(parent[name]) > limit:
        text = json.dumps(parent[name], ensure_ascii=False)[:limit]
        while size(text) > limit:
            text = text[: len(text) * 9 // 10]
        parent.update({name: text, f"{name}_truncated": True})
