"""/mcp/{slug}: authenticate, then pass a POST to the MCP SDK and a GET to the doorbell. There are no sessions."""

import mcp_types as types
from mcp.server.streamable_http_manager import StreamableHTTPSessionManager
from mcp_types.version import HANDSHAKE_PROTOCOL_VERSIONS
from pydantic import ValidationError
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.types import Receive, Scope, Send

from switchboard.agents.doorbell import Doorbell
from switchboard.agents.tasks import Tasks
from switchboard.agents.tools import create_mcp_server
from switchboard.agents.waiting import WaitingClaims
from switchboard.errors import ApiError
from switchboard.operations import Caller, Operations
from switchboard.server.bearer import bearer_token
from switchboard.server.limits import RateLimits, read_body
from switchboard.server.listener import Listener

MAX_BODY_BYTES = 1024 * 1024


class McpTransport:
    def __init__(self, operations: Operations, listener: Listener, limits: RateLimits) -> None:
        self._operations = operations
        self._limits = limits
        self._doorbell = Doorbell(operations, listener)
        self.manager = StreamableHTTPSessionManager(
            create_mcp_server(operations, WaitingClaims(listener), Tasks(operations.database)),
            stateless=True,
            json_response=True,
            max_request_body_size=MAX_BODY_BYTES,
        )

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive)
        request.state.caller = caller = await self._authenticate(request)
        revision = request.headers.get("mcp-protocol-version")
        has_doorbell = revision is None or revision in HANDSHAKE_PROTOCOL_VERSIONS
        # Polls are counted separately, so that idle agents cannot use up the limit of those that are working.
        is_poll = not has_doorbell and request.headers.get("mcp-method") == "tasks/get"
        self._limits.limit_requests(f"{caller.id}/polls" if is_poll else caller.id)
        if request.method == "GET" and has_doorbell:
            await self._doorbell.stream(caller, receive, send)
        elif caller.channels and revision and not has_doorbell:
            response = refuse_revision(revision, await read_body(request, MAX_BODY_BYTES))
            await response(scope, receive, send)
        else:
            await self.manager.handle_request(scope, receive, send)

    async def _authenticate(self, request: Request) -> Caller:
        credential = bearer_token(request.headers)
        slug = request.path_params["slug"]
        if credential and (caller := await self._operations.authenticate(credential, slug)):
            return caller
        self._limits.limit_failures(request)
        raise ApiError("unauthenticated", "Send this endpoint's credential as Authorization: Bearer <credential>.")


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
