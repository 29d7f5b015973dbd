"""Each page answers three requests: GET shows it, POST runs one of its forms, and GET /live/<path> streams changes."""

from collections.abc import Awaitable, Callable
from functools import partial
from urllib.parse import urlencode

from cachetools import TTLCache
from sse_starlette import EventSourceResponse
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles
from starlette.types import Scope

from switchboard.board.actions import ACTIONS
from switchboard.board.bulk import bulk_action, bulk_cookie, bulk_notice
from switchboard.board.forms import parse_arguments, read_form
from switchboard.board.live import LiveUpdates
from switchboard.board.pages import PAGES, Page
from switchboard.board.rendering import SECURITY_HEADERS, Renderer
from switchboard.board.sign_in import SignIn
from switchboard.board.visit import Visit, is_live
from switchboard.config import Settings
from switchboard.errors import ApiError
from switchboard.http.bodies import Bodies
from switchboard.http.rates import RateLimits
from switchboard.http.sessions import Cookie, check_csrf_token, csrf_token
from switchboard.listener import Listener
from switchboard.operations import Json, Operations
from switchboard.register import OPERATIONS

# An answer with one of these keys is shown on a page of its own, because it cannot be read again.
SHOWN_ONCE = {"url": "URL", "credential": "Credential", "signing_secret": "Signing secret", "token": "Operator token"}

Handler = Callable[[Page, Visit], Awaitable[Response]]


class Assets(StaticFiles):
    async def get_response(self, path: str, scope: Scope) -> Response:
        response = await super().get_response(path, scope)
        response.headers.update(SECURITY_HEADERS | {"Cache-Control": "no-cache"})  # an upgrade changes the files
        return response


class Board:
    def __init__(
        self, settings: Settings, operations: Operations, listener: Listener, limits: RateLimits, bodies: Bodies
    ) -> None:
        self._bodies = bodies
        self._live = LiveUpdates(operations, listener)
        self._operations = operations
        self._cache: TTLCache[str, tuple[float, Json]] = TTLCache(200, ttl=60)
        self._limits = limits
        self._renderer = Renderer(settings.base_url)
        self._session_cookie = Cookie("session", settings.base_url)
        self._notice_cookie = Cookie("notice", settings.base_url)
        self._sign_in = SignIn(settings, operations.database, limits, bodies, self._renderer)

    def routes(self) -> list[BaseRoute]:
        routes = [Mount("/static", Assets(packages=[("switchboard.board", "static")])), *self._sign_in.routes()]
        for page in PAGES:
            routes += [
                Route(page.path, partial(self._handle, self._show, page)),
                Route(page.path, partial(self._handle, self._submit, page), methods=["POST"]),
                Route(f"/live{page.path}", partial(self._handle, self._stream, page)),
            ]
        return [*routes, Route("/{path:path}/", self._remove_trailing_slash, methods=["GET", "POST"])]

    async def _remove_trailing_slash(self, request: Request) -> Response:
        address = f"{self._renderer.href(request.path_params['path'])}?{request.query_params}"
        return RedirectResponse(address.removesuffix("?"))

    async def _handle(self, handler: Handler, page: Page, request: Request) -> Response:
        context: Json = {}
        try:
            visit = await self._authenticate(request)
            context = {"operator": visit.caller.name}
            return await handler(page, visit)
        except ApiError as error:
            if error.code == "unauthenticated" and not is_live(request):
                return self._renderer.redirect("/sign-in?" + urlencode({"next": path_and_query(request)}))
            return self._renderer.page("error.html", context, error)

    async def _authenticate(self, request: Request) -> Visit:
        session = self._session_cookie.get(request)
        find = partial(self._operations.authenticate, session, "session")
        caller = await self._limits.look_up(request, session, find) if session else None
        if caller is None:
            raise ApiError("unauthenticated", "The session has ended. Sign in again.")
        await self._limits.count_request(caller)
        return Visit(request, caller, self._operations, self._cache)

    async def _show(self, page: Page, visit: Visit) -> Response:
        context = await page.load(visit)
        cookie = self._notice_cookie.get(visit.request)
        notice = ACTIONS[cookie].notice if cookie in ACTIONS else bulk_notice(cookie)
        response = self._render(visit, page.template, context | {"notice": notice})
        if notice:
            self._notice_cookie.delete(response)
        return response

    async def _submit(self, page: Page, visit: Visit) -> Response:
        form = await read_form(visit.request, self._bodies, visit.caller.share)
        check_csrf_token(visit.caller.credential, form.get("_csrf", ""))
        name = form.get("_operation", "")
        operation = name.partition(".")[0]
        is_bulk = operation == "change_todos"
        action = bulk_action(form) if is_bulk else ACTIONS.get(name)
        if action is None:
            raise ApiError("forbidden", "The board does not offer this action. Reload the page.")
        if action.warning and "_confirmed" not in form:
            return self._render(visit, "confirm.html", {"action": action, "submitted": form})
        try:
            answer = await visit.call(operation, **parse_arguments(form, OPERATIONS[operation].input_schema))
        except ApiError as error:
            return self._render(visit, page.template, await page.load(visit) | {"submitted": form}, error)

        if answer.get("remaining"):
            return self._render(visit, "bulk_progress.html", {"action": action, "submitted": form} | answer)
        if secrets := {key: label for key, label in SHOWN_ONCE.items() if answer.get(key)}:
            return self._render(visit, "secrets.html", {"action": action, "secrets": secrets, "answer": answer})
        if operation == "create_todo" and not answer["created"]:
            name = "create_todo.merged"
        response = self._renderer.redirect(action.next_path or path_and_query(visit.request))
        self._notice_cookie.set(response, bulk_cookie(answer) if is_bulk else name, seconds=10)
        return response

    async def _stream(self, page: Page, visit: Visit) -> Response:
        def render(context: Json) -> str:
            return str(self._render(visit, page.template, context | {"is_live": True}).body, "utf-8")

        return EventSourceResponse(self._live.open(visit, page.load, render), headers=SECURITY_HEADERS, ping=0)

    def _render(self, visit: Visit, template: str, context: Json, error: ApiError | None = None) -> Response:
        common = {
            "operator": visit.caller.name,
            "csrf_token": csrf_token(visit.caller.credential),
            "register": OPERATIONS,
            "path": visit.request.url.path.removeprefix("/live"),
            "query": dict(visit.request.query_params),
        }
        return self._renderer.page(template, common | context, error)


def path_and_query(request: Request) -> str:
    return f"{request.url.path}?{request.query_params}".removesuffix("?")
