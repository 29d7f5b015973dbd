"""Limits on the rate and size of requests. Each server process counts for itself."""

import asyncio
import time

from starlette.requests import ClientDisconnect, Request

from switchboard.errors import ApiError

FAILURES_PER_SECOND = 10
BURST_SECONDS = 5
MAX_BUCKETS = 10_000
UPLOAD_SECONDS = 30


class TokenBuckets:
    def __init__(self, per_second: int) -> None:
        self._per_second = per_second
        self._buckets: dict[str, tuple[float, float]] = {}  # least recently used first

    def take(self, key: str) -> None:
        now, capacity = time.monotonic(), self._per_second * BURST_SECONDS
        tokens, updated_at = self._buckets.pop(key, (capacity, now))
        tokens = min(capacity, tokens + (now - updated_at) * self._per_second)
        self._buckets[key] = (tokens - 1 if tokens >= 1 else tokens, now)
        if len(self._buckets) > MAX_BUCKETS:
            del self._buckets[next(iter(self._buckets))]
        if tokens < 1:
            raise ApiError("rate_limited", "Too many requests. Try again in a second.")


class RateLimits:
    """Failed and authenticated requests are counted separately, so a stranger cannot use up a caller's limit."""

    def __init__(self, requests_per_second: int) -> None:
        self._requests = TokenBuckets(requests_per_second)
        self._failures = TokenBuckets(FAILURES_PER_SECOND)

    def limit_requests(self, endpoint_or_webhook_id: str) -> None:
        self._requests.take(endpoint_or_webhook_id)

    def limit_failures(self, request: Request) -> None:
        self._failures.take(request.client.host if request.client else "")


async def read_body(request: Request, max_bytes: int) -> bytes:
    too_large = ApiError("too_large", f"The request body must not exceed {max_bytes} bytes.")
    if int(request.headers.get("content-length", 0)) > max_bytes:
        raise too_large
    body = bytearray()
    try:
        async with asyncio.timeout(UPLOAD_SECONDS):
            async for chunk in request.stream():
                body += chunk
                if len(body) > max_bytes:
                    raise too_large
    except (TimeoutError, ClientDisconnect):
        raise ApiError("invalid_argument", f"Send the whole request body within {UPLOAD_SECONDS} seconds.") from None
    return bytes(body)
