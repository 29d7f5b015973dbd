"""Keeps responses that may be a few seconds old."""

import time
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from switchboard.operations import Json

KEEP_SECONDS = 60


class Entry(NamedTuple):
    loaded_at: float
    response: Json


class Cache:
    def __init__(self) -> None:
        self._entries: dict[str, Entry] = {}

    async def get(self, key: str, max_age: float, load: Callable[[], Awaitable[Json]]) -> Json:
        """The stored response if it is less than max_age seconds old, or else a new one."""
        now = time.monotonic()
        if key in self._entries and self._entries[key].loaded_at > now - max_age:
            return self._entries[key].response
        response = await load()
        self._entries = {other: entry for other, entry in self._entries.items() if entry.loaded_at > now - KEEP_SECONDS}
        self._entries[key] = Entry(now, response)
        return response
