"""Runs an operation of the register, and adds what the database cannot know: secrets and the server's address."""

from dataclasses import dataclass, field
from typing import Any

from psycopg.types.json import Jsonb

from switchboard.crypto import Keyring, generate_signing_secret
from switchboard.database import Database
from switchboard.errors import ApiError

Json = dict[str, Any]

# A client may cut a long answer. What it needs to finish the todo comes first, what may be long comes last.
KEY_ORDER = {"id": -3, "lease_token": -2, "lease_expires_at": -1, "result": 1, "previous": 2, "payload": 3}


@dataclass(frozen=True)
class Caller:
    """An endpoint or an operator."""

    credential: str = field(repr=False)
    id: str
    name: str
    kind: str  # of the credential: endpoint, token or session
    channels: bool
    needs_secret: list[str]


@dataclass(frozen=True)
class Operations:
    database: Database
    keyring: Keyring
    base_url: str

    async def authenticate(self, credential: str, slug: str | None = None) -> Caller | None:
        """Check the credential of an endpoint or, without a slug, an operator's token or session."""
        if "\0" in credential + (slug or ""):
            return None
        found = await self.database.value("select switchboard.authenticate(%s, %s)", credential, slug)
        return Caller(credential, **found) if found else None

    async def list_tools(self, caller: Caller) -> list[Json]:
        return list(await self.database.value("select switchboard.list_tools(%s)", caller.credential))

    async def call(self, caller: Caller, operation: str, arguments: Json) -> Json:
        """Return the operation's answer, or {"error": ...}."""
        secret = None
        try:
            if operation in caller.needs_secret:
                arguments, secret = split_signing_secret(arguments)
            encrypted = self.keyring.encrypt(secret) if secret else None
            answer = await self.database.value_within_share(
                caller.id,
                "select switchboard.call(%s, %s, %s, %s)",
                caller.credential,
                operation,
                Jsonb(arguments),
                encrypted,
            )
        except ApiError as error:
            return error.body()
        return add_secret_and_url(answer, secret, self.base_url)


def add_secret_and_url(answer: Json, secret: str | None, base_url: str) -> Json:
    if "signing_secret" in answer:
        answer["signing_secret"] = secret
    if "path" in answer:
        answer["url"] = base_url + answer.pop("path")
    return dict(order_keys(answer))


def split_signing_secret(arguments: Json) -> tuple[Json, str]:
    """Return the arguments with a placeholder for the caller's secret, and that secret or a new one."""
    secret = arguments.get("signing_secret")
    if secret in (None, "", []):
        return arguments, generate_signing_secret()
    if not isinstance(secret, str) or not 16 <= len(secret) <= 512 or not secret.isprintable():
        raise ApiError("invalid_argument", "signing_secret must be a string of 16 to 512 printable characters.")
    return arguments | {"signing_secret": "given"}, secret


def order_keys(value: Any) -> Any:
    if isinstance(value, list):
        return [order_keys(item) for item in value]
    if isinstance(value, dict):
        return {key: order_keys(value[key]) for key in sorted(value, key=lambda key: KEY_ORDER.get(key, 0))}
    return value
