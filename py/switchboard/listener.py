"""The LISTEN connection that all tasks of a server share. Notifications can get lost, so every task also polls."""

import asyncio
import logging
from collections.abc import Hashable, Iterator
from contextlib import aclosing, contextmanager, suppress
from itertools import chain

import psycopg

from switchboard.database import IS_PROXY, Database

log = logging.getLogger(__name__)

LISTEN = "listen todo_ready; listen switchboard_control; listen switchboard_internal"
ALL = "*"  # in place of an id


class Subscription:
    def __init__(self, queues: frozenset[str], group: list["Subscription"]) -> None:
        self.queues = queues
        self._group = group
        self._notified = asyncio.Event()

    @property
    def is_newest(self) -> bool:
        return self._group[-1] is self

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
        self._groups: dict[str, dict[Hashable, list[Subscription]]] = {}  # by the id that they subscribe to

    @contextmanager
    def subscribe(
        self, *ids: str, queues: frozenset[str] = frozenset(), group: Hashable = None
    ) -> Iterator[Subscription]:
        """Get the notifications for these endpoints or doorbell streams, and for these queues or all.

        Of the subscriptions in a group, only the newest is notified. When it ends, the next one is.
        """
        group = group or object()
        members = self._groups.get(ids[0], {}).get(group, [])
        subscription = Subscription(queues, members)
        members.append(subscription)
        for subscribed_id in ids:
            self._groups.setdefault(subscribed_id, {})[group] = members
        try:
            yield subscription
        finally:
            was_newest = subscription.is_newest
            members.remove(subscription)
            if not members:
                self._remove_group(ids, group)
            elif was_newest:
                members[-1].notify()

    def announce_shutdown(self) -> None:
        self.shutting_down = True
        self._notify_all()

    async def run(self, database: Database) -> None:
        self._shards.clear()
        async with asyncio.TaskGroup() as self._tasks:
            await self._listen(database)

    def _remove_group(self, ids: tuple[str, ...], group: Hashable) -> None:
        for subscribed_id in ids:
            del self._groups[subscribed_id][group]
            if not self._groups[subscribed_id]:
                del self._groups[subscribed_id]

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
        self._notify_all()  # covers what happened while nobody was listening
        async with aclosing(connection.notifies()) as notifications:
            async for notification in notifications:
                if notification.payload == "shards":
                    return
                notified_id, _, queue = notification.payload.partition(":")
                for *_, newest in chain(self._groups.get(notified_id, {}).values(), self._groups.get(ALL, {}).values()):
                    if not queue or not newest.queues or queue in newest.queues:
                        newest.notify()

    def _notify_all(self) -> None:
        for groups in self._groups.values():
            for *_, newest in groups.values():
                newest.notify()
