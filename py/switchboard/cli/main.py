"""The commands and their options. Exit status: 0 done, 1 failed, 2 wrong usage or settings."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import click
import psycopg

from switchboard.cli.connection import load_settings
from switchboard.cli.migrate import migrate
from switchboard.cli.serve import serve
from switchboard.cli.up import up


@click.group()
@click.version_option(package_name="switchboard")
def main() -> None:
    """A durable work queue for AI agents, in PostgreSQL."""


@main.command("up")
@click.option("--json", "as_json", is_flag=True, help="Print the connection details as one line of JSON.")
def up_command(as_json: bool) -> None:
    """Run the server with an embedded PostgreSQL."""
    settings = load_settings()
    if settings.database_url:
        raise click.UsageError("SWITCHBOARD_DATABASE_URL is set. Unset it, or use `migrate` and `serve` instead.")
    exit_on_signals()
    with report_errors():
        up(settings, as_json)


@main.command("serve")
def serve_command() -> None:
    """Run the server on the database at SWITCHBOARD_DATABASE_URL."""
    exit_on_signals()
    serve(load_settings("database_url", "encryption_keys"))


@main.command("migrate")
def migrate_command() -> None:
    """Install or upgrade the database at SWITCHBOARD_DATABASE_URL."""
    with report_errors():
        migrate(load_settings("database_url").database_url)
    click.echo("The database is up to date.")


def exit_on_signals() -> None:
    """Exit through an exception, so that cleanup runs. While uvicorn is serving, it finishes its requests first."""
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: sys.exit(0))
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup
        signal.signal(signal.SIGHUP, lambda *_: signal.raise_signal(signal.SIGTERM))


@contextmanager
def report_errors() -> Iterator[None]:
    """Tell the administrator why a command failed, without a traceback."""
    try:
        yield
    except psycopg.errors.LockNotAvailable:
        raise click.ClickException("An open transaction blocks the migration. End it and try again.") from None
    except (psycopg.Error, OSError) as error:
        raise click.ClickException("\n".join([str(error), *getattr(error, "__notes__", [])])) from None
