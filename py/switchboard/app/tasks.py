"""Runs the background tasks, and starts one again if it fails."""

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

log = logging.getLogger(__name__)

RESTART_SECONDS = 1
UNHEALTHY_SECONDS = 10  # after a failure


class BackgroundTasks:
    def __init__(self, tasks: dict[str, Callable[[], Awaitable[None]]]) -> None:
        self._tasks = tasks
        self._failed_at: dict[str, float] = {}

    def failing(self) -> list[str]:
        return [name for name, at in self._failed_at.items() if time.monotonic() < at + UNHEALTHY_SECONDS]

    @asynccontextmanager
    async def run(self) -> AsyncIterator[None]:
        running = [asyncio.create_task(self._keep_running(name)) for name in self._tasks]
        try:
            yield
        finally:
            for task in running:
                while task.cancel():  # on Python 3.11, a cancellation is lost if it arrives with a pooled connection
                    await asyncio.wait([task], timeout=1)

    async def _keep_running(self, name: str) -> None:
        while True:
            try:
                return await self._tasks[name]()
            except Exception:
                log.exception("The background task %s failed. Starting it again.", name)
                self._failed_at[name] = time.monotonic()
            await asyncio.sleep(RESTART_SECONDS)
