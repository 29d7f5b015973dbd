"""Builds the OpenAPI document from the register."""

import json
import re
from importlib.metadata import version

from switchboard.api.routes import ROUTES, ApiRoute
from switchboard.errors import CODES
from switchboard.register import OBJECTS, Json

DESCRIPTION = """\
A durable work queue for AI agents. An operator token gives access to the endpoints of one person. \
An argument other than payload or result that is null, "" or [] counts as left out. \
Later versions may add fields to responses."""
ERROR_STATUSES = sorted({status for _, status in CODES.values()})


def build_document(base_url: str) -> Json:
    paths: Json = {}
    for route in ROUTES:
        paths.setdefault(route.path, {})[route.method.lower()] = describe_operation(route)
    return {
        "openapi": "3.1.0",
        "info": {"title": "Switchboard", "version": version("switchboard"), "description": DESCRIPTION},
        "servers": [{"url": base_url}],
        "security": [{"operatorToken": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {"operatorToken": {"type": "http", "scheme": "bearer"}},
            "schemas": refer_to_components(OBJECTS),
            "responses": {f"Error{status}": describe_error(status) for status in ERROR_STATUSES},
        },
    }


def describe_operation(route: ApiRoute) -> Json:
    required, response = route.operation.input_schema["required"], refer_to_components(route.operation.response)
    errors = {str(status): {"$ref": f"#/components/responses/Error{status}"} for status in ERROR_STATUSES}
    operation: Json = {
        "operationId": route.operation.name,
        "tags": [route.operation.command.split()[0]],
        "description": route.operation.description,
        "parameters": [
            {"name": name, "in": location, "required": name in required, "schema": schema}
            for location in ("path", "query")
            for name, schema in route.arguments_in(location).items()
        ],
        "responses": {"200": {"description": "Success.", "content": json_content(response)}} | errors,
    }
    if route.arguments_in("body"):
        operation["requestBody"] = describe_body(route)
    return operation


def describe_body(route: ApiRoute) -> Json:
    properties = route.arguments_in("body")
    required = [name for name in route.operation.input_schema["required"] if name in properties]
    if route.whole_body_argument:
        schema = properties[route.whole_body_argument]
    else:
        schema = {"type": "object", "properties": properties, "required": required, "additionalProperties": False}
    return {"required": bool(required), "content": json_content(schema)}


def refer_to_components(schema: Json) -> Json:
    """In the document, the schemas of objects.json are components."""
    return dict(json.loads(re.sub(r'"(objects\.json)?#/\$defs/', '"#/components/schemas/', json.dumps(schema))))


def describe_error(status: int) -> Json:
    codes = " or ".join(code for code, (_, code_status) in CODES.items() if code_status == status)
    return {"description": f"The error {codes}.", "content": json_content({"$ref": "#/components/schemas/ErrorAnswer"})}


def json_content(schema: Json) -> Json:
    return {"application/json": {"schema": schema}}
