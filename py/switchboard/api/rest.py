"""/api/v1: authenticate an operator, find the operation of the route, and call it."""

from collections.abc import Iterable
from functools import partial

from starlette.convertors import PathConvertor, register_url_convertor
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.types import Receive, Scope, Send

from switchboard.api.arguments import parse_arguments, read_path
from switchboard.api.openapi import build_document
from switchboard.api.routes import find_routes
from switchboard.errors import ApiError
from switchboard.http.bearer import bearer_token
from switchboard.http.bodies import Bodies
from switchboard.http.rates import RateLimits
from switchboard.http.sessions import Cookie, check_csrf_token
from switchboard.operations import Caller, Json, Operations
from switchboard.waiting import Waiter, WaitingClaims, is_wait

DOCUMENT_PATH = "/api/v1/openapi.json"
MAX_BODY_BYTES = 64 * 1024


class AnyPath(PathConvertor):
    regex = "(?s:.*)"  # Starlette's own "path" does not match an encoded line break


register_url_convertor("any_path", AnyPath())


class RestApi:
    def __init__(self, operations: Operations, waiting: WaitingClaims, limits: RateLimits, bodies: Bodies) -> None:
        self._operations = operations
        self._waiting = waiting
        self._bodies = bodies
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
        await self._limits.count_failure(request)  # it needs no token, so it is limited by address
        return JSONResponse(build_document(self._operations.base_url))

    async def _serve_operation(self, request: Request) -> JSONResponse:
        caller = await self._authenticate(request)
        routes = find_routes(read_path(request))
        if not routes:
            raise ApiError("not_found", f"There is no such path. See {DOCUMENT_PATH}.")
        if request.method not in routes:
            return refuse_method(routes)
        route = routes[request.method]
        body = await self._bodies.read_and_hold(request, caller.share, MAX_BODY_BYTES)
        arguments = parse_arguments(request, route, body)
        response = await self._call(request, caller, route.operation.name, arguments)
        return ApiError.from_body(response).response() if "error" in response else JSONResponse(response)

    async def _authenticate(self, request: Request) -> Caller:
        credential, kind = bearer_token(request.headers), "token"
        if not credential and (session := self._session.get(request)):
            check_csrf_token(session, request.headers.get("x-csrf-token", ""))
            credential, kind = session, "session"
        find = partial(self._operations.authenticate, credential, kind)
        if not (caller := await self._limits.look_up(request, credential, find)):
            raise ApiError("unauthenticated", "Send an operator token as Authorization: Bearer <token>.")
        await self._limits.count_request(caller)
        return caller

    async def _call(self, request: Request, caller: Caller, operation: str, arguments: Json) -> Json:
        if not is_wait(operation, arguments):
            return await self._operations.call(caller, operation, arguments)
        caller.check(operation, arguments)
        # Notifications carry the id of an endpoint, but the argument may be its slug.
        found = await self._operations.call(caller, "get_endpoint", {"endpoint": arguments["endpoint"]})
        if "error" in found:
            return found
        return await self._waiting.claim(Waiter(request, caller, found["endpoint"]["id"]), arguments)


def refuse_method(methods: Iterable[str]) -> JSONResponse:
    allowed = ", ".join(methods)
    error = ApiError("invalid_argument", f"This method is not allowed for this path. Use one of: {allowed}.")
    return JSONResponse(error.body(), 405, {"Allow": allowed})
