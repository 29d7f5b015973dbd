"""Run the server with a PostgreSQL of its own, a first endpoint and a GitHub webhook."""

import importlib
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from secrets import token_hex
from typing import Self

import click
import psycopg
from psycopg import sql
from psycopg.types.json import Jsonb
from pydantic import BaseModel, Field

from switchboard.cli.connection import RUNNING_FILE, RunningServer
from switchboard.cli.serve import open_port
from switchboard.cli.welcome import ConnectionDetails, format_welcome
from switchboard.config import Settings
from switchboard.crypto import Keyring, generate_key, generate_signing_secret
from switchboard.embedded.files import lock_folder, open_private
from switchboard.embedded.postgres import EmbeddedPostgres
from switchboard.migrations import migrate

HUMAN, ENDPOINT, QUEUE = "me", "agent", "github"


class Secrets(BaseModel):
    """Kept in a file, so that every start prints the same configuration."""

    superuser_password: str = Field(default_factory=lambda: token_hex(16))
    server_password: str = Field(default_factory=lambda: token_hex(16))
    encryption_key: str = Field(default_factory=generate_key)
    credential: str = ""
    webhook_path: str = ""

    @classmethod
    def load(cls, folder: Path) -> Self:
        if not (folder / "secrets.json").exists():
            cls().save(folder)
        return cls.model_validate_json((folder / "secrets.json").read_bytes())

    def save(self, folder: Path) -> None:
        with open(folder / "secrets.new", "w", opener=open_private) as file:
            print(self.model_dump_json(indent=2), file=file, flush=True)
            os.fsync(file)
        (folder / "secrets.new").replace(folder / "secrets.json")


def up(settings: Settings, as_json: bool) -> None:
    with lock_folder(settings.data_dir) as folder, open_port(settings) as listener, ThreadPoolExecutor() as threads:
        # Importing the server takes seconds, so it happens while PostgreSQL is downloaded, started and migrated.
        loading = threads.submit(importlib.import_module, "switchboard.app.server")
        secrets = Secrets.load(folder)
        settings.encryption_keys = f"{settings.encryption_keys},{secrets.encryption_key}".lstrip(",")
        postgres = EmbeddedPostgres(folder, secrets.superuser_password, settings)
        with postgres.run() as process:
            admin_url = prepare_database(postgres, secrets)
            loading.result()
            from switchboard.app.server import HttpServer

            create_first_endpoint(admin_url, settings, secrets, folder)
            details = read_connection_details(admin_url, settings, secrets, postgres)
            settings.database_url = postgres.url("switchboard_server", secrets.server_password)
            server = HttpServer(settings)

            def stop_when_postgres_ends() -> None:
                process.wait()
                server.should_exit = True

            threading.Thread(target=stop_when_postgres_ends, daemon=True).start()
            with share_with_commands(admin_url, settings, secrets, folder):
                click.echo(details.model_dump_json() if as_json else format_welcome(details, settings.data_dir))
                server.run([listener])
            if process.returncode is not None:
                raise click.ClickException(f"PostgreSQL has stopped. See {postgres.log_file}, then start again.")


@contextmanager
def share_with_commands(admin_url: str, settings: Settings, secrets: Secrets, folder: Path) -> Iterator[None]:
    """Let other commands find this server. Keys from the environment are not written to the file."""
    server = RunningServer(database_url=admin_url, encryption_key=secrets.encryption_key, base_url=settings.base_url)
    with open(folder / RUNNING_FILE, "w", opener=open_private) as file:
        file.write(server.model_dump_json())
    try:
        yield
    finally:
        (folder / RUNNING_FILE).unlink(missing_ok=True)


def prepare_database(postgres: EmbeddedPostgres, secrets: Secrets) -> str:
    """Create or upgrade the database, and let the server log in. Return the superuser's URL."""
    admin_url = postgres.url("postgres", secrets.superuser_password)
    with psycopg.connect(admin_url, dbname="postgres", autocommit=True) as connection:
        if not connection.execute("select from pg_database where datname = 'switchboard'").rowcount:
            connection.execute("create database switchboard")
        migrate(admin_url)
        connection.execute(sql.SQL("alter role switchboard_server login password {}").format(secrets.server_password))
    return admin_url


def create_first_endpoint(admin_url: str, settings: Settings, secrets: Secrets, folder: Path) -> None:
    with psycopg.connect(admin_url) as connection:
        [(response,)] = connection.execute("select switchboard.run('list_endpoints', '{}')")
        if response["endpoints"]:
            return
        connection.execute("select switchboard.create_human(%s)", [HUMAN])
        [(secrets.credential,)] = connection.execute(
            "select credential from switchboard.vend_endpoint(%s, %s, %s)", [HUMAN, ENDPOINT, [QUEUE]]
        )
        arguments = Jsonb({"endpoint": ENDPOINT, "queue": QUEUE, "source_type": "github"})
        encrypted_secret = Keyring(settings.encryption_keys).encrypt(generate_signing_secret())
        [(secrets.webhook_path,)] = connection.execute(
            "select switchboard.run('create_webhook', %s, %s) ->> 'path'", [arguments, encrypted_secret]
        )
        secrets.save(folder)  # before the commit: the database cannot show these secrets again


def read_connection_details(
    admin_url: str, settings: Settings, secrets: Secrets, postgres: EmbeddedPostgres
) -> ConnectionDetails:
    """Leave out a credential or webhook that has been replaced or removed since the first start."""
    with psycopg.connect(admin_url) as connection:
        [(caller, encrypted_secret)] = connection.execute(
            "select switchboard_server.authenticate(%s, %s),"
            " (select encrypted_secrets[1] from switchboard_server.find_webhook(%s))",
            [secrets.credential, ENDPOINT, secrets.webhook_path.rpartition("/")[2]],
        )
        [(link,)] = connection.execute(
            "select switchboard.run('create_sign_in_link', %s)", [Jsonb({"human": HUMAN, "minutes": 60})]
        )
    return ConnectionDetails(
        board_url=settings.base_url + link["path"],
        mcp_url=f"{settings.base_url}/mcp/{ENDPOINT}",
        credential=secrets.credential if caller else None,
        webhook_url=settings.base_url + secrets.webhook_path,
        signing_secret=encrypted_secret and Keyring(settings.encryption_keys).decrypt(encrypted_secret),
        database_url=admin_url,
        folder=postgres.folder,
        programs=postgres.programs,
    )
