"""claim_next with wait_seconds: claim again whenever a todo may be ready. Waiting holds no database connection."""

import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from switchboard.operations import Json
from switchboard.server.listener import Listener, Subscription

MAX_WAIT_SECONDS = 50  # most clients give up on a call after 60 seconds
POLL_SECONDS = 5  # finds scheduled todos, and todos whose notification was lost


def requested_wait(operation: str, arguments: Json) -> float:
    """Return the seconds that a call asks to wait. An invalid value counts as 0; the call then refuses it."""
    seconds = arguments.get("wait_seconds")
    return seconds if operation == "claim_next" and isinstance(seconds, int | float) and seconds > 0 else 0


@dataclass(eq=False)
class Waiter:
    endpoint_id: str
    request_id: str | int | None
    is_disconnected: Callable[[], Awaitable[bool]]
    cancelled: bool = False


class WaitingClaims:
    def __init__(self, listener: Listener) -> None:
        self._listener = listener
        self._waiters: dict[Waiter, Subscription] = {}

    async def claim(self, waiter: Waiter, claim_next: Callable[[], Awaitable[Json]], seconds: float) -> Json:
        """Repeat claim_next until it returns a todo or an error, the time is up, or the client has left."""
        deadline = time.monotonic() + min(seconds, MAX_WAIT_SECONDS)
        with self._listener.subscribe(waiter.endpoint_id) as subscription:
            self._waiters[waiter] = subscription
            try:
                while True:
                    response = await claim_next()
                    remaining = deadline - time.monotonic()
                    if not response.get("empty") or remaining <= 0:
                        return response
                    await subscription.wait(min(remaining, POLL_SECONDS))
                    if waiter.cancelled or self._listener.shutting_down or await waiter.is_disconnected():
                        return response
            finally:
                del self._waiters[waiter]

    def cancel(self, endpoint_id: str, request_id: str | int | None) -> None:
        """Agents that share an endpoint may use the same request id. Then each gets an early empty response."""
        for waiter, subscription in self._waiters.items():
            if (waiter.endpoint_id, waiter.request_id) == (endpoint_id, request_id):
                waiter.cancelled = True
                subscription.notify()
