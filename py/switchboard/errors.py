"""The errors that callers see. Only messages written by Switchboard reach them."""

from typing import Any, Self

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
RETRY_SECONDS = {"rate_limited": 1, "unavailable": 2}  # not for deferred, which has next_eligible_at instead


class ApiError(Exception):
    def __init__(self, code: str, message: str, details: dict[str, Any] | None = None, retry_after: int = 0) -> None:
        super().__init__(message)
        self.code = code
        self.details = details or {}
        self.retry_after = retry_after or RETRY_SECONDS.get(code)

    @classmethod
    def from_body(cls, body: dict[str, Any]) -> Self:
        details = dict(body["error"])
        return cls(details.pop("code"), details.pop("message"), details)

    @property
    def status(self) -> int:
        return CODES[self.code][1]

    @property
    def headers(self) -> dict[str, str]:
        if self.code == "unauthenticated":
            return {"WWW-Authenticate": "Bearer"}
        return {"Retry-After": str(self.retry_after)} if self.retry_after else {}

    def body(self) -> dict[str, Any]:
        return {"error": {"code": self.code, "message": str(self), **self.details}}

    def response(self) -> JSONResponse:
        return JSONResponse(self.body(), self.status, self.headers)
