"""Signing in with a one-time link, an operator token or OpenID Connect, and signing out."""

import shlex
from collections.abc import Awaitable, Callable
from functools import partial

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Route

from switchboard.board.forms import read_form
from switchboard.board.oidc import CALLBACK_PATH, Provider
from switchboard.board.rendering import Renderer
from switchboard.config import Settings
from switchboard.database import ANONYMOUS, Database, Share
from switchboard.errors import ApiError
from switchboard.http.bodies import Bodies
from switchboard.http.rates import RateLimits
from switchboard.http.sessions import SESSION_SECONDS, Cookie, check_csrf_token


class SignIn:
    def __init__(
        self, settings: Settings, database: Database, limits: RateLimits, bodies: Bodies, renderer: Renderer
    ) -> None:
        self._bodies = bodies
        self._database = database
        self._limits = limits
        self._renderer = renderer
        self._session_cookie = Cookie("session", settings.base_url)
        self._provider = Provider(settings)

    def routes(self) -> list[BaseRoute]:
        routes: list[BaseRoute] = [
            Route("/sign-in", self._show),
            Route("/sign-in", partial(self._handle, self._sign_in_with_secret), methods=["POST"]),
            Route("/sign-out", partial(self._handle, self._sign_out), methods=["POST"]),
        ]
        if self._provider.issuer:
            middleware = [self._provider.middleware]
            routes += [
                Route("/sign-in/oidc", partial(self._handle, self._provider.redirect), middleware=middleware),
                Route(CALLBACK_PATH, partial(self._handle, self._sign_in_with_identity), middleware=middleware),
            ]
        return routes

    async def _handle(self, handler: Callable[[Request], Awaitable[Response]], request: Request) -> Response:
        try:
            return await handler(request)
        except ApiError as error:
            await self._limits.count_failure(request)
            return await self._show(request, error)

    async def _show(self, request: Request, error: ApiError | None = None) -> Response:
        """A link only shows a button, so that a program that previews the link does not use it up."""
        context = {"query": dict(request.query_params), "issuer": self._provider.issuer}
        return self._renderer.page("sign_in.html", context, error)

    async def _sign_in_with_secret(self, request: Request) -> Response:
        secret = (await read_form(request, self._bodies)).get("secret", "").strip()
        await self._limits.refuse_guess(request, secret)
        session = await self._database.value("select switchboard_server.sign_in(%s)", secret, share=ANONYMOUS)
        if session is None:
            raise ApiError("unauthenticated", "This link or token is not valid, or no longer valid. Get a new one.")
        return await self._replace_session(request, session, request.query_params.get("next", "/"))

    async def _sign_in_with_identity(self, request: Request) -> Response:
        issuer, subject = self._provider.issuer, await self._provider.verified_subject(request)
        session = await self._database.value("select switchboard_server.sign_in(null, %s, %s)", issuer, subject)
        if session is None:
            command = f"switchboard human identity add NAME {shlex.join([issuer, subject])}"
            raise ApiError("forbidden", f"This account has no access yet. Ask an administrator to run: {command}")
        return await self._replace_session(request, session, request.session.pop("next", "/"))

    async def _replace_session(self, request: Request, session: str, next_path: str) -> Response:
        await self._database.value("select switchboard_server.sign_out(%s)", self._session_cookie.get(request))
        response = self._renderer.redirect(next_path)
        self._session_cookie.set(response, session, SESSION_SECONDS)
        return response

    async def _sign_out(self, request: Request) -> Response:
        form, session = await read_form(request, self._bodies), self._session_cookie.get(request)
        check_csrf_token(session, form.get("_csrf", ""))
        # Anybody can get this far, so these calls have a share of their own.
        await self._database.value("select switchboard_server.sign_out(%s)", session, share=Share("sign-out"))
        response = self._renderer.redirect("/sign-in")
        self._session_cookie.delete(response)
        return response
