"""The routes, the background tasks, and the HTTP server that runs them."""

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
from switchboard.app.maintenance import run_maintenance
from switchboard.app.middleware import HostAndOriginCheck
from switchboard.app.monitoring import Monitoring
from switchboard.app.protocol import HttpProtocol
from switchboard.app.tasks import BackgroundTasks
from switchboard.board.routes import Board
from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.http.bodies import Bodies
from switchboard.http.capacity import ReleaseCapacity
from switchboard.http.rates import RateLimits
from switchboard.listener import Listener
from switchboard.operations import Operations
from switchboard.waiting import WaitingClaims
from switchboard.webhooks.incoming import IncomingWebhooks
from switchboard.webhooks.outgoing import HookSender

log = logging.getLogger(__name__)


def create_app(settings: Settings, listener: Listener) -> Starlette:
    database = Database(settings.database_url, settings.pool_size, listen_url=settings.listen_url)
    limits, bodies = RateLimits(database, settings.rate_limit), Bodies()
    operations = Operations(database, Keyring(settings.encryption_keys), settings.base_url, bodies.count_response)
    waiting = WaitingClaims(operations, listener)
    mcp = McpTransport(operations, listener, waiting, limits, bodies)
    webhooks = IncomingWebhooks(settings, database, limits, bodies)
    tasks = BackgroundTasks(
        {
            "listener": lambda: listener.run(database),
            "notify_hooks": lambda: HookSender(settings).run(listener),
            "maintenance": lambda: run_maintenance(settings.database_url),
        }
    )

    @asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        # Nothing is read from the database here, so the server may start before PostgreSQL does.
        async with database.pool, webhooks.database_for_large_bodies.pool, mcp.manager.run(), tasks.run():
            log.info("Serving %s", settings.base_url)
            yield

    app = Starlette(
        routes=[
            Route("/mcp/{slug}", mcp, methods=["GET", "POST"]),
            Route("/api/{path:any_path}", RestApi(operations, waiting, limits, bodies)),
            Route("/webhooks/w/{token}", webhooks.receive, methods=["POST"]),
            *Monitoring(database, tasks, limits, settings.metrics_token).routes,
            *Board(settings, operations, listener, limits, bodies).routes(),
        ],
        middleware=[Middleware(HostAndOriginCheck, settings), Middleware(ReleaseCapacity)],
        exception_handlers={ApiError: report_error},
        lifespan=lifespan,
    )
    app.router.redirect_slashes = False  # it would lose the path of the public URL; the board has a route for this
    return app


async def report_error(_: Request, error: Exception) -> JSONResponse:
    assert isinstance(error, ApiError)
    return error.response()


class HttpServer(uvicorn.Server):
    def __init__(self, settings: Settings) -> None:
        self._listener = Listener()
        config = uvicorn.Config(
            create_app(settings, self._listener),
            lifespan="on",
            http=HttpProtocol,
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
