"""A request of a signed-in operator. Pages run their operations through it."""

from dataclasses import dataclass

from starlette.requests import Request

from switchboard.board.cache import Cache
from switchboard.board.forms import parse_arguments
from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, Operations
from switchboard.register import OPERATIONS


@dataclass(frozen=True)
class Visit:
    request: Request
    caller: Caller
    operations: Operations
    cache: Cache

    async def call(self, operation: str, /, **arguments: object) -> Json:
        """Run an operation as the operator. Raises ApiError if it is refused."""
        response = await self.operations.call(self.caller, operation, arguments)
        if "error" in response:
            raise ApiError(response["error"]["code"], response["error"]["message"])
        return response

    async def call_cached(self, max_age: float, operation: str, /, **arguments: object) -> Json:
        """Like call, but a live update may get a response up to max_age seconds old. Do not modify it."""
        if not is_live(self.request):
            max_age = 0
        key = f"{self.caller.id} {operation} {arguments}"
        return await self.cache.get(key, max_age, lambda: self.call(operation, **arguments))

    async def call_with_query(self, operation: str, *names: str, **arguments: object) -> Json:
        """Like call, but also passes the query parameters with these names."""
        query = parse_arguments(self.request.query_params, OPERATIONS[operation].input_schema)
        return await self.call(operation, **{name: query.get(name) for name in names}, **arguments)


def is_live(request: Request) -> bool:
    return request.url.path.startswith("/live/")
