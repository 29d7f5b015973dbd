"""Builds the OpenAPI document from the routes and the view switchboard.answer_schemas."""

from importlib.metadata import version

from switchboard.api.register import ApiRoute
from switchboard.errors import CODES
from switchboard.operations import Json

DESCRIPTION = """\
A durable work queue for AI agents. An operator token gives access to the endpoints of one person. \
An argument other than payload or result that is null, "" or [] counts as left out. \
Later versions may add fields to answers."""
ERROR_STATUSES = sorted({status for _, status in CODES.values()})


def build_document(routes: list[ApiRoute], answers: dict[str, Json], base_url: str) -> Json:
    paths: Json = {}
    for route in routes:
        answer = answers.get(route.operation, {"type": "object"})
        paths.setdefault(route.path, {})[route.method.lower()] = describe_operation(route, answer)
    return {
        "openapi": "3.1.0",
        "info": {"title": "Switchboard", "version": version("switchboard"), "description": DESCRIPTION},
        "servers": [{"url": base_url}],
        "security": [{"operatorToken": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {"operatorToken": {"type": "http", "scheme": "bearer"}},
            "schemas": {name: schema for name, schema in answers.items() if name[0].isupper()},
            "responses": {f"Error{status}": describe_error(status) for status in ERROR_STATUSES},
        },
    }


def describe_operation(route: ApiRoute, answer: Json) -> Json:
    errors = {str(status): {"$ref": f"#/components/responses/Error{status}"} for status in ERROR_STATUSES}
    operation: Json = {
        "operationId": route.operation,
        "tags": [route.command.split()[0]],
        "description": route.description,
        "parameters": [
            {"name": name, "in": location, "required": name in route.input_schema["required"], "schema": schema}
            for location in ("path", "query")
            for name, schema in route.arguments_in(location).items()
        ],
        "responses": {"200": {"description": "Success.", "content": json_content(answer)}} | errors,
    }
    if route.arguments_in("body"):
        operation["requestBody"] = describe_body(route)
    return operation


def describe_body(route: ApiRoute) -> Json:
    properties = route.arguments_in("body")
    required = [name for name in route.input_schema["required"] if name in properties]
    if route.whole_body_argument:
        schema = properties[route.whole_body_argument]
    else:
        schema = {"type": "object", "properties": properties, "required": required}
    return {"required": bool(required), "content": json_content(exact_schema(schema))}


def exact_schema(schema: Json) -> Json:
    """Add what the register omits for model providers: unknown fields are refused, and a payload can be any JSON."""
    if schema["type"] != "object":
        return schema
    if "properties" not in schema:
        return {key: value for key, value in schema.items() if key != "type"}
    properties = {name: exact_schema(value) for name, value in schema["properties"].items()}
    return schema | {"properties": properties, "additionalProperties": False}


def describe_error(status: int) -> Json:
    codes = " or ".join(code for code, (_, code_status) in CODES.items() if code_status == status)
    return {"description": f"The error {codes}.", "content": json_content({"$ref": "#/components/schemas/ErrorAnswer"})}


def json_content(schema: Json) -> Json:
    return {"application/json": {"schema": schema}}
