"""A request of a signed-in operator. Pages run their operations through it."""

from dataclasses import dataclass

from starlette.requests import Request

from switchboard.board.cache import Cache
from switchboard.board.forms import parse_arguments
from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, Operations


@dataclass(frozen=True)
class Visit:
    request: Request
    caller: Caller
    operations: Operations
    cache: Cache
    register: Json  # the rows of switchboard.operations by name

    async def call(self, operation: str, /, **arguments: object) -> Json:
        """Run an operation as the operator. Raises ApiError if it is refused."""
        answer = await self.operations.call(self.caller, operation, arguments)
        if "error" in answer:
            raise ApiError(answer["error"]["code"], answer["error"]["message"])
        return answer

    async def call_cached(self, max_age: float, operation: str, /, **arguments: object) -> Json:
        """Like call, but a live update may get an answer up to max_age seconds old. Do not modify it."""
        if not is_live(self.request):
            max_age = 0
        key = f"{self.caller.id} {operation} {arguments}"
        return await self.cache.get(key, max_age, lambda: self.call(operation, **arguments))

    async def call_with_query(self, operation: str, *names: str, **arguments: object) -> Json:
        """Like call, but also passes the query parameters with these names."""
        query = parse_arguments(self.request.query_params, self.register[operation]["input_schema"])
        return await self.call(operation, **{name: query.get(name) for name in names}, **arguments)


def is_live(request: Request) -> bool:
    return request.url.path.startswith("/live/")
