"""Live updates. A stream tells an open page that its data has changed, and the page then fetches itself again.

Nothing notifies the board, so claims do no work for it. Instead it asks once a second whether any transaction has
written, and if so repeats the reads of the open pages. A stream therefore reveals nothing about other people's work.
"""

import asyncio
import json
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import suppress
from typing import Any

from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, Operations
from switchboard.server.listener import Listener

MAX_STREAMS_PER_PERSON = 100
REFRESH_SECONDS = 10  # also without a change: this updates "5 min ago" and keeps the connection open

Load = Callable[[], Coroutine[Any, Any, Any]]


class LiveUpdates:
    def __init__(self, operations: Operations, listener: Listener) -> None:
        self._operations = operations
        self._listener = listener
        self._streams: Counter[str] = Counter()
        self._shared: dict[tuple[str, ...], asyncio.Task[Any]] = {}
        self._second = 0

    async def register(self) -> Json:
        query = "select jsonb_object_agg(name, o) from switchboard.operations o"
        return dict(await self._once_a_second(("register",), lambda: self._operations.database.value(query)))

    def forget_reads(self, caller: Caller) -> None:
        self._shared = {key: task for key, task in self._shared.items() if key[0] != caller.id}

    async def read(self, caller: Caller, operation: str, arguments: Json) -> Json:
        """Like Operations.call, but one person's identical reads in the same second share one answer."""
        # With the snapshot in the key, an answer is never older than the change that a stream has noticed.
        key = caller.id, operation, json.dumps(arguments), await self._snapshot()
        return dict(await self._once_a_second(key, lambda: self._operations.call(caller, operation, arguments)))

    async def stream(self, caller: Caller, load_page: Load) -> AsyncIterator[str]:
        """Server-sent events. If the stream ends, the browser opens another one."""
        if self._streams[caller.id] >= MAX_STREAMS_PER_PERSON:
            return
        self._streams[caller.id] += 1  # inside the generator: a response that never starts takes no slot
        try:
            with suppress(ApiError):
                async for _ in self._changes(caller, load_page):
                    yield "data: changed\n\n"
        finally:
            self._streams[caller.id] -= 1

    async def _changes(self, caller: Caller, load_page: Load) -> AsyncIterator[None]:
        last_snapshot, last_data, refresh_at = None, None, 0.0
        while not self._listener.shutting_down:
            snapshot, is_due = await self._snapshot(), time.monotonic() >= refresh_at
            if is_due or snapshot != last_snapshot:
                if not await self._is_signed_in(caller):
                    return
                data = await load_page()
                if is_due or data != last_data:
                    yield
                    refresh_at = time.monotonic() + REFRESH_SECONDS
                last_snapshot, last_data = snapshot, data
            await asyncio.sleep(1 - time.time() % 1)

    async def _snapshot(self) -> str:
        """A text that changes whenever a transaction that wrote something ends."""
        query = "select pg_current_snapshot()::text"
        return str(await self._once_a_second(("snapshot",), lambda: self._operations.database.value(query)))

    async def _is_signed_in(self, caller: Caller) -> bool:
        key = "session", caller.credential
        return await self._once_a_second(key, lambda: self._operations.authenticate(caller.credential)) is not None

    async def _once_a_second(self, key: tuple[str, ...], load: Load) -> Any:
        if self._second != int(time.time()):
            self._second, self._shared = int(time.time()), {}
        if key not in self._shared:
            self._shared[key] = asyncio.create_task(load())
        return await asyncio.shield(self._shared[key])  # a closed page must not cancel the read for the others
