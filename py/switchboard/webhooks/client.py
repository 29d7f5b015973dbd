"""Sends one request to a notify hook, and connects only to an address that it has just checked."""

import asyncio
import socket
import ssl
from concurrent.futures import Executor
from contextlib import suppress
from functools import partial

import h11
import httpx2

from switchboard.config import Networks
from switchboard.webhooks.addresses import is_allowed

TIMEOUT_SECONDS = 5
NEXT_ADDRESS_SECONDS = 2
MAX_RESPONSES = 5  # including interim responses, such as 100 Continue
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
        except TimeoutError:
            raise HookError(f"No response within {TIMEOUT_SECONDS} seconds. Respond first, then do the work.") from None
        except (socket.gaierror, UnicodeError, httpx2.InvalidURL):
            raise HookError("Host not found. Check the URL.") from None
        except ssl.SSLCertVerificationError:
            raise HookError("The TLS certificate is not valid. Check its host name, expiry and issuer.") from None
        except (h11.ProtocolError, OSError):
            raise HookError("The connection failed. Check the URL, and that the receiver is running.") from None
        if not 200 <= status < 300:
            raise HookError(f"The receiver responded with {status // 100}xx instead of 2xx. Check its log.")

    async def _send(self, request: httpx2.Request) -> int:
        """An HTTP client would read any number of 1xx responses, so a receiver could keep the server's CPU busy."""
        http = h11.Connection(h11.CLIENT)
        reader, writer = await self._connect(request.url)
        try:
            head = h11.Request(method=request.method, target=request.url.raw_path, headers=request.headers.raw)
            writer.write(http.send(head) + http.send(h11.Data(request.content)))
            return await read_status(http, reader)
        finally:
            writer.transport.abort()

    async def _connect(self, url: httpx2.URL) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        port = {"http": 80, "https": 443}[url.scheme] if url.port is None else url.port
        if not 0 < port < 65536:
            raise HookError("The port is not valid. Check the URL.")
        connect = partial(asyncio.open_connection, port=port)
        if url.scheme == "https":
            connect = partial(connect, ssl=self._tls, server_hostname=url.raw_host.decode())
        *others, last = await self._resolve(url, port)
        for address in others:
            with suppress(OSError):  # includes the timeout
                async with asyncio.timeout(NEXT_ADDRESS_SECONDS):
                    return await connect(address)
        return await connect(last)

    async def _resolve(self, url: httpx2.URL, port: int) -> list[str]:
        look_up = partial(socket.getaddrinfo, url.raw_host.decode(), None, type=socket.SOCK_STREAM)
        found = await asyncio.get_running_loop().run_in_executor(self._resolver, look_up)
        addresses = [str(socket_address[0]) for *_, socket_address in found]
        if not all(is_allowed(url.scheme, address, port, self._allowed_networks) for address in addresses):
            raise HookError(NOT_ALLOWED)
        return addresses


async def read_status(http: h11.Connection, reader: asyncio.StreamReader) -> int:
    """The body is never read, and h11 limits the size of the headers."""
    for _ in range(MAX_RESPONSES):
        while (event := http.next_event()) is h11.NEED_DATA:
            http.receive_data(await reader.read(4096))
        if isinstance(event, h11.Response):
            return event.status_code
    raise HookError("The receiver sent too many 1xx responses. Respond with 2xx.")
