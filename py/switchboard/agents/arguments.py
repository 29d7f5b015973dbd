"""Repairs what MCP clients do to the arguments of a model, as long as they can have only one meaning."""

import json
import math
import re
from contextlib import suppress
from typing import Any

from switchboard.register import Json, Operation

ADDED_BY_CLIENTS = {"toolCallId", "tool", "sessionId", "action", "chatInput", "wait_for_previous", "random_string"}
FREE_TEXT = {"result", "reason", "progress", "question", "choices"}  # may quote the output of any program
# An escaped backslash or a whole surrogate pair, which stay as they are, or half a pair.
ESCAPES = re.compile(r"(\\\\|\\ud[89ab]..\\ud[c-f]..)|\\ud[89a-f]..", re.IGNORECASE)


def repair_body(body: bytes) -> bytes:
    """Replace broken characters, such as half an emoji. The SDK would refuse the whole request."""
    text = body.decode(errors="replace")
    if "\\ud" in text or "\\uD" in text:
        text = ESCAPES.sub(lambda escape: escape[1] or "\ufffd", text)
    return text.encode()


def repair_arguments(operation: Operation, arguments: Json) -> Json:
    """Other unknown names are kept and refused later: ignoring `output` in place of `result` would lose the result."""
    schemas = operation.agent_schema["properties"]
    repaired = {
        name: convert(schemas.get(name, {}), make_storable(value) if name in FREE_TEXT else value)
        for name, value in arguments.items()
        if name in schemas or not (name in ADDED_BY_CLIENTS or name.startswith("_"))
    }
    may_debounce = repaired.get("concurrency_key") and not (repaired.get("after") or repaired.get("available_at"))
    if repaired.get("debounce_seconds") == 0 and not may_debounce:  # some clients send 0 for every unused number
        del repaired["debounce_seconds"]
    return repaired


def convert(schema: Json, value: Any) -> Any:
    """Give a value the type of its schema: "5" becomes 5, and "inbox" a list. None means that it was left out."""
    expected = schema.get("type")
    if isinstance(value, str) and expected not in (None, "string"):
        with suppress(ValueError, RecursionError):
            parsed = json.loads(value.lower() if expected == "boolean" else value)
            value = parsed if expected != "array" or isinstance(parsed, list | None) else value
    match expected, value:
        case _, bool():
            return value
        case "integer", 0 if schema.get("minimum", 0) > 0:
            return None
        case "integer", float() if value.is_integer():
            return int(value)
        case "string", int():
            return str(value)
        case "array", str() if value:
            return [value]
        case "object", dict():
            return {name: convert(schema.get("properties", {}).get(name, {}), item) for name, item in value.items()}
    return value


def make_storable(value: Any) -> Any:
    """Replace what PostgreSQL cannot store, so that the text of a result cannot keep a claim from ending."""
    match value:
        case str():
            return value.replace("\0", "\ufffd")
        case float() if not math.isfinite(value):
            return json.dumps(value)
        case list():
            return [make_storable(item) for item in value]
        case dict():
            return {make_storable(key): make_storable(item) for key, item in value.items()}
    return value
