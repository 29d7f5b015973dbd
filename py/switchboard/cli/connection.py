"""Gives a command its settings and its connection: to SWITCHBOARD_DATABASE_URL, or to the database of `up`."""

from collections.abc import Iterator
from contextlib import contextmanager

import click
import psycopg
from psycopg.types.json import set_json_loads
from pydantic import BaseModel, HttpUrl, ValidationError

from switchboard.app.logs import configure_logging
from switchboard.config import Settings
from switchboard.database import connection_parameters, parse_json, to_api_error
from switchboard.errors import CODE_BY_SQLSTATE, ApiError
from switchboard.paths import DOCS

RUNNING_FILE = "running.json"


class RunningServer(BaseModel):
    """What `switchboard up` keeps in RUNNING_FILE while it runs."""

    database_url: str
    encryption_key: str
    base_url: str


def load_settings(*required: str) -> Settings:
    """Read the settings from the environment."""
    try:
        settings = Settings()
    except ValidationError as error:
        problems = [f"SWITCHBOARD_{str(item['loc'][0]).upper()}: {item['msg']}." for item in error.errors()]
        raise click.UsageError("\n".join(problems)) from None
    if missing := [f"SWITCHBOARD_{name.upper()}" for name in required if not getattr(settings, name)]:
        raise click.UsageError(f"Set {' and '.join(missing)}. See {DOCS}/operations.md.")
    configure_logging(settings.log_level, settings.log_format)
    return settings


def find_settings(*required: str) -> Settings:
    """Like load_settings, but without a database URL, use the database, key and address of `switchboard up`."""
    settings = load_settings()
    if settings.database_url:
        return load_settings(*required)
    try:
        server = RunningServer.model_validate_json((settings.data_dir / "postgres" / RUNNING_FILE).read_bytes())
    except PermissionError:
        raise ApiError("unavailable", "The data folder belongs to another user. Run as that user.") from None
    except (OSError, ValidationError):
        message = "No database was found. Run `switchboard up` in this folder, or set SWITCHBOARD_DATABASE_URL."
        raise ApiError("unavailable", message) from None
    settings.database_url = server.database_url
    settings.encryption_keys = f"{settings.encryption_keys},{server.encryption_key}".lstrip(",")
    settings.public_url = settings.public_url or HttpUrl(server.base_url)
    return settings


def connect(settings: Settings) -> psycopg.Connection:
    """Open a connection that commits after each statement."""
    try:
        connection = psycopg.connect(**connection_parameters(settings.database_url))
    except psycopg.OperationalError as error:
        reason = str(error).splitlines()[0].rpartition("failed: ")[2].removeprefix("FATAL:").strip()
        message = f"Cannot connect to the database ({reason}). Start it, or correct SWITCHBOARD_DATABASE_URL."
        raise ApiError("unavailable", message) from None
    set_json_loads(parse_json, connection)
    return connection


@contextmanager
def open_database(settings: Settings) -> Iterator[psycopg.Connection]:
    """Like connect, but also report the errors of statements as ApiError."""
    try:
        with connect(settings) as connection:
            yield connection
    except (psycopg.errors.InvalidSchemaName, psycopg.errors.UndefinedTable, psycopg.errors.UndefinedFunction):
        raise ApiError("unavailable", "The schema is missing or out of date. Run `switchboard migrate`.") from None
    except psycopg.errors.InsufficientPrivilege:
        raise ApiError("forbidden", "Permission denied. Use a login that is a member of switchboard_admin.") from None
    except psycopg.Error as error:
        raise to_api_error(error) from None


@contextmanager
def report_errors() -> Iterator[None]:
    """Tell the administrator why a command failed, without a traceback."""
    try:
        yield
    except psycopg.errors.LockNotAvailable:
        raise click.ClickException("An open transaction blocks this command. End it and try again.") from None
    except (psycopg.Error, OSError) as error:
        if isinstance(error, psycopg.Error) and error.sqlstate in CODE_BY_SQLSTATE:
            raise to_api_error(error) from None
        raise click.ClickException("\n".join([str(error), *getattr(error, "__notes__", [])])) from None
