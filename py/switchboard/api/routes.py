"""The REST routes of the operations in the register."""

import re
from dataclasses import dataclass
from functools import cached_property

from starlette.routing import compile_path

from switchboard.register import OPERATIONS, Json, Operation


@dataclass(frozen=True)
class ApiRoute:
    operation: Operation
    method: str
    path: str

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        return compile_path(self.path)[0]

    def arguments_in(self, location: str) -> dict[str, Json]:
        """The schemas of the arguments that are passed in the "path", the "query" or the "body"."""
        schemas = self.operation.input_schema["properties"]
        return {name: schema for name, schema in schemas.items() if self.location_of(name) == location}

    def location_of(self, argument: str) -> str:
        if argument in self.pattern.groupindex:
            return "path"
        return "query" if self.method in ("GET", "DELETE") else "body"

    @property
    def whole_body_argument(self) -> str | None:
        """If a PUT replaces one object, such as a policy, the body is that object itself."""
        schemas = self.arguments_in("body")
        if self.method == "PUT" and [schema.get("type") for schema in schemas.values()] == ["object"]:
            return next(iter(schemas))
        return None


ROUTES = [
    ApiRoute(operation, operation.http_method, operation.http_path)
    for operation in sorted(OPERATIONS.values(), key=lambda operation: (operation.http_path or "", operation.route))
    if operation.http_method and operation.http_path
]


def find_routes(path: str) -> dict[str, ApiRoute]:
    """The routes of a path, by method. /todos/claim takes precedence over /todos/{id}."""
    matches = [route for route in ROUTES if route.pattern.fullmatch(path)]
    exact = [route for route in matches if route.path == path]
    return {route.method: route for route in exact or matches}
