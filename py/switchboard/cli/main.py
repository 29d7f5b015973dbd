"""The entry point of all commands. Exit status: 0 done, 1 refused or failed, 2 wrong usage or settings.

The commands in this file import their modules when they run, so that the other commands start quickly.
"""

import signal
import sys

import click

from switchboard.cli.cluster import cluster_group
from switchboard.cli.connection import load_settings, report_errors
from switchboard.cli.maintenance import maintenance_command
from switchboard.cli.operations import RegisterGroup
from switchboard.cli.output import escape, print_json
from switchboard.cli.parameters import json_option
from switchboard.cli.secrets import secrets_group
from switchboard.errors import ApiError


class MainGroup(RegisterGroup):
    def invoke(self, ctx: click.Context) -> None:
        as_json = "--json" in ctx.args  # needed even if the arguments cannot be parsed
        try:
            super().invoke(ctx)
        except ApiError as error:
            if not as_json:
                raise click.ClickException(escape(str(error))) from None
            print_json(error.body())
            ctx.exit(1)
        except click.ClickException as error:
            if not as_json:
                raise
            code = "invalid_argument" if isinstance(error, click.UsageError) else "unavailable"
            print_json(ApiError(code, error.format_message()).body())
            ctx.exit(error.exit_code)


@click.group(
    cls=MainGroup,
    commands=[cluster_group, maintenance_command, secrets_group],
    context_settings={"help_option_names": ["--help", "-h"], "max_content_width": 120},
)
@click.version_option(package_name="switchboard")
def main() -> None:
    """A durable work queue for AI agents, in PostgreSQL."""


@main.command("up", epilog="Example: SWITCHBOARD_PORT=9000 switchboard up")
@click.option("--json", "as_json", is_flag=True, help="Print the connection details as one line of JSON.")
def up_command(as_json: bool) -> None:
    """Run the server with a PostgreSQL of its own.

    It uses the programs of an installed PostgreSQL 15 or later, or else downloads them once. The data is kept in
    .switchboard. If you choose another folder with SWITCHBOARD_DATA_DIR, set it for the other commands too.
    """
    from switchboard.cli.up import up

    settings = load_settings()
    if settings.database_url:
        raise click.UsageError("SWITCHBOARD_DATABASE_URL is set. Unset it, or use `migrate` and `serve` instead.")
    exit_on_signals()
    with report_errors():
        up(settings, as_json)


@main.command("serve", epilog="Example: SWITCHBOARD_HOST=0.0.0.0 switchboard serve")
def serve_command() -> None:
    """Run the server on the database at SWITCHBOARD_DATABASE_URL."""
    from switchboard.cli.serve import serve

    exit_on_signals()
    serve(load_settings("database_url", "encryption_keys"))


@main.command("migrate", epilog="Example: SWITCHBOARD_DATABASE_URL=postgresql:///switchboard switchboard migrate")
@json_option
def migrate_command(as_json: bool) -> None:
    """Install or upgrade the database at SWITCHBOARD_DATABASE_URL."""
    from switchboard.cluster.shards import is_proxy, migrate_cluster
    from switchboard.migrations import migrate

    url = load_settings("database_url").database_url
    with report_errors():
        if is_proxy(url):
            migrate_cluster(url)
        else:
            migrate(url)
    click.echo('{"up_to_date": true}' if as_json else "The database is up to date.")


@main.command("doctor", epilog="Example: switchboard doctor --json")
@json_option
def doctor_command(as_json: bool) -> None:
    """Check the database and the server, and suggest fixes."""
    from switchboard.cli.doctor import doctor

    sys.exit(0 if doctor(as_json) else 1)


def exit_on_signals() -> None:
    """Exit through an exception, so that cleanup runs. While uvicorn is serving, it finishes its requests first."""
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: sys.exit(0))
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup
        signal.signal(signal.SIGHUP, lambda *_: signal.raise_signal(signal.SIGTERM))
