"""/api/v1: authenticate an operator, find the operation of the route, and call it."""

from collections.abc import Iterable
from functools import partial

from starlette.convertors import PathConvertor, register_url_convertor
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.types import Receive, Scope, Send

from switchboard.agents.waiting import Waiter, WaitingClaims, requested_wait
from switchboard.api.arguments import read_arguments, read_path
from switchboard.api.openapi import build_document
from switchboard.api.routes import find_routes
from switchboard.board.sessions import Cookie, check_csrf_token
from switchboard.errors import CODES, HEADERS, ApiError
from switchboard.operations import Caller, Json, Operations
from switchboard.server.bearer import bearer_token
from switchboard.server.limits import RateLimits
from switchboard.server.listener import Listener

DOCUMENT_PATH = "/api/v1/openapi.json"


class AnyPath(PathConvertor):
    regex = "(?s:.*)"  # Starlette's own "path" does not match an encoded line break


register_url_convertor("any_path", AnyPath())


class RestApi:
    def __init__(self, operations: Operations, listener: Listener, limits: RateLimits) -> None:
        self._operations = operations
        self._waiting = WaitingClaims(listener)
        self._limits = limits
        self._session = Cookie("session", operations.base_url)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        serve = self._serve_document if scope["path"] == DOCUMENT_PATH else self._serve_operation
        try:
            response = await serve(Request(scope, receive))
        except ApiError as error:
            response = error.response()
        response.headers.update({"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff"})
        await response(scope, receive, send)

    async def _serve_document(self, request: Request) -> JSONResponse:
        if request.method != "GET":
            return refuse_method(["GET"])
        self._limits.limit_failures(request)  # it needs no token, so it is limited by address
        return JSONResponse(build_document(self._operations.base_url))

    async def _serve_operation(self, request: Request) -> JSONResponse:
        caller = await self._authenticate(request)
        self._limits.limit_requests(caller.id)
        routes = find_routes(read_path(request))
        if not routes:
            raise ApiError("not_found", f"There is no such path. See {DOCUMENT_PATH}.")
        if request.method not in routes:
            return refuse_method(routes)
        route = routes[request.method]
        arguments = await read_arguments(request, route)
        return to_response(await self._call(request, caller, route.operation.name, arguments))

    async def _authenticate(self, request: Request) -> Caller:
        if token := bearer_token(request.headers):
            caller = await self._operations.authenticate(token)
            if caller and caller.kind == "token":
                return caller
        elif session := self._session.get(request):
            check_csrf_token(session, request.headers.get("x-csrf-token", ""))
            caller = await self._operations.authenticate(session)
            if caller and caller.kind == "session":
                return caller
        self._limits.limit_failures(request)
        raise ApiError("unauthenticated", "Send an operator token as Authorization: Bearer <token>.")

    async def _call(self, request: Request, caller: Caller, operation: str, arguments: Json) -> Json:
        call = partial(self._operations.call, caller, operation, arguments)
        seconds = requested_wait(operation, arguments)
        if not seconds:
            return await call()
        caller.check(operation, arguments)
        # Notifications carry the id of an endpoint, but the argument may be its slug.
        found = await self._operations.call(caller, "get_endpoint", {"endpoint": arguments["endpoint"]})
        if "error" in found:
            return found
        return await self._waiting.claim(Waiter(found["endpoint"]["id"], None, request.is_disconnected), call, seconds)


def to_response(body: Json) -> JSONResponse:
    if "error" not in body:
        return JSONResponse(body)
    code = body["error"]["code"]
    _, status = CODES[code]
    # The fixed Retry-After does not apply to a budget. That error has next_eligible_at instead.
    return JSONResponse(body, status, None if code == "deferred" else HEADERS.get(status))


def refuse_method(methods: Iterable[str]) -> JSONResponse:
    allowed = ", ".join(methods)
    error = ApiError("invalid_argument", f"This method is not allowed for this path. Use one of: {allowed}.")
    return JSONResponse(error.body(), 405, {"Allow": allowed})
