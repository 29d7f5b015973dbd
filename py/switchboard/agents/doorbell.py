"""GET /mcp/{slug}: a stream that tells the agent when a todo is ready. The database decides which stream is next."""

import asyncio
import json
import logging
from collections.abc import AsyncIterator
from contextlib import suppress
from uuid import uuid4

from anyio import CancelScope
from sse_starlette import EventSourceResponse, ServerSentEvent
from starlette.requests import Request
from starlette.types import Send

from switchboard.errors import ApiError
from switchboard.http.capacity import Capacity
from switchboard.listener import Listener
from switchboard.operations import Caller, Json, Operations

log = logging.getLogger(__name__)

MAX_STREAMS = {"per_endpoint": 50, "per_person": 250, "per_server": 1000}
CHECKS_PER_SECOND = 100  # for all idle streams of an endpoint together, however many todos it gets
POLL_SECONDS = 5  # next_stream in doorbell.sql skips a stream that has missed two polls
SEND_SECONDS = 2
KEEP_ALIVE = ServerSentEvent(comment="keep-alive")
# Claude Code puts a ring inside a <channel> tag, with meta as its attributes. A todo's text must not close them.
WITHOUT_MARKUP = str.maketrans('<>"\r\n', "[]'  ")


class Doorbell:
    def __init__(self, operations: Operations, listener: Listener) -> None:
        self._operations = operations
        self._listener = listener
        refusal = "Too many open streams. Close one, or call claim_next with wait_seconds."
        self._streams = Capacity(**MAX_STREAMS, refusal=refusal)

    async def stream(self, request: Request, caller: Caller, send: Send) -> None:
        self._streams.hold(request, caller.share)
        stream_id = str(uuid4())
        response = EventSourceResponse(self._rings(caller, stream_id), ping=0, send_timeout=SEND_SECONDS)
        try:
            await response(request.scope, request.receive, send)
        except TimeoutError:
            log.warning("Closed a doorbell stream of endpoint %s, because its client stopped reading.", caller.name)
        finally:
            with suppress(ApiError):  # already logged
                query = "select switchboard_server.close_doorbell(%s, %s)"
                await self._operations.database.value(query, caller.id, stream_id, share=caller.share)

    async def _rings(self, caller: Caller, stream_id: str) -> AsyncIterator[ServerSentEvent]:
        """Ends when the credential is no longer valid, or the server is shutting down."""
        with self._listener.subscribe(caller.id, stream_id) as subscription:
            while not self._listener.shutting_down:
                todo = None
                # The stream stays open while the database is unavailable. The shield lets a statement finish when the
                # client leaves, because cancelling it would cost its connection.
                with suppress(ApiError), CancelScope(shield=True):
                    if not await self._operations.authenticate(
                        caller.credential, "endpoint", caller.share, caller.name
                    ):
                        return
                    todo = await self._take_ring(caller, stream_id)
                if todo:
                    yield format_ring(todo)
                    continue
                yield KEEP_ALIVE
                await asyncio.sleep(self._streams.held_by(caller.share) / CHECKS_PER_SECOND)
                await subscription.wait(POLL_SECONDS)

    async def _take_ring(self, caller: Caller, stream_id: str) -> Json | None:
        query = "select (select to_jsonb(todo) from switchboard_server.take_doorbell(%s, %s, %s) todo)"
        pids = list(self._listener.backend_pids.values())
        todo: Json | None = await self._operations.database.value(query, caller.id, stream_id, pids, share=caller.share)
        return todo


def format_ring(todo: Json) -> ServerSentEvent:
    meta = {key: todo[key].translate(WITHOUT_MARKUP) for key in ("todo_id", "queue", "kind") if todo[key]}
    content = f'A todo is ready in queue {todo["queue"]}: "{todo["title"].translate(WITHOUT_MARKUP)}"'
    message = {"jsonrpc": "2.0", "method": "notifications/claude/channel", "params": {"content": content, "meta": meta}}
    return ServerSentEvent(json.dumps(message), event="message")
