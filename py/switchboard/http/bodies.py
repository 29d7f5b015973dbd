"""Reads request bodies, and limits the memory that they take: while they arrive, and while they are processed."""

import asyncio
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from weakref import WeakValueDictionary

from starlette.requests import ClientDisconnect, Request

from switchboard.database import Share
from switchboard.errors import ApiError
from switchboard.http.capacity import Capacity
from switchboard.http.rates import Rate, address

MIB = 1024 * 1024
UPLOAD_SECONDS = 30
MAX_UNFINISHED_BYTES = 32 * MIB  # of all uploads together; more than the largest body
REQUEST_BYTES = 16 * 1024  # what a request counts for besides its body
LARGE_BYTES = 512 * 1024
LARGE_BYTES_PER_SECOND = 20 * MIB  # for each person, because large requests take the CPU from all others
LARGE_AT_ONCE = 4  # from one address for one person
TURN_SECONDS = 5


@dataclass(eq=False)
class Upload:
    person_id: str  # whom the request is for
    timeout: asyncio.Timeout
    chunks: list[bytes] = field(default_factory=list)
    size: int = 0


class Bodies:
    def __init__(self) -> None:
        refusal = "Too many large requests at once. Try again when the others have finished."
        self._memory = Capacity(24 * MIB, 40 * MIB, 120 * MIB, refusal)
        self._large_requests = Rate(LARGE_BYTES_PER_SECOND)
        self._large_responses = Rate(LARGE_BYTES_PER_SECOND)
        self._turns: WeakValueDictionary[tuple[str, str], asyncio.Semaphore] = WeakValueDictionary()
        self._uploads: dict[Upload, None] = {}  # the oldest first
        self._unfinished_bytes = 0

    async def hold(self, request: Request, share: Share, size: int) -> None:
        """Count this many bytes against a caller until the request ends."""
        self._memory.hold(request, share, REQUEST_BYTES + size)
        if size > LARGE_BYTES:
            await self._large_requests.count(share.person_id, cost=size)

    async def read_and_hold(self, request: Request, share: Share, max_bytes: int) -> bytes:
        """Read a body, and hold an estimate of the memory that it takes when parsed."""
        body = await self.read(request, share, max_bytes)
        await self.hold(request, share, parsed_size(body))
        return body

    async def count_response(self, share: Share, response: bytes) -> None:
        if (size := parsed_size(response)) > LARGE_BYTES:
            await self._large_responses.count(share.person_id, cost=size)

    async def read(self, request: Request, share: Share, max_bytes: int) -> bytes:
        """Read a body without counting it against the share: anybody who knows the URL of a webhook can send one."""
        too_large = f"The request body must not exceed {max_bytes} bytes."
        announced = int(request.headers.get("content-length", 0))
        if announced > max_bytes:
            raise ApiError("too_large", too_large)
        if announced > LARGE_BYTES:
            await self._large_requests.check(share.person_id)
            await self._wait_for_turn(request, share)
        self._memory.check(share)
        upload = Upload(share.person_id, asyncio.timeout(UPLOAD_SECONDS))
        self._uploads[upload] = None
        try:
            with suppress(TimeoutError, ClientDisconnect):
                async with upload.timeout:
                    async for chunk in request.stream():
                        self._add(upload, chunk)
                        if upload.size > max_bytes:
                            raise ApiError("too_large", too_large)
                    if upload in self._uploads:
                        return b"".join(upload.chunks)
            if upload in self._uploads:
                raise ApiError("invalid_argument", f"Send the whole request body within {UPLOAD_SECONDS} seconds.")
            raise ApiError("rate_limited", "Too many unfinished uploads. Try again when the others have finished.")
        finally:
            self._remove(upload)

    async def _wait_for_turn(self, request: Request, share: Share) -> None:
        """Spread a burst of large requests, so that it stays within the limits. After a while, go on without a turn."""
        turns = self._turns.setdefault((address(request), share.person_id), asyncio.Semaphore(LARGE_AT_ONCE))
        with suppress(TimeoutError):
            async with asyncio.timeout(TURN_SECONDS):
                await turns.acquire()
            request.scope["cleanup"].callback(turns.release)

    def _add(self, upload: Upload, chunk: bytes) -> None:
        """When there is no room, end the oldest upload for the person whose uploads take the most."""
        if upload in self._uploads:
            upload.chunks.append(chunk)
            upload.size += len(chunk)
            self._unfinished_bytes += len(chunk)
        while self._unfinished_bytes > MAX_UNFINISHED_BYTES:
            by_person = defaultdict(list)
            for other in self._uploads:
                if other.size:
                    by_person[other.person_id].append(other)
            oldest, *_ = max(by_person.values(), key=lambda uploads: sum(other.size for other in uploads))
            self._remove(oldest)
            if not oldest.timeout.expired():
                oldest.timeout.reschedule(0)

    def _remove(self, upload: Upload) -> None:
        if upload in self._uploads:
            del self._uploads[upload]
            self._unfinished_bytes -= upload.size
            upload.chunks.clear()


def parsed_size(text: bytes) -> int:
    """An estimate of the memory that JSON takes in Python. A list or an object takes far more than its two brackets."""
    return 8 * len(text) + 200 * (text.count(b"{") + text.count(b"["))
