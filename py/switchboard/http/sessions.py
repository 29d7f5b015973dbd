"""The session cookie and its CSRF token. The cookie's value is a credential, which the database checks."""

import hashlib
import hmac

from starlette.requests import Request
from starlette.responses import Response

from switchboard.errors import ApiError

SESSION_SECONDS = 30 * 24 * 3600


class Cookie:
    def __init__(self, purpose: str, base_url: str) -> None:
        self.secure = base_url.startswith("https:")
        # Browsers send a cookie to every port of a host, so servers at different addresses need different names.
        suffix = hashlib.sha256(base_url.encode()).hexdigest()[:8]
        prefix = "__Host-" if self.secure else ""
        self.name = f"{prefix}switchboard-{purpose}-{suffix}"

    def get(self, request: Request) -> str:
        return request.cookies.get(self.name, "")

    def set(self, response: Response, value: str, seconds: int) -> None:
        response.set_cookie(self.name, value, max_age=seconds, secure=self.secure, httponly=True, samesite="lax")

    def delete(self, response: Response) -> None:
        self.set(response, "", seconds=0)


def csrf_token(session: str) -> str:
    return hmac.digest(session.encode(), b"csrf", "sha256").hex()


def check_csrf_token(session: str, token: str) -> None:
    if not hmac.compare_digest(csrf_token(session).encode(), token.encode()):
        raise ApiError("forbidden", "The CSRF token does not belong to this session. Reload the page and try again.")
