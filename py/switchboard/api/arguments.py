"""Collects the arguments of an operation from the path, the query and the body."""

import re
from urllib.parse import unquote

from pydantic import TypeAdapter, ValidationError
from starlette.requests import Request

from switchboard.api.routes import ApiRoute
from switchboard.errors import ApiError
from switchboard.operations import Json

JSON_OBJECT = TypeAdapter(Json)  # unlike json.loads, it refuses very deep nesting and broken Unicode


def read_path(request: Request) -> str:
    """An encoded slash or NUL stays encoded, so that an id with one is just another unknown id."""
    return unquote(re.sub(rb"%(2F|2f|00)", rb"%25\1", request.scope["raw_path"]))


def parse_arguments(request: Request, route: ApiRoute, content: bytes) -> Json:
    match = route.pattern.fullmatch(read_path(request))
    assert match is not None
    query = parse_query(request, route)
    body = parse_body(content, route)
    for location, names in ("query", query), ("body", body):
        for name in names:
            if name in route.operation.input_schema["properties"] and route.location_of(name) != location:
                raise ApiError("invalid_argument", f"Pass {name} in the {route.location_of(name)}, not the {location}.")
    return match.groupdict() | query | body


def parse_query(request: Request, route: ApiRoute) -> Json:
    arguments: Json = {}
    for name in request.query_params:
        schema = route.operation.input_schema["properties"].get(name, {})
        values = request.query_params.getlist(name)
        is_list = schema.get("type") == "array" or len(values) > 1
        arguments[name] = values if is_list else parse_value(values[0], schema)
    return arguments


def parse_value(text: str, schema: Json) -> str | int | bool:
    """Text that does not fit the type stays text, and is refused later."""
    if schema.get("type") == "integer" and re.fullmatch(r"-?[0-9]{1,100}", text):
        return int(text)
    if schema.get("type") == "boolean" and text.lower() in ("true", "false"):
        return text.lower() == "true"
    return text


def parse_body(body: bytes, route: ApiRoute) -> Json:
    try:
        value = JSON_OBJECT.validate_json(body or b"{}")
    except ValidationError:
        raise ApiError("invalid_argument", "Send a JSON object in UTF-8, nested at most 64 levels deep.") from None
    return {route.whole_body_argument: value} if route.whole_body_argument else value
