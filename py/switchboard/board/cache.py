"""Keeps answers that may be a few seconds old."""

import time
from collections.abc import Awaitable, Callable

from switchboard.operations import Json


class Cache:
    def __init__(self) -> None:
        self._entries: dict[str, tuple[float, Json]] = {}

    async def get(self, key: str, seconds: float, load: Callable[[], Awaitable[Json]]) -> Json:
        """The stored answer if it is younger than this, or else a new one. Answers are kept for a minute."""
        now = time.monotonic()
        if key in self._entries and self._entries[key][0] > now - seconds:
            return self._entries[key][1]
        answer = await load()
        self._entries = {other: entry for other, entry in self._entries.items() if entry[0] > now - 60}
        self._entries[key] = now, answer
        return answer
