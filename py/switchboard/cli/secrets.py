"""Encrypts all signing secrets with the first key, so that the other keys can be removed."""

import sys

import click
import psycopg

from switchboard.cli.connection import find_settings, open_database
from switchboard.cli.output import print_json
from switchboard.cli.parameters import json_option
from switchboard.crypto import Keyring
from switchboard.operations import Json


@click.group("secrets")
def secrets_group() -> None:
    """Change the key that encrypts signing secrets."""


@secrets_group.command("rotate", epilog="Example: SWITCHBOARD_ENCRYPTION_KEYS=$NEW,$OLD switchboard secrets rotate")
@json_option
def rotate_command(as_json: bool) -> None:
    """Encrypt all signing secrets with the first key.

    The secrets themselves do not change. Exits with 1 if none of the keys decrypts one of them.
    """
    settings = find_settings("encryption_keys")
    with open_database(settings) as connection:
        report = encrypt_with_first_key(connection, settings.encryption_keys)
    if as_json:
        print_json(report)
    else:
        click.echo(f"Secrets encrypted again: {report['encrypted']}. Unchanged: {report['unchanged']}.")
        for owner in report["undecryptable"]:
            click.echo("Cannot decrypt a secret of {kind} {id} (endpoint {endpoint}).".format(**owner), err=True)
        if report["undecryptable"]:
            click.echo("Add the missing key and run this again, or use `webhook rotate` or `hook rotate`.", err=True)
    sys.exit(1 if report["undecryptable"] else 0)


def encrypt_with_first_key(connection: psycopg.Connection, keys: str) -> Json:
    all_keys, first_key = Keyring(keys), Keyring(keys.split(",")[0])
    report: Json = {"encrypted": 0, "unchanged": 0, "undecryptable": []}
    for kind, endpoint, owner_id, encrypted in connection.execute("select * from switchboard_server.list_secrets()"):
        if first_key.decrypt(encrypted):
            report["unchanged"] += 1
        elif secret := all_keys.decrypt(encrypted):
            parameters = [endpoint, owner_id, encrypted, first_key.encrypt(secret)]
            [(replaced,)] = connection.execute("select switchboard_server.replace_secret(%s, %s, %s, %s)", parameters)
            report["encrypted" if replaced else "unchanged"] += 1
        else:
            report["undecryptable"].append({"kind": kind, "id": str(owner_id), "endpoint": endpoint})
    return report
