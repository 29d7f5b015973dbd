"""The errors that callers see. Only messages written by Switchboard reach them."""

from typing import Any

from starlette.responses import JSONResponse

# code: (SQLSTATE, HTTP status)
CODES = {
    "invalid_argument": ("SB400", 400),
    "unauthenticated": ("SB401", 401),
    "forbidden": ("SB403", 403),
    "not_found": ("SB404", 404),
    "conflict": ("SB409", 409),
    "limit_exceeded": ("SB411", 409),
    "too_large": ("SB413", 413),
    "deferred": ("SB429", 429),
    "rate_limited": ("SB430", 429),
    "internal": ("SB500", 500),
    "unavailable": ("SB503", 503),
}
CODE_BY_SQLSTATE = {sqlstate: code for code, (sqlstate, _) in CODES.items()}
HEADERS = {401: {"WWW-Authenticate": "Bearer"}, 429: {"Retry-After": "1"}, 503: {"Retry-After": "2"}}


class ApiError(Exception):
    def __init__(self, code: str, message: str, details: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.details = details or {}

    def body(self) -> dict[str, Any]:
        return {"error": {"code": self.code, "message": str(self), **self.details}}

    def response(self) -> JSONResponse:
        _, status = CODES[self.code]
        return JSONResponse(self.body(), status, HEADERS.get(status))
