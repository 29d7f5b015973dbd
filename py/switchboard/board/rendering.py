"""Turns templates into responses with the security headers."""

import re
from urllib.parse import quote, urlencode, urlsplit

from jinja2 import Environment, PackageLoader
from starlette.responses import HTMLResponse, RedirectResponse

from switchboard.board.actions import ACTIONS
from switchboard.board.filters import FILTERS
from switchboard.errors import ApiError
from switchboard.operations import Json

SECURITY_HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "same-origin",  # with no-referrer, browsers submit forms with "Origin: null"
    "Cache-Control": "no-store",
}
DIRECTION_CONTROLS = re.compile("[\u202a-\u202e\u2066-\u2069]")


class Renderer:
    def __init__(self, base_url: str) -> None:
        self._root = urlsplit(base_url).path
        self._templates = Environment(
            loader=PackageLoader("switchboard.board"),
            autoescape=True,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
        )
        self._templates.globals.update(href=self.href, base_url=base_url, actions=ACTIONS)
        self._templates.filters.update({function.__name__: function for function in FILTERS})

    def href(self, /, *segments: str, **query: object) -> str:
        """href("todos", state="done") is /todos?state=done, below the path of the public URL."""
        path = "/".join(quote(segment) for segment in segments).lstrip("/")
        parameters = urlencode({name: value for name, value in query.items() if value})
        return f"{self._root}/{path}?{parameters}".removesuffix("?")

    def page(self, template: str, context: Json, error: ApiError | None = None) -> HTMLResponse:
        html = self._templates.get_template(template).render(context, error=error)
        # These characters would let a title reverse the text around it.
        html = DIRECTION_CONTROLS.sub(lambda match: f"\\u{ord(match[0]):04x}", html)
        if error:
            return HTMLResponse(html, error.status, SECURITY_HEADERS | error.headers)
        return HTMLResponse(html, headers=SECURITY_HEADERS)

    def redirect(self, path: str) -> RedirectResponse:
        """Go to a path of the board, which may have a query. Anything else goes to the overview."""
        is_local = re.fullmatch(r"/[a-z0-9/._-]*(\?.*)?", path) and "//" not in path and "/." not in path
        return RedirectResponse(self._root + (path if is_local else "/"), 303, SECURITY_HEADERS)
