"""GET /mcp/{slug}: a stream that tells the agent when a todo is ready. The database decides which stream is next."""

import asyncio
import json
import logging
from collections import Counter
from contextlib import suppress
from uuid import uuid4

from starlette.types import Receive, Send

from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, Operations
from switchboard.server.listener import Listener

log = logging.getLogger(__name__)

MAX_STREAMS = 500
MAX_STREAMS_PER_ENDPOINT = 50
CHECKS_PER_SECOND = 100  # for all idle streams of an endpoint together, however many todos it gets
POLL_SECONDS = 5  # next_stream in doorbell.sql skips a stream that has missed two polls
SEND_SECONDS = 2
HEADERS = [(b"content-type", b"text/event-stream"), (b"cache-control", b"no-store"), (b"x-accel-buffering", b"no")]
KEEP_ALIVE = b": keep-alive\n\n"
# Claude Code puts a ring inside a <channel> tag, with meta as its attributes. A todo's text must not close them.
WITHOUT_MARKUP = str.maketrans('<>"\r\n', "[]'  ")


class Doorbell:
    def __init__(self, operations: Operations, listener: Listener) -> None:
        self._operations = operations
        self._listener = listener
        self._streams: Counter[str] = Counter()

    async def stream(self, caller: Caller, receive: Receive, send: Send) -> None:
        if self._streams[caller.id] >= MAX_STREAMS_PER_ENDPOINT or self._streams.total() >= MAX_STREAMS:
            raise ApiError("rate_limited", "Too many open streams. Close one, or call claim_next with wait_seconds.")
        stream_id = str(uuid4())
        self._streams[caller.id] += 1
        disconnected = asyncio.create_task(wait_for_disconnect(receive))
        try:
            await send({"type": "http.response.start", "status": 200, "headers": HEADERS})
            await self._send_rings(caller, stream_id, disconnected, send)
            await write(send, b"", more_body=False)
        except TimeoutError:
            log.warning("Closed a doorbell stream of endpoint %s, because its client stopped reading.", caller.name)
        finally:
            disconnected.cancel()
            self._streams[caller.id] -= 1
            with suppress(ApiError):  # already logged
                await self._operations.database.value(
                    "select switchboard_server.close_doorbell(%s, %s)", caller.id, stream_id
                )

    async def _send_rings(self, caller: Caller, stream_id: str, disconnected: asyncio.Task[None], send: Send) -> None:
        """Return when the client has left, its credential is no longer valid, or the server is shutting down."""
        with self._listener.subscribe(caller.id, stream_id) as subscription:
            disconnected.add_done_callback(lambda _: subscription.notify())
            while not disconnected.done() and not self._listener.shutting_down:
                with suppress(ApiError):  # the stream stays open while the database is unavailable
                    if not await self._operations.authenticate(caller.credential, caller.name):
                        return
                    if todo := await self._take_ring(caller, stream_id):
                        await write(send, format_ring(todo))
                        continue
                await write(send, KEEP_ALIVE)
                await asyncio.sleep(self._streams[caller.id] / CHECKS_PER_SECOND)
                await subscription.wait(POLL_SECONDS)

    async def _take_ring(self, caller: Caller, stream_id: str) -> Json | None:
        query = "select (select to_jsonb(todo) from switchboard_server.take_doorbell(%s, %s, %s) todo)"
        todo: Json | None = await self._operations.database.value_within_share(
            caller.id, query, caller.id, stream_id, list(self._listener.backend_pids.values())
        )
        return todo


async def wait_for_disconnect(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        pass


async def write(send: Send, body: bytes, more_body: bool = True) -> None:
    async with asyncio.timeout(SEND_SECONDS):
        await send({"type": "http.response.body", "body": body, "more_body": more_body})


def format_ring(todo: Json) -> bytes:
    meta = {key: todo[key].translate(WITHOUT_MARKUP) for key in ("todo_id", "queue", "kind") if todo[key]}
    content = f'A todo is ready in queue {todo["queue"]}: "{todo["title"].translate(WITHOUT_MARKUP)}"'
    message = {"jsonrpc": "2.0", "method": "notifications/claude/channel", "params": {"content": content, "meta": meta}}
    return f"event: message\ndata: {json.dumps(message)}\n\n".encode()
