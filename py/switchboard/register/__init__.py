"""The register of operations. The MCP tools, the REST routes, the commands and the reference all come from it.

operations.json   the operations; the class Operation explains the keys
arguments.json    the JSON Schema of each argument, which is the same in every operation
objects.json      the JSON Schemas of the objects that responses share

In arguments.json, every string and array has a limit, which SQL checks too.
"x-agents" is "refuse" for an argument that agents may not pass, and "omit description" if the name
is enough for them: the list of tools takes up an agent's context.
"""

import json
from dataclasses import dataclass, field
from functools import cached_property
from importlib.resources import files
from typing import Any

Json = dict[str, Any]


def read_file(name: str) -> Json:
    return dict(json.loads(files(__name__).joinpath(name).read_bytes()))


ARGUMENTS: dict[str, Json] = read_file("arguments.json")["$defs"]
OBJECTS: dict[str, Json] = read_file("objects.json")["$defs"]


@dataclass(frozen=True)
class Operation:
    name: str
    description: str
    command: str
    # default: in every new endpoint's grant. by_name: can be granted to an endpoint. Operators may call both.
    # operator: not for agents. administrator: only through switchboard.run.
    access: str
    # How the endpoint is found for an operator. endpoint: by the argument "endpoint". endpoints: the same, or all of
    # the operator's if it is left out. todo, webhook, hook, event: the endpoint that owns the argument "id".
    target: str | None = None
    route: str = ""  # the HTTP method, and the path below /api/v1
    required: list[str] = field(default_factory=list)
    optional: list[str] = field(default_factory=list)
    # Set if the operation needs no function op_<name>. Its response is {result_name: what switchboard.<name> returns}.
    result_name: str | None = None
    response: Json = field(default_factory=dict)

    @property
    def http_method(self) -> str | None:
        return self.route.split()[0] if self.route else None

    @property
    def http_path(self) -> str | None:
        return f"/api/v1{self.route.split()[1]}" if self.route else None

    @property
    def can_be_granted(self) -> bool:
        return self.access in ("default", "by_name")

    @property
    def needs_secret(self) -> bool:
        return "signing_secret" in self.optional

    @cached_property
    def input_schema(self) -> Json:
        """The arguments of operators and administrators. They do not have to pass lease_token."""
        required = [name for name in self.required if name != "lease_token"]
        return object_schema(self.required + self.optional, required)

    @cached_property
    def agent_schema(self) -> Json:
        names = [name for name in self.required + self.optional if ARGUMENTS[name].get("x-agents") != "refuse"]
        return object_schema(names, [name for name in self.required if name in names])

    @property
    def example(self) -> Json:
        """The required arguments and the first optional one."""
        names = self.required + self.optional[:1]
        return {name: ARGUMENTS[name]["examples"][0] for name in names if name != "signing_secret"}


def object_schema(names: list[str], required: list[str]) -> Json:
    properties = {name: without(ARGUMENTS[name], "x-agents") for name in names}
    return {"type": "object", "additionalProperties": False, "properties": properties, "required": required}


def without(schema: Json, *keywords: str) -> Json:
    return {keyword: value for keyword, value in schema.items() if keyword not in keywords}


OPERATIONS = {name: Operation(name, **entry) for name, entry in read_file("operations.json").items()}


def table_rows() -> list[Json]:
    """What `migrate` loads into the table operations."""
    return [
        {
            "name": operation.name,
            "access": operation.access,
            "target": operation.target,
            "result_name": operation.result_name,
            "description": operation.description,
            "arguments": argument_types(operation.input_schema),
            "limits": argument_limits(operation.input_schema),
            "required": operation.input_schema["required"],
            "agent_arguments": argument_types(operation.agent_schema) if operation.can_be_granted else None,
            "agent_required": operation.agent_schema["required"] if operation.can_be_granted else None,
        }
        for operation in OPERATIONS.values()
    ]


def argument_limits(schema: Json) -> dict[str, int]:
    properties = schema["properties"]
    items = {f"{name}[]": rules["items"] for name, rules in properties.items() if "items" in rules}
    limits = {name: rules.get("maxLength") or rules.get("maxItems") for name, rules in (properties | items).items()}
    return {name: limit for name, limit in limits.items() if limit}


def argument_types(schema: Json) -> dict[str, str]:
    return {name: rules.get("format") or rules.get("type", "any") for name, rules in schema["properties"].items()}
