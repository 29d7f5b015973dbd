"""The LISTEN connection that all tasks of a server share. Notifications can get lost, so every task also polls."""

import asyncio
import logging
from collections.abc import Iterator
from contextlib import aclosing, contextmanager, suppress

import psycopg

from switchboard.database import IS_PROXY, Database

log = logging.getLogger(__name__)

LISTEN = "listen todo_ready; listen switchboard_control; listen switchboard_internal"


class Subscription:
    def __init__(self, ids: tuple[str, ...]) -> None:
        self.ids = ids
        self._notified = asyncio.Event()

    def notify(self) -> None:
        self._notified.set()

    async def wait(self, seconds: float) -> None:
        """Wait for a notification or the timeout. Return at once if one has arrived since the last wait."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._notified.wait()
        self._notified.clear()


class Listener:
    def __init__(self) -> None:
        self.shutting_down = False  # requests that wait or stream must end when this is set
        self.backend_pids: dict[str, int] = {}  # by the address of the shard; "" for the database itself
        self._shards: dict[str, asyncio.Task[None]] = {}
        self._tasks = asyncio.TaskGroup()
        self._subscriptions: set[Subscription] = set()

    @contextmanager
    def subscribe(self, *ids: str) -> Iterator[Subscription]:
        """Get the notifications for these endpoints or doorbell streams. Without ids, get all notifications."""
        subscription = Subscription(ids)
        self._subscriptions.add(subscription)
        try:
            yield subscription
        finally:
            self._subscriptions.remove(subscription)

    def announce_shutdown(self) -> None:
        self.shutting_down = True
        self._notify(None)

    async def run(self, database: Database) -> None:
        async with self._tasks:
            await self._listen(database)

    async def _listen(self, database: Database, shard_address: str = "") -> None:
        while True:
            try:
                async with await database.connect_for_listen(shard_address) as connection:
                    if not await database.can_listen(connection):
                        log.warning("Polling for todos, because of a connection pooler. Set SWITCHBOARD_LISTEN_URL.")
                        return
                    [(is_proxy,)] = await (await connection.execute(IS_PROXY)).fetchall()
                    await connection.execute(LISTEN)
                    self.backend_pids[shard_address] = connection.info.backend_pid
                    while True:
                        if is_proxy:
                            await self._listen_on_shards(database, connection)
                        await self._pass_on_notifications(connection)
            except psycopg.Error:
                log.warning("No connection to the database. Check that it is running and accepts the login.")
            await asyncio.sleep(1)

    async def _listen_on_shards(self, database: Database, connection: psycopg.AsyncConnection) -> None:
        """The proxy of a cluster does not forward notifications, so each shard needs its own connection."""
        addresses = {address async for (address,) in await connection.execute("select address from switchboard.shards")}
        for address in self._shards.keys() - addresses:
            self._shards.pop(address).cancel()
        for address in addresses - self._shards.keys():
            self._shards[address] = self._tasks.create_task(self._listen(database, address))

    async def _pass_on_notifications(self, connection: psycopg.AsyncConnection) -> None:
        """Return when the shards have changed."""
        self._notify(None)  # covers what happened while nobody was listening
        async with aclosing(connection.notifies()) as notifications:
            async for notification in notifications:
                if notification.payload == "shards":
                    return
                self._notify(notification.payload.partition(":")[0])

    def _notify(self, notified_id: str | None) -> None:
        for subscription in self._subscriptions:
            if notified_id is None or not subscription.ids or notified_id in subscription.ids:
                subscription.notify()
