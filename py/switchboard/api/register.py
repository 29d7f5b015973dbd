"""The REST routes, as the register of operations in the database defines them."""

import re
import time
from dataclasses import dataclass
from functools import cached_property

from starlette.routing import compile_path

from switchboard.database import Database
from switchboard.operations import Json

CACHE_SECONDS = 1
SELECT_ROUTES = """
    select name, http_method, http_path, command, description, input_schema
    from switchboard.operations where http_path is not null order by http_path, http_method"""


@dataclass(frozen=True)
class ApiRoute:
    operation: str
    method: str
    path: str
    command: str
    description: str
    input_schema: Json

    @cached_property
    def pattern(self) -> re.Pattern[str]:
        return compile_path(self.path)[0]

    def arguments_in(self, location: str) -> dict[str, Json]:
        """The schemas of the arguments that are passed in the "path", the "query" or the "body"."""
        schemas = self.input_schema["properties"]
        return {name: schema for name, schema in schemas.items() if self.location_of(name) == location}

    def location_of(self, argument: str) -> str:
        if argument in self.pattern.groupindex:
            return "path"
        return "query" if self.method in ("GET", "DELETE") else "body"

    @property
    def whole_body_argument(self) -> str | None:
        """If a PUT replaces one object, such as a policy, the body is that object itself."""
        schemas = self.arguments_in("body")
        if self.method == "PUT" and [schema["type"] for schema in schemas.values()] == ["object"]:
            return next(iter(schemas))
        return None


class Routes:
    """Read on demand, so that the server can start before the database and needs no restart after a migration."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._routes: list[ApiRoute] = []
        self._expires_at = 0.0

    async def all(self) -> list[ApiRoute]:
        if time.monotonic() >= self._expires_at:
            self._routes = [ApiRoute(*row) for row in await self._database.rows(SELECT_ROUTES)]
            self._expires_at = time.monotonic() + CACHE_SECONDS
        return self._routes

    async def find(self, path: str) -> dict[str, ApiRoute]:
        """The routes of a path, by method. /todos/claim takes precedence over /todos/{id}."""
        matches = [route for route in await self.all() if route.pattern.fullmatch(path)]
        exact = [route for route in matches if route.path == path]
        return {route.method: route for route in exact or matches}

    async def answer_schemas(self) -> dict[str, Json]:
        return dict(await self._database.rows("select name, schema from switchboard.answer_schemas order by name"))
