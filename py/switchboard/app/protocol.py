"""Closes a connection that sends a body in many tiny chunks. Parsing them would block the server for seconds.

The application cannot do this: uvicorn joins the chunks, and keeps parsing them after the response.
"""

from typing import Any

import h11
from uvicorn.protocols.http.h11_impl import H11Protocol

FREE_CHUNKS = 500
BYTES_PER_CHUNK = 512  # the least that further chunks must have on average


class TooManyChunksError(Exception):
    pass


class CountingConnection(h11.Connection):
    _chunks = _bytes = 0

    def next_event(self) -> Any:
        event = super().next_event()
        if isinstance(event, h11.Request):
            self._chunks = self._bytes = 0
        elif isinstance(event, h11.Data):
            self._chunks += event.chunk_start
            self._bytes += len(event.data)
            if self._chunks > FREE_CHUNKS + self._bytes // BYTES_PER_CHUNK:
                raise TooManyChunksError
        return event


class HttpProtocol(H11Protocol):
    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.conn = CountingConnection(h11.SERVER)

    def handle_events(self) -> None:
        try:
            super().handle_events()
        except TooManyChunksError:
            self.transport.abort()
