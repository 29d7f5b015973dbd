"""Limits on the rate of requests. Each server process counts for itself.

Failed and authenticated requests are counted separately, so a stranger cannot use up a caller's limit.
"""

import asyncio
import hashlib
import math
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from ipaddress import IPv6Address, IPv6Network
from typing import Protocol, TypeVar

from cachetools import LRUCache
from limits import RateLimitItemPerSecond
from limits.aio.storage import MemoryStorage
from limits.aio.strategies import FixedWindowRateLimiter
from starlette.requests import Request

from switchboard.database import ANONYMOUS, Database, Share
from switchboard.errors import ApiError

FAILURES_PER_SECOND = 10
WINDOW_SECONDS = 5
FINGERPRINT_BYTES = 4  # see list_fingerprints in db/functions/access/credentials.sql


class Identified(Protocol):
    """A caller or a webhook."""

    @property
    def id(self) -> str: ...

    @property
    def share(self) -> Share: ...


Found = TypeVar("Found", bound=Identified)


class Rate:
    def __init__(self, per_second: int) -> None:
        self._limit = RateLimitItemPerSecond(per_second * WINDOW_SECONDS, WINDOW_SECONDS)
        self._limiter = FixedWindowRateLimiter(MemoryStorage())

    async def seconds_to_wait(self, key: str) -> int:
        """0 if the key is below its limit."""
        window = await self._limiter.get_window_stats(self._limit, key)
        seconds = math.ceil(window.reset_time - time.time())
        if seconds > WINDOW_SECONDS:  # the system's clock was set back
            await self._limiter.clear(self._limit, key)
            return 0
        return 0 if window.remaining else max(seconds, 1)

    async def check(self, key: str) -> None:
        if seconds := await self.seconds_to_wait(key):
            raise ApiError("rate_limited", "Too many requests. Try again in a few seconds.", retry_after=seconds)

    async def count(self, key: str, cost: int = 1) -> None:
        """Raise rate_limited if the key has reached its limit. Otherwise add the cost."""
        await self.check(key)
        await self._limiter.hit(self._limit, key, cost=cost)


class RateLimits:
    def __init__(self, database: Database, requests_per_second: int) -> None:
        self._database = database
        self._requests = Rate(requests_per_second)
        self._failures = Rate(FAILURES_PER_SECOND)
        self._known: LRUCache[bytes, tuple[str, Share]] = LRUCache(10_000)  # by the digest of a valid secret
        self._fingerprints: set[bytes] = set()
        self._fingerprints_read_at = -math.inf
        self._reading_fingerprints = asyncio.Lock()

    # Both raise rate_limited instead of counting if the limit has been reached.

    async def count_request(self, caller_or_webhook: Identified, counter: str = "") -> None:
        await self._requests.count(caller_or_webhook.id + counter)

    async def count_failure(self, request: Request) -> None:
        await self._failures.count(address(request))

    async def has_too_many_failures(self, request: Request) -> bool:
        return await self._failures.seconds_to_wait(address(request)) > 0

    async def look_up(
        self, request: Request, secret: str, find: Callable[[Share], Awaitable[Found | None]], counter: str = ""
    ) -> Found | None:
        """Find whose secret this is, or count a failure. A request that is over a limit is refused without a lookup."""
        key, share = digest(secret), ANONYMOUS
        if key in self._known:
            known_id, share = self._known[key]
            await self._requests.check(known_id + counter)
        else:
            await self.refuse_guess(request, secret)
        if secret and (found := await find(share)):
            self._known[key] = (found.id, found.share)
            return found
        self._known.pop(key, None)
        self._fingerprints.discard(key[:FINGERPRINT_BYTES])
        await self.count_failure(request)
        return None

    async def refuse_guess(self, request: Request, secret: str) -> None:
        """After too many failures, refuse a secret that the database does not have.

        Valid callers may have the same address, for example behind a tunnel, so the address cannot simply be blocked.
        """
        if not await self.has_too_many_failures(request):
            return
        async with self._reading_fingerprints:
            if time.monotonic() > self._fingerprints_read_at + 1:
                query = "select array(select switchboard_server.list_fingerprints())"
                with suppress(ApiError):  # already logged
                    self._fingerprints = set(await self._database.value(query))
                self._fingerprints_read_at = time.monotonic()
        if digest(secret)[:FINGERPRINT_BYTES] not in self._fingerprints:
            await self._failures.check(address(request))


def digest(secret: str) -> bytes:
    return hashlib.sha256(secret.encode()).digest()


def address(request: Request) -> str:
    """One IPv6 client can use all addresses of a /64 network."""
    host = request.client.host if request.client else ""
    with suppress(ValueError):
        if ":" in host and not IPv6Address(host).ipv4_mapped:
            return str(IPv6Network((host, 64), strict=False))
    return host
