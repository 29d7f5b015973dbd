"""The routes, the background tasks, and the HTTP server that runs them."""

import asyncio
import logging
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import uvicorn
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.routing import Route

from switchboard.agents.transport import McpTransport
from switchboard.api.rest import RestApi
from switchboard.board.routes import Board
from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.operations import Operations
from switchboard.server.limits import RateLimits
from switchboard.server.listener import Listener
from switchboard.server.maintenance import run_maintenance
from switchboard.server.middleware import HostAndOriginCheck
from switchboard.server.monitoring import Monitoring
from switchboard.webhooks.incoming import IncomingWebhooks
from switchboard.webhooks.outgoing import HookSender

log = logging.getLogger(__name__)


def create_app(settings: Settings, listener: Listener) -> Starlette:
    database = Database(settings.database_url, settings.pool_size, listen_url=settings.listen_url)
    keyring = Keyring(settings.encryption_keys)
    limits = RateLimits(settings.rate_limit)
    operations = Operations(database, keyring, settings.base_url)
    mcp = McpTransport(operations, listener, limits)
    webhooks = IncomingWebhooks(database, keyring, limits, settings.webhook_max_mib * 1024 * 1024)

    @asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        # Nothing is read from the database here, so the server may start before PostgreSQL does.
        async with database.pool, mcp.manager.run(), asyncio.TaskGroup() as tasks:
            background = [
                tasks.create_task(listener.run(database)),
                tasks.create_task(HookSender(settings).run(listener)),
                tasks.create_task(run_maintenance(settings.database_url)),
            ]
            log.info("Serving %s", settings.base_url)
            yield
            for task in background:
                await stop_task(task)

    app = Starlette(
        routes=[
            Route("/mcp/{slug}", mcp, methods=["GET", "POST"]),
            Route("/api/{path:any_path}", RestApi(operations, listener, limits)),
            Route("/webhooks/w/{token}", webhooks.receive, methods=["POST"]),
            *Monitoring(database, limits, settings.metrics_token).routes,
            *Board(settings, operations, listener, limits).routes(),
        ],
        middleware=[Middleware(HostAndOriginCheck, settings)],
        exception_handlers={ApiError: report_error},
        lifespan=lifespan,
    )
    app.router.redirect_slashes = False  # it would lose the path of the public URL; the board has a route for this
    return app


async def stop_task(task: asyncio.Task[None]) -> None:
    """Cancel until the task ends. On Python 3.11, a cancellation is lost if it arrives with a pooled connection."""
    while task.cancel():
        await asyncio.wait([task], timeout=1)


async def report_error(_: Request, error: Exception) -> JSONResponse:
    assert isinstance(error, ApiError)
    return error.response()


class HttpServer(uvicorn.Server):
    def __init__(self, settings: Settings) -> None:
        self._listener = Listener()
        config = uvicorn.Config(
            create_app(settings, self._listener),
            lifespan="on",
            ws="none",
            log_config=None,
            access_log=False,  # the path of an incoming webhook is a secret
            server_header=False,
            forwarded_allow_ips=settings.trusted_proxies,
            timeout_keep_alive=75,  # longer than clients and proxies keep an idle connection
            timeout_graceful_shutdown=10,
        )
        super().__init__(config)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        self._listener.announce_shutdown()
        await super().shutdown(sockets)
