"""claim_next with wait_seconds: claim again whenever a todo may be ready. Waiting holds no database connection."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field

import psycopg

from switchboard.database import Database
from switchboard.operations import Json

log = logging.getLogger(__name__)

MAX_WAIT_SECONDS = 50  # most clients give up on a call after 60 seconds
POLL_SECONDS = 5  # finds scheduled todos, and todos whose notification was lost


@dataclass(eq=False)
class Waiter:
    endpoint_id: str
    request_id: str | int | None
    is_disconnected: Callable[[], Awaitable[bool]]
    notified: asyncio.Event = field(default_factory=asyncio.Event)
    cancelled: bool = False

    def cancel(self) -> None:
        self.cancelled = True
        self.notified.set()


class WaitingClaims:
    def __init__(self) -> None:
        self._waiters: set[Waiter] = set()

    async def claim(self, waiter: Waiter, claim_next: Callable[[], Awaitable[Json]], seconds: float) -> Json:
        """Repeat claim_next until it returns a todo or an error, the time is up, or the client has left."""
        deadline = time.monotonic() + min(max(seconds, 0), MAX_WAIT_SECONDS)
        self._waiters.add(waiter)
        try:
            while True:
                waiter.notified.clear()  # before the claim, so that a notification during it is not lost
                answer = await claim_next()
                remaining = deadline - time.monotonic()
                if not answer.get("empty") or remaining <= 0:
                    return answer
                with suppress(TimeoutError):
                    await asyncio.wait_for(waiter.notified.wait(), min(remaining, POLL_SECONDS))
                if waiter.cancelled or await waiter.is_disconnected():
                    return answer
        finally:
            self._waiters.remove(waiter)

    def cancel(self, endpoint_id: str, request_id: str | int | None) -> None:
        """Agents that share an endpoint may use the same request id. Then each gets an early empty answer."""
        for waiter in self._waiters:
            if (waiter.endpoint_id, waiter.request_id) == (endpoint_id, request_id):
                waiter.cancel()

    def cancel_all(self) -> None:
        for waiter in self._waiters:
            waiter.cancel()

    async def listen(self, database: Database) -> None:
        """Pass notifications on to the waiters, and reconnect when the connection is lost."""
        while True:
            try:
                async with await database.connect() as connection:
                    await connection.execute("listen todo_ready; listen switchboard_control")
                    self._notify(None)  # covers what happened while nobody was listening
                    async for notification in connection.notifies():
                        self._notify(notification.payload.partition(":")[0])
            except psycopg.Error:
                log.warning("No connection to the database. Check that it is running and accepts the login.")
            await asyncio.sleep(1)

    def _notify(self, endpoint_id: str | None) -> None:
        for waiter in self._waiters:
            if endpoint_id in (waiter.endpoint_id, None):
                waiter.notified.set()
