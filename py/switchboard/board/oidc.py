"""OpenID Connect: the authorization code flow with PKCE. Authlib checks the state, the nonce and the ID token."""

import hmac
import logging
from collections.abc import Iterator
from contextlib import contextmanager

import httpx2
from authlib.common.errors import AuthlibBaseError
from authlib.integrations.starlette_client import OAuth
from joserfc.errors import JoseError
from starlette.middleware import Middleware
from starlette.middleware.sessions import SessionMiddleware
from starlette.requests import Request
from starlette.responses import Response

from switchboard.config import Settings
from switchboard.errors import ApiError
from switchboard.http.sessions import Cookie

log = logging.getLogger(__name__)

CALLBACK_PATH = "/sign-in/oidc/callback"


class Provider:
    def __init__(self, settings: Settings) -> None:
        self.issuer = settings.oidc_issuer
        self._callback_url = settings.base_url + CALLBACK_PATH
        self._client = OAuth().register(
            "provider",
            client_id=settings.oidc_client_id,
            client_secret=settings.oidc_client_secret,
            server_metadata_url=self.issuer.rstrip("/") + "/.well-known/openid-configuration",
            client_kwargs={"scope": "openid", "code_challenge_method": "S256", "timeout": 10, "trust_env": False},
        )
        # A sign-in that is under way is kept in a signed cookie, so that any server process can finish it.
        cookie = Cookie("oidc", settings.base_url)
        key = hmac.digest(settings.encryption_keys.encode(), b"oidc", "sha256").hex()
        self.middleware = Middleware(SessionMiddleware, key, cookie.name, max_age=600, https_only=cookie.secure)

    async def redirect(self, request: Request) -> Response:
        request.session["next"] = request.query_params.get("next", "/")
        with report_failure():
            response: Response = await self._client.authorize_redirect(request, self._callback_url)
        return response

    async def verified_subject(self, request: Request) -> str:
        claims = {"iss": {"values": [self.issuer]}, "aud": {"values": [self._client.client_id]}}
        with report_failure():
            token = await self._client.authorize_access_token(request, claims_options=claims)
            return str(token["userinfo"]["sub"])


@contextmanager
def report_failure() -> Iterator[None]:
    try:
        yield
    except httpx2.HTTPError as error:
        log.error("The OpenID provider did not answer as expected: %s", type(error).__name__)
        raise ApiError("unavailable", "The identity provider is unavailable. Try again, or use a token.") from None
    except (AuthlibBaseError, JoseError, KeyError, TypeError, ValueError) as error:
        log.warning("An OpenID sign-in was refused: %s", type(error).__name__)
        raise ApiError("unauthenticated", "The identity provider did not confirm the sign-in. Try again.") from None
