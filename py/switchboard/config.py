"""Settings, read from the environment variables SWITCHBOARD_* or from files. docs/operations.md describes each."""

import os
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from typing import Literal

from psycopg import ProgrammingError
from psycopg.conninfo import conninfo_to_dict
from pydantic import Field, HttpUrl, field_validator
from pydantic_settings import BaseSettings, SettingsConfigDict

from switchboard.crypto import Keyring

SECRETS_DIR = os.environ.get("CREDENTIALS_DIRECTORY", "/run/secrets")  # where systemd and Docker put secret files

Networks = list[IPv4Network | IPv6Network]


def parse_networks(text: str) -> Networks:
    return [ip_network(network) for network in text.replace(",", " ").split()]


class Settings(BaseSettings):
    model_config = SettingsConfigDict(
        env_prefix="SWITCHBOARD_",
        env_ignore_empty=True,
        validate_default=False,
        secrets_dir=SECRETS_DIR if os.access(SECRETS_DIR, os.R_OK) else None,
    )

    database_url: str = Field(default="", repr=False)
    listen_url: str = Field(default="", repr=False)
    encryption_keys: str = Field(default="", repr=False)
    log_level: Literal["debug", "info", "warning", "error"] = "info"
    log_format: Literal["text", "json"] = "text"
    metrics_token: str = Field(default="", min_length=16, repr=False)
    host: str = "127.0.0.1"
    port: int = Field(default=8460, ge=0, le=65535)
    public_url: HttpUrl | None = None
    allowed_hosts: str = ""
    trusted_proxies: str = ""
    hook_allowed_networks: str = ""
    pool_size: int = Field(default=10, ge=1)
    rate_limit: int = Field(default=200, ge=1)
    webhook_max_mib: int = Field(default=5, ge=1, le=25)
    oidc_issuer: str = ""
    oidc_client_id: str = ""
    oidc_client_secret: str = Field(default="", repr=False)
    data_dir: Path = Path(".switchboard")
    postgres_version: int | None = Field(default=None, ge=15)
    cache_dir: Path | None = None
    conda_channel: str = Field(default="conda-forge", repr=False)

    @property
    def base_url(self) -> str:
        """The address that agents and senders use, without a trailing slash."""
        if self.public_url:
            return str(self.public_url).rstrip("/")
        host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(self.host, self.host)
        return f"http://[{host}]:{self.port}" if ":" in host else f"http://{host}:{self.port}"

    @field_validator("database_url", "listen_url")
    @classmethod
    def check_database_url(cls, url: str) -> str:
        try:
            conninfo_to_dict(url)
        except ProgrammingError:  # its message may quote the password
            raise ValueError("expected postgresql://user:password@host/database") from None
        return url

    @field_validator("hook_allowed_networks")
    @classmethod
    def check_networks(cls, networks: str) -> str:
        try:
            parse_networks(networks)
        except ValueError:
            raise ValueError("expected IP addresses or networks, such as 127.0.0.1,10.1.0.0/16") from None
        return networks

    @field_validator("encryption_keys")
    @classmethod
    def check_encryption_keys(cls, keys: str) -> str:
        try:
            Keyring(keys)
        except ValueError:
            raise ValueError("expected keys made by `openssl rand -base64 32`, separated by commas") from None
        return keys
