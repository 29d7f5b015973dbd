"""Runs maintenance once, for installations that have neither a server nor pg_cron."""

import sys

import click
import psycopg
from psycopg import sql

from switchboard.cli.connection import find_settings, open_database
from switchboard.cli.output import print_json
from switchboard.cli.parameters import json_option
from switchboard.database import describe


@click.command("maintenance", epilog="Example: switchboard maintenance --json")
@json_option
def maintenance_command(as_json: bool) -> None:
    """Run the maintenance jobs that are due, once.

    Prints how many rows each job changed. If a job fails, the others still run and the exit status is 1.
    """
    rows, failed = {}, {}
    with open_database(find_settings()) as connection:
        for (job,) in connection.execute("select switchboard_server.due_jobs()"):
            try:
                [(rows[job],)] = connection.execute(sql.SQL("select switchboard.{}()").format(sql.Identifier(job)))
            except psycopg.Error as error:
                failed[job] = describe(error)
    if as_json:
        print_json({"rows": rows, "failed": failed})
    else:
        click.echo("\n".join(f"{job}: {count}" for job, count in rows.items()) or "No job was run.")
        for job, reason in failed.items():
            click.echo(f"{job} failed: {reason}", err=True)
    sys.exit(1 if failed else 0)
