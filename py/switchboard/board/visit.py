"""What the function of a page is given."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from starlette.requests import Request

from switchboard.board.forms import parse_arguments
from switchboard.errors import ApiError
from switchboard.operations import Caller, Json


@dataclass(frozen=True)
class Visit:
    request: Request
    caller: Caller
    run: Callable[[Caller, str, Json], Awaitable[Json]]  # Operations.call or LiveUpdates.read
    register: Json  # the rows of switchboard.operations by name

    async def call(self, operation: str, /, **arguments: object) -> Json:
        """Run an operation as the operator, and raise its error. Do not modify the answer: it may be shared."""
        answer = await self.run(self.caller, operation, arguments)
        if "error" in answer:
            raise ApiError(answer["error"]["code"], answer["error"]["message"])
        return answer

    async def call_with_query(self, operation: str, *names: str, **arguments: object) -> Json:
        """Like call, with the named parameters of the address as further arguments."""
        query = parse_arguments(self.request.query_params, self.register[operation]["input_schema"])
        return await self.call(operation, **{name: query.get(name) for name in names}, **arguments)
