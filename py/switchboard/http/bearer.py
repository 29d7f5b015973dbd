"""Reads the Authorization header."""

from starlette.datastructures import Headers


def bearer_token(headers: Headers) -> str:
    """Return the bearer token, or "" if the header is missing, is repeated or has another scheme."""
    values = headers.getlist("authorization")
    if len(values) != 1:
        return ""
    scheme, _, token = values[0].partition(" ")
    return token.strip(" ") if scheme.lower() == "bearer" else ""
