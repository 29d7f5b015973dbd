"""Runs an operation of the register, and adds what the database cannot know: secrets and the server's address."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from psycopg.types.json import Jsonb

from switchboard.crypto import Keyring, generate_signing_secret
from switchboard.database import ANONYMOUS, Database, Share, parse_json
from switchboard.errors import ApiError
from switchboard.register import OPERATIONS
from switchboard.register import Json as Json
from switchboard.register.validation import check_arguments
from switchboard.wording import add_wording

# A client may cut a long response. What it needs to finish the todo comes first, what may be long comes last.
KEY_ORDER = {"id": -3, "lease_token": -2, "lease_expires_at": -1, "result": 1, "previous": 2, "payload": 3, "merged": 4}
# Responses to agents and the text that commands print leave out these values.
DEFAULTS = {"priority": "normal", "cancel_requested": False}


@dataclass(frozen=True)
class Caller:
    """An endpoint or an operator."""

    credential: str = field(repr=False)
    id: str
    person_id: str
    name: str
    kind: str  # of the credential: endpoint, token or session
    channels: bool
    operations: list[str]  # those that it may call

    @property
    def share(self) -> Share:
        return Share(self.person_id, self.id if self.kind == "endpoint" else "")

    def check(self, operation: str, arguments: Json) -> Json:
        """Return the checked arguments, or raise ApiError. The database checks the permission again."""
        if operation not in self.operations or operation not in OPERATIONS:
            raise ApiError("forbidden", "this operation does not exist or is not granted; use a listed one")
        entry = OPERATIONS[operation]
        return check_arguments(entry.agent_schema if self.kind == "endpoint" else entry.input_schema, arguments)


@dataclass(frozen=True)
class Operations:
    database: Database
    keyring: Keyring
    base_url: str
    count_response: Callable[[Share, bytes], Awaitable[None]]  # raises ApiError after too many large ones

    async def authenticate(
        self, credential: str, kind: str, share: Share = ANONYMOUS, slug: str | None = None
    ) -> Caller | None:
        """Check an operator's token or session, or the credential of the endpoint with this slug."""
        if "\0" in credential + (slug or ""):
            return None
        query = "select switchboard_server.authenticate(%s, %s)"
        found = await self.database.value(query, credential, slug, share=share)
        return Caller(credential, **found) if found and found["kind"] == kind else None

    async def call(self, caller: Caller, operation: str, arguments: Json) -> Json:
        """Return the operation's response, or {"error": ...}."""
        secret = None
        try:
            arguments = caller.check(operation, arguments)
            if OPERATIONS[operation].needs_secret:
                arguments, secret = split_signing_secret(arguments)
            encrypted = self.keyring.encrypt(secret) if secret else None
            query = "select switchboard_server.call(%s, %s, %s, %s)::text"
            parameters = caller.credential, operation, Jsonb(arguments), encrypted
            response = (await self.database.value(query, *parameters, share=caller.share)).encode()
            if OPERATIONS[operation].http_method == "GET":  # after a change, the caller must get the response
                await self.count_response(caller.share, response)
        except ApiError as error:
            return error.body()
        return add_secret_and_url(parse_json(response), secret, self.base_url)


def add_secret_and_url(response: Json, secret: str | None, base_url: str) -> Json:
    if "signing_secret" in response:
        response["signing_secret"] = secret
    if "path" in response:
        response["url"] = base_url + response.pop("path")
    add_wording(response)
    return dict(order_keys(response))


def split_signing_secret(arguments: Json) -> tuple[Json, str]:
    """Return the arguments with a placeholder for the caller's secret, and that secret or a new one."""
    secret = arguments.get("signing_secret")
    if secret is None:
        return arguments, generate_signing_secret()
    if not 16 <= len(secret) <= 512 or not secret.isprintable():
        raise ApiError("invalid_argument", "signing_secret must be a string of 16 to 512 printable characters.")
    return arguments | {"signing_secret": "given"}, secret


def order_keys(value: Any) -> Any:
    if isinstance(value, list):
        return [order_keys(item) for item in value]
    if isinstance(value, dict):
        keys = sorted(value, key=lambda key: KEY_ORDER.get(key, 0))
        return {key: value[key] if key in ("payload", "result") else order_keys(value[key]) for key in keys}
    return value
