"""Limits on what open requests hold, such as memory and streams. Each server process counts for itself."""

from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass, field

from starlette.requests import Request
from starlette.types import ASGIApp, Receive, Scope, Send

from switchboard.database import Share
from switchboard.errors import ApiError

SERVER = "the whole server"


@dataclass
class Capacity:
    """An endpoint gets a part of what its person gets, and a person a part of what the server has."""

    per_endpoint: int
    per_person: int
    per_server: int
    refusal: str
    _held: Counter[Share | str] = field(default_factory=Counter, init=False)

    def check(self, share: Share) -> None:
        if self._held[share] >= self.per_endpoint or self._held[share.person_id] >= self.per_person:
            raise ApiError("rate_limited", self.refusal)
        if self._held[SERVER] >= self.per_server:
            raise ApiError("unavailable", "The server is at its capacity. Try again in a few seconds.")

    def hold(self, request: Request, share: Share, amount: int = 1) -> None:
        """Take an amount until the request ends. The last request that is accepted may exceed the limit."""
        self.check(share)
        amounts: dict[Share | str, int] = {share: amount, share.person_id: amount, SERVER: amount}
        self._held.update(amounts)
        request.scope["cleanup"].callback(self._held.subtract, amounts)

    def held_by(self, share: Share) -> int:
        return self._held[share]


class ReleaseCapacity:
    """Middleware that gives back what a request has held, however it ends."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        with ExitStack() as scope["cleanup"]:
            await self._app(scope, receive, send)
