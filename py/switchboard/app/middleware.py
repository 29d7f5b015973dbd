"""Checks Host and Origin, so that a web page cannot reach the server through its visitor's browser."""

import re
from urllib.parse import urlsplit

from starlette.datastructures import Headers
from starlette.types import ASGIApp, Receive, Scope, Send

from switchboard.config import Settings
from switchboard.errors import ApiError


class HostAndOriginCheck:
    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        public = urlsplit(settings.base_url)
        hosts = ["localhost", "127.0.0.1", "[::1]", public.netloc, *settings.allowed_hosts.replace(",", " ").split()]
        self._app = app
        self._hosts = {without_port(host) for host in hosts}
        self._public_origin = f"{public.scheme}://{public.netloc}"

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        # Load balancers and Prometheus call servers by IP address.
        is_checked = scope["type"] == "http" and scope["path"] not in ("/healthz", "/readyz", "/metrics")
        if is_checked and (problem := self._check(Headers(scope=scope))):
            await ApiError("forbidden", problem).response()(scope, receive, send)
        else:
            await self._app(scope, receive, send)

    def _check(self, headers: Headers) -> str | None:
        host = headers.get("host", "")
        if without_port(host) not in self._hosts:
            return "This host name is not allowed. Set SWITCHBOARD_PUBLIC_URL or SWITCHBOARD_ALLOWED_HOSTS."
        if set(headers.getlist("origin")) - {self._public_origin, f"http://{host}", f"https://{host}"}:
            return "Requests from other origins are not allowed."
        return None


def without_port(host: str) -> str:
    return re.sub(r":\d+$", "", host.lower())
