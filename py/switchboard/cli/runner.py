"""Runs operations through switchboard.run, with the privileges of the database login."""

from dataclasses import dataclass, field
from functools import cached_property

import psycopg
from psycopg.types.json import Jsonb

from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.errors import ApiError
from switchboard.operations import Json, add_secret_and_url, split_signing_secret


@dataclass
class Runner:
    connection: psycopg.Connection
    settings: Settings
    person: str | None
    _slugs: dict[str, str] = field(default_factory=dict)

    def run(self, operation: str, arguments: Json, needs_secret: bool) -> Json:
        """Return the operation's response. A text that the database returns in pieces is read to its end."""
        arguments, secret = split_signing_secret(arguments) if needs_secret else (arguments, None)
        encrypted = self._keyring.encrypt(secret) if secret else None
        response = self._execute(operation, arguments, encrypted)
        while response.get("next_offset"):
            piece = self._execute(operation, arguments | {"offset": response["next_offset"]})
            response = piece | {"text": response["text"] + piece["text"]}
        return add_secret_and_url(response, secret, self.settings.base_url)

    def find_slug(self, endpoint_id: str) -> str:
        if endpoint_id not in self._slugs:
            self._slugs[endpoint_id] = self._execute("get_endpoint", {"endpoint": endpoint_id})["endpoint"]["slug"]
        return self._slugs[endpoint_id]

    @cached_property
    def _keyring(self) -> Keyring:
        """Refuse keys that cannot be the server's, because it could not read a secret that they encrypt."""
        keyring = Keyring(self.settings.encryption_keys)
        stored = self.connection.execute("select encrypted_secret from switchboard_server.list_secrets()").fetchall()
        if stored and not any(keyring.decrypt(encrypted) for (encrypted,) in stored):
            raise ApiError(
                "conflict",
                "SWITCHBOARD_ENCRYPTION_KEYS decrypts none of the stored secrets. Set it as it is set for the server. "
                "If the old key is lost, first rotate one signing secret on the board or over REST.",
            )
        return keyring

    def _execute(self, operation: str, arguments: Json, encrypted_secret: bytes | None = None) -> Json:
        [(response,)] = self.connection.execute(
            "select switchboard.run(%s, %s, %s, %s)", [operation, Jsonb(arguments), encrypted_secret, self.person]
        )
        return dict(response)
