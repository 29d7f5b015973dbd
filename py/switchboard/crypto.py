"""Encrypts signing secrets, so that neither the database nor its backups reveal them."""

import base64
import secrets

from cryptography.fernet import Fernet, InvalidToken, MultiFernet


class Keyring:
    """Keys separated by commas. The first one encrypts; any of them decrypts."""

    def __init__(self, keys: str) -> None:
        url_safe = keys.replace("+", "-").replace("/", "_")  # Fernet does not accept standard base64
        self._fernet = MultiFernet([Fernet(key.strip()) for key in url_safe.split(",")])

    def encrypt(self, secret: str) -> bytes:
        return self._fernet.encrypt(secret.encode())

    def decrypt(self, encrypted: bytes) -> str | None:
        """Return the secret, or None if it was encrypted with another key."""
        try:
            return self._fernet.decrypt(encrypted).decode()
        except InvalidToken:
            return None


def generate_key() -> str:
    return base64.b64encode(secrets.token_bytes(32)).decode()


def generate_signing_secret() -> str:
    return f"whsec_{generate_key()}"
