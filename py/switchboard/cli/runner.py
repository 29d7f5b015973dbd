"""Runs operations through switchboard.run, with the rights of the database login."""

from dataclasses import dataclass
from functools import cached_property

import psycopg
from psycopg.types.json import Jsonb

from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.operations import Json, complete_answer, take_signing_secret


@dataclass
class Runner:
    connection: psycopg.Connection
    settings: Settings
    person: str | None

    def run(self, operation: str, arguments: Json, needs_secret: bool) -> Json:
        """Return the operation's answer. A text that the database returns in pieces is read to its end."""
        secret = take_signing_secret(arguments) if needs_secret else None
        encrypted = Keyring(self.settings.encryption_keys).encrypt(secret) if secret else None
        answer = self._execute(operation, arguments, encrypted)
        while answer.get("next_offset"):
            piece = self._execute(operation, arguments | {"offset": answer["next_offset"]})
            answer = piece | {"text": answer["text"] + piece["text"]}
        return complete_answer(answer, secret, self.settings.base_url)

    def find_slug(self, endpoint_id: str) -> str:
        return self._slugs.get(endpoint_id, endpoint_id)

    @cached_property
    def _slugs(self) -> dict[str, str]:
        return {endpoint["id"]: endpoint["slug"] for endpoint in self._execute("list_endpoints", {})["endpoints"]}

    def _execute(self, operation: str, arguments: Json, encrypted_secret: bytes | None = None) -> Json:
        [(answer,)] = self.connection.execute(
            "select switchboard.run(%s, %s, %s, %s)", [operation, Jsonb(arguments), encrypted_secret, self.person]
        )
        return dict(answer)
