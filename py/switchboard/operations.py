"""Runs an operation of the register, and adds what the database cannot know: secrets and the server's address."""

from dataclasses import dataclass, field
from typing import Any

from psycopg.types.json import Jsonb

from switchboard.crypto import Keyring, generate_signing_secret
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.register import OPERATIONS
from switchboard.register import Json as Json
from switchboard.register.validation import check_arguments
from switchboard.wording import add_wording

# A client may cut a long response. What it needs to finish the todo comes first, what may be long comes last.
KEY_ORDER = {"id": -3, "lease_token": -2, "lease_expires_at": -1, "result": 1, "previous": 2, "payload": 3}


@dataclass(frozen=True)
class Caller:
    """An endpoint or an operator."""

    credential: str = field(repr=False)
    id: str
    name: str
    kind: str  # of the credential: endpoint, token or session
    channels: bool
    operations: list[str]  # those that it may call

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

    async def authenticate(self, credential: str, slug: str | None = None) -> Caller | None:
        """Check the credential of an endpoint or, without a slug, an operator's token or session."""
        if "\0" in credential + (slug or ""):
            return None
        found = await self.database.value("select switchboard_server.authenticate(%s, %s)", credential, slug)
        return Caller(credential, **found) if found else None

    async def call(self, caller: Caller, operation: str, arguments: Json) -> Json:
        """Return the operation's response, or {"error": ...}."""
        secret = None
        try:
            arguments = caller.check(operation, arguments)
            if OPERATIONS[operation].needs_secret:
                arguments, secret = split_signing_secret(arguments)
            encrypted = self.keyring.encrypt(secret) if secret else None
            response = await self.database.value_within_share(
                caller.id,
                "select switchboard_server.call(%s, %s, %s, %s)",
                caller.credential,
                operation,
                Jsonb(arguments),
                encrypted,
            )
        except ApiError as error:
            return error.body()
        return add_secret_and_url(response, secret, self.base_url)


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
        return {key: order_keys(value[key]) for key in sorted(value, key=lambda key: KEY_ORDER.get(key, 0))}
    return value
