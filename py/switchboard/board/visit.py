"""A request of a signed-in operator. Pages run their operations through it."""

import math
import time
from dataclasses import dataclass

from cachetools import TTLCache
from starlette.requests import Request

from switchboard.board.forms import parse_arguments
from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, Operations
from switchboard.register import OPERATIONS


@dataclass(frozen=True)
class Visit:
    request: Request
    caller: Caller
    operations: Operations
    cache: TTLCache[str, tuple[float, Json]]  # when each response was read

    async def call(self, operation: str, /, **arguments: object) -> Json:
        """Run an operation as the operator. Raises ApiError if it is refused."""
        response = await self.operations.call(self.caller, operation, arguments)
        if "error" in response:
            raise ApiError.from_body(response)
        return response

    async def call_cached(self, max_age: float, operation: str, /, **arguments: object) -> Json:
        """Like call, but a live update may get a response up to max_age seconds old. Do not modify it."""
        key, now = f"{self.caller.id} {operation} {arguments}", time.monotonic()
        read_at, response = self.cache.get(key, (-math.inf, {}))
        if not is_live(self.request) or read_at <= now - max_age:
            response = await self.call(operation, **arguments)
            self.cache[key] = (now, response)
        return response

    async def call_with_query(self, operation: str, *names: str, **arguments: object) -> Json:
        """Like call, but also passes the query parameters with these names."""
        query = parse_arguments(self.request.query_params, OPERATIONS[operation].input_schema)
        return await self.call(operation, **{name: query.get(name) for name in names}, **arguments)


def is_live(request: Request) -> bool:
    return request.url.path.startswith("/live/")
