"""/mcp/{slug}: authenticate, then pass a POST to the MCP SDK and a GET to the doorbell. There are no sessions."""

from functools import partial

import mcp_types as types
from mcp.server.streamable_http_manager import StreamableHTTPSessionManager
from mcp_types.version import HANDSHAKE_PROTOCOL_VERSIONS
from pydantic import ValidationError
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.types import Message, Receive, Scope, Send

from switchboard.agents.arguments import repair_body
from switchboard.agents.doorbell import Doorbell
from switchboard.agents.tasks import Tasks
from switchboard.agents.tools import create_mcp_server
from switchboard.errors import ApiError
from switchboard.http.bearer import bearer_token
from switchboard.http.bodies import Bodies
from switchboard.http.rates import RateLimits
from switchboard.listener import Listener
from switchboard.operations import Caller, Operations
from switchboard.waiting import WaitingClaims

MAX_BODY_BYTES = 1024 * 1024


class McpTransport:
    def __init__(
        self, operations: Operations, listener: Listener, waiting: WaitingClaims, limits: RateLimits, bodies: Bodies
    ) -> None:
        self._operations = operations
        self._limits = limits
        self._bodies = bodies
        self._doorbell = Doorbell(operations, listener)
        self.manager = StreamableHTTPSessionManager(
            create_mcp_server(operations, waiting, Tasks(operations.database)),
            stateless=True,
            json_response=True,
        )

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive)
        revision = request.headers.get("mcp-protocol-version")
        has_doorbell = revision is None or revision in HANDSHAKE_PROTOCOL_VERSIONS
        # Polls are counted separately, so that idle agents cannot use up the limit of those that are working.
        is_poll = not has_doorbell and request.headers.get("mcp-method") == "tasks/get"
        request.state.caller = caller = await self._authenticate(request, counter="polls" if is_poll else "")
        if request.method == "GET" and has_doorbell:
            await self._doorbell.stream(request, caller, send)
            return
        body = repair_body(await self._bodies.read_and_hold(request, caller.share, MAX_BODY_BYTES))
        if caller.channels and revision and not has_doorbell:
            await refuse_revision(revision, body)(scope, receive, send)
        else:
            await self.manager.handle_request(scope, replay(body, receive), send)

    async def _authenticate(self, request: Request, counter: str) -> Caller:
        credential = bearer_token(request.headers)
        find = partial(self._operations.authenticate, credential, "endpoint", slug=request.path_params["slug"])
        if not (caller := await self._limits.look_up(request, credential, find, counter)):
            raise ApiError("unauthenticated", "Send this endpoint's credential as Authorization: Bearer <credential>.")
        await self._limits.count_request(caller, counter)
        return caller


def replay(body: bytes, receive: Receive) -> Receive:
    """Give the SDK a body that has already been read."""
    messages = [{"type": "http.request", "body": body}]

    async def receive_again() -> Message:
        return messages.pop() if messages else await receive()

    return receive_again


def refuse_revision(revision: str, body: bytes) -> JSONResponse:
    """Channels exist only before revision 2026-07-28. This answer makes a client fall back to an older revision."""
    try:
        request_id = types.JSONRPCRequest.model_validate_json(body).id
    except ValidationError:
        request_id = None
    error = {
        "code": types.UNSUPPORTED_PROTOCOL_VERSION,
        "message": "Unsupported protocol version",
        "data": {"supported": HANDSHAKE_PROTOCOL_VERSIONS, "requested": revision},
    }
    return JSONResponse({"jsonrpc": "2.0", "id": request_id, "error": error}, 400)
