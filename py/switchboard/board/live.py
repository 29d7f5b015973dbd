"""Live updates. A stream sends an open page its new HTML whenever its data has changed.

Nothing notifies the board, so claims do no work for it. Instead it reads each open page again once a second. All tabs
in which a person has the same page open share that work. If the pages together would take more than LOAD_SHARE of the
time, they are read less often, so that open boards cannot slow the queue down.
"""

import asyncio
import json
import secrets
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from anyio import CancelScope

from switchboard.board.visit import Visit
from switchboard.errors import ApiError
from switchboard.http.capacity import Capacity
from switchboard.http.sessions import csrf_token
from switchboard.listener import Listener
from switchboard.operations import Json, Operations

MAX_STREAMS = {"per_endpoint": 100, "per_person": 100, "per_server": 1000}
LOAD_SHARE = 0.15
MAX_PAUSE_SECONDS = 10
REFRESH_SECONDS = 10  # also without a change: this updates "5 min ago" and keeps the connection open
CSRF_PLACEHOLDER = secrets.token_hex(16)  # each stream puts the token of its own session there

Load = Callable[[Visit], Awaitable[Json]]
Render = Callable[[Json], str]


@dataclass
class SharedPage:
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    data_hash: int = 0  # the data itself may be large
    event: str = ""
    session_ids: frozenset[str] = frozenset()
    load_at: float = 0
    render_at: float = 0


class LiveUpdates:
    def __init__(self, operations: Operations, listener: Listener) -> None:
        self._operations = operations
        self._listener = listener
        self._streams = Capacity(**MAX_STREAMS, refusal="Too many tabs of the board are open. Close some.")
        self._next_turn_at = 0.0
        self._pages: WeakValueDictionary[tuple[str, str], SharedPage] = WeakValueDictionary()

    def open(self, visit: Visit, load: Load, render: Render) -> AsyncIterator[str]:
        """The data of server-sent events. If the stream ends, the browser opens another one."""
        self._streams.hold(visit.request, visit.caller.share)

        async def events() -> AsyncIterator[str]:
            with suppress(ApiError):
                async for event in self._events(visit, load, render):
                    yield event.replace(CSRF_PLACEHOLDER, csrf_token(visit.caller.credential))

        return events()

    async def _events(self, visit: Visit, load: Load, render: Render) -> AsyncIterator[str]:
        page = self._pages.setdefault((visit.caller.id, str(visit.request.url)), SharedPage())
        async with page.lock:  # the last event may be older than what this tab shows, so wait for a new one
            sent, page.render_at = page.event, 0
        checked = None
        while not self._listener.shutting_down:
            async with page.lock:
                if time.monotonic() >= page.load_at:
                    with CancelScope(shield=True):  # cancelling a statement would cost its connection
                        await self._update(page, visit, load, render)
            event = page.event  # another stream may replace it during the check
            # Authenticate again when one of the person's sessions has ended, and hourly to keep this one in use.
            if event is not sent and (sessions_and_hour := (page.session_ids, time.time() // 3600)) != checked:
                if not await self._operations.authenticate(visit.caller.credential, "session", visit.caller.share):
                    return
                checked = sessions_and_hour
            if event is not sent:
                sent = event
                yield sent
            await asyncio.sleep(min(page.load_at - time.monotonic(), 2))  # also to notice a shutdown

    async def _update(self, page: SharedPage, visit: Visit, load: Load, render: Render) -> None:
        started = time.monotonic()
        data = await load(visit)
        data_hash = hash(repr(data))
        if data_hash != page.data_hash or started >= page.render_at:
            page.session_ids = frozenset(session["id"] for session in (await visit.call("list_sessions"))["sessions"])
            html = render(data | {"csrf_token": CSRF_PLACEHOLDER})
            page.data_hash, page.event, page.render_at = data_hash, json.dumps(html), started + REFRESH_SECONDS
        page.load_at = self._reserve_turn(time.monotonic() - started)

    def _reserve_turn(self, duration: float) -> float:
        """Return the time of a page's next update. Pages take turns, so that updates do not come in bursts."""
        turn_at = max(time.monotonic() + 1, self._next_turn_at)
        self._next_turn_at = turn_at + min(duration / LOAD_SHARE, MAX_PAUSE_SECONDS / len(self._pages), 1)
        return turn_at
