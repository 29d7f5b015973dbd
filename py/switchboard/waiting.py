"""claim_next with wait_seconds: claim again whenever a todo may be ready. Waiting holds no database connection.

Of the calls that wait for the same todos, only the newest claims. So a todo costs the same however many agents wait,
and it does not go to an older call that its client has given up on without closing the connection.
"""

import time
from dataclasses import dataclass

from starlette.requests import Request

from switchboard.errors import ApiError
from switchboard.http.capacity import Capacity
from switchboard.listener import Listener, Subscription
from switchboard.operations import Caller, Json, Operations

MAX_WAIT_SECONDS = 50  # most clients give up on a call after 60 seconds
POLL_SECONDS = 5  # finds scheduled todos, and todos whose notification was lost
MAX_WAITS = {"per_endpoint": 750, "per_person": 1000, "per_server": 3000}


def is_wait(operation: str, arguments: Json) -> bool:
    """An invalid wait_seconds does not count; the call then refuses it."""
    seconds = arguments.get("wait_seconds")
    return operation == "claim_next" and isinstance(seconds, int | float) and seconds > 0


@dataclass(eq=False)
class Waiter:
    request: Request
    caller: Caller
    endpoint_id: str
    request_id: str | int | None = None
    cancelled: bool = False


class WaitingClaims:
    def __init__(self, operations: Operations, listener: Listener) -> None:
        self._operations = operations
        self._listener = listener
        self._waiters: dict[Waiter, Subscription] = {}
        self._capacity = Capacity(**MAX_WAITS, refusal="Too many waiting calls. Call claim_next without wait_seconds.")

    async def claim(self, waiter: Waiter, arguments: Json) -> Json:
        """Repeat claim_next until it returns a todo or an error, the time is up, or the client has left."""
        try:
            arguments = waiter.caller.check("claim_next", arguments)
            self._capacity.hold(waiter.request, waiter.caller.share)
        except ApiError as error:
            return error.body()
        deadline = time.monotonic() + min(arguments["wait_seconds"], MAX_WAIT_SECONDS)
        queues = frozenset(arguments.get("queues", []))
        group = (waiter.caller.credential, queues)
        with self._listener.subscribe(waiter.endpoint_id, queues=queues, group=group) as subscription:
            self._waiters[waiter] = subscription
            try:
                response = await self._operations.call(waiter.caller, "claim_next", arguments)
                while response.get("empty") and (remaining := deadline - time.monotonic()) > 0:
                    await subscription.wait(min(remaining, POLL_SECONDS))
                    if waiter.cancelled or self._listener.shutting_down or await waiter.request.is_disconnected():
                        break
                    if subscription.is_newest:
                        response = await self._operations.call(waiter.caller, "claim_next", arguments)
                return response
            finally:
                del self._waiters[waiter]

    def cancel(self, endpoint_id: str, request_id: str | int | None) -> None:
        """Agents that share an endpoint may use the same request id. Then each gets an early empty response."""
        for waiter, subscription in self._waiters.items():
            if waiter.caller.id == endpoint_id and waiter.request_id == request_id:
                waiter.cancelled = True
                subscription.notify()
