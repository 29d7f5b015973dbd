"""Turns a submitted form into the arguments of an operation."""

import json
import re
from typing import Any

from starlette.datastructures import QueryParams
from starlette.requests import Request

from switchboard.database import ANONYMOUS, Share
from switchboard.errors import ApiError
from switchboard.http.bodies import Bodies
from switchboard.operations import Json

MAX_FORM_BYTES = 64 * 1024


async def read_form(request: Request, bodies: Bodies, share: Share = ANONYMOUS) -> QueryParams:
    # HostAndOriginCheck has refused other origins. This also protects the sign-in form, which has no CSRF token.
    if "origin" not in request.headers:
        raise ApiError("forbidden", "The request has no Origin header. Submit the form from the board.")
    return QueryParams(await bodies.read_and_hold(request, share, MAX_FORM_BYTES))


def parse_arguments(form: QueryParams, schema: Json, prefix: str = "") -> Json:
    """Empty fields are left out. A field named policy.window.tz sets a property of a nested object."""
    arguments: Json = {}
    for name, rules in schema["properties"].items():
        values = [value.strip() for value in form.getlist(prefix + name) if value.strip()]
        if "properties" in rules:
            nested = parse_arguments(form, rules, f"{prefix}{name}.")
            if all(required in nested for required in rules.get("required", [])):
                arguments[name] = nested
        elif values and rules.get("type") == "array":
            arguments[name] = parse_list(rules["items"], "\n".join(values))
        elif values:
            arguments[name] = parse_value(name, rules, values[-1])  # a checkbox follows a hidden "false"
    return arguments


def parse_list(item_rules: Json, text: str) -> list[str]:
    """Names are separated by commas or spaces. Free text, which has a maxLength, is given as one item per line."""
    items = text.splitlines() if "maxLength" in item_rules else text.replace(",", " ").split()
    return [item.strip() for item in items if item.strip()]


def parse_value(name: str, rules: Json, text: str) -> Any:
    match rules:
        case {"type": "boolean"}:
            return text.lower() == "true"
        case {"type": "integer"} if re.fullmatch(r"-?[0-9]{1,18}", text):
            return int(text)
        case {"format": "date-time"} if re.fullmatch(r"[0-9-]+T\d\d:\d\d", text):
            return f"{text}:00Z"  # browsers send neither seconds nor a time zone
        case _ if "type" not in rules and text.startswith(("{", "[")):
            try:
                return json.loads(text)
            except (ValueError, RecursionError):
                raise ApiError("invalid_argument", f"{name} is not valid JSON. Correct it, or enter text.") from None
    return text
