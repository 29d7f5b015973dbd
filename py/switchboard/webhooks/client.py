"""Sends one request to a notify hook, and connects only to an address that it has just checked."""

import asyncio
import socket
import ssl
from concurrent.futures import Executor
from contextlib import suppress
from functools import partial

import httpx2

from switchboard.webhooks.addresses import Networks, is_allowed

TIMEOUT_SECONDS = 5
NEXT_ADDRESS_SECONDS = 2
NOT_ALLOWED = (
    "Address not allowed. Add it to the server's SWITCHBOARD_HOOK_ALLOWED_NETWORKS (for localhost: 127.0.0.1,::1), "
    "or use a public https URL on port 443 or 8443."
)


class HookError(Exception):
    """The hook's owner sees this message, so it contains no resolved address and no text of the response."""


class HookClient:
    def __init__(self, allowed_networks: Networks, resolver: Executor) -> None:
        self._allowed_networks = allowed_networks
        self._resolver = resolver
        self._tls = ssl.create_default_context()

    async def post(self, url: str, headers: dict[str, str], body: bytes) -> None:
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                status = await self._send(httpx2.Request("POST", url, headers=headers, content=body))
        except (TimeoutError, httpx2.TimeoutException):
            raise HookError(f"No response within {TIMEOUT_SECONDS} seconds. Respond first, then do the work.") from None
        except (socket.gaierror, UnicodeError, httpx2.InvalidURL):
            raise HookError("Host not found. Check the URL.") from None
        except (httpx2.TransportError, OSError) as error:
            if "CERTIFICATE_VERIFY_FAILED" in str(error):
                raise HookError("The TLS certificate is not valid. Check its host name, expiry and issuer.") from None
            raise HookError("The connection failed. Check the URL, and that the receiver is running.") from None
        if not 200 <= status < 300:
            raise HookError(f"The receiver responded with {status // 100}xx instead of 2xx. Check its log.")

    async def _send(self, request: httpx2.Request) -> int:
        *others, last = await self._resolve(request.url)
        for address in others:
            with suppress(httpx2.ConnectError, httpx2.ConnectTimeout):
                return await self._send_to(address, request, NEXT_ADDRESS_SECONDS)
        return await self._send_to(last, request, TIMEOUT_SECONDS)

    async def _resolve(self, url: httpx2.URL) -> list[str]:
        port = {"http": 80, "https": 443}[url.scheme] if url.port is None else url.port
        look_up = partial(socket.getaddrinfo, url.raw_host.decode(), None, type=socket.SOCK_STREAM)
        found = await asyncio.get_running_loop().run_in_executor(self._resolver, look_up)
        addresses = [str(socket_address[0]) for *_, socket_address in found]
        if not all(is_allowed(url.scheme, address, port, self._allowed_networks) for address in addresses):
            raise HookError(NOT_ALLOWED)
        return addresses

    async def _send_to(self, address: str, request: httpx2.Request, connect_seconds: float) -> int:
        """The Host header and the TLS handshake keep the URL's host name. The response body is never read."""
        to_address = httpx2.Request(
            request.method,
            request.url.copy_with(host=address),
            headers=request.headers,
            content=request.content,
            extensions={"sni_hostname": request.url.raw_host.decode(), "timeout": {"connect": connect_seconds}},
        )
        # A transport has no redirects, proxies or cookies. A shared one would reuse a connection for another host name.
        async with httpx2.AsyncHTTPTransport(verify=self._tls) as transport:
            response = await transport.handle_async_request(to_address)
            await response.aclose()
            return response.status_code
