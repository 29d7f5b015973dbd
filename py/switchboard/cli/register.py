"""One command for each operation. They are read from the database, so they always match its version."""

from dataclasses import dataclass
from functools import partial
from typing import Any

import click
from psycopg.rows import class_row

from switchboard.cli.connection import find_settings, open_database
from switchboard.cli.output import escape, print_answer, print_json, print_text
from switchboard.cli.parameters import build_arguments, build_parameters, format_example, json_option
from switchboard.cli.runner import Runner
from switchboard.errors import ApiError
from switchboard.operations import Json

# These groups are also shown when there is no database. A group that is missing here only lacks a description.
GROUPS = {
    "endpoint": "Vend, change and revoke the endpoints that agents use.",
    "event": "List, read and replay the deliveries of webhooks.",
    "hook": "Manage notify hooks, which are called when work is ready.",
    "human": "Manage people, their tokens and their access to the board.",
    "human identity": "Manage the OpenID Connect accounts that can sign in.",
    "human session": "List and end sessions on the board.",
    "human token": "Create, list and revoke tokens for the REST API.",
    "queue": "List, pause and resume queues, and set their budgets.",
    "queue budget": "Show, set and clear the limits on claims from a queue.",
    "route": "Send the deliveries of a webhook to more endpoints.",
    "todo": "Create, list, show, claim, complete, fail and retry todos.",
    "webhook": "Manage incoming webhooks, which turn deliveries into todos.",
}


@dataclass(frozen=True)
class Operation:
    command: str
    name: str
    description: str
    input_schema: Json


@dataclass(frozen=True)
class Commands:
    operations: dict[str, Operation]  # by command
    error: ApiError | click.UsageError | None = None  # why they could not be read


class RegisterGroup(click.Group):
    """The commands that begin with the same words."""

    def __init__(self, *arguments: Any, prefix: str = "", **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.prefix = prefix

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        return super().parse_args(ctx, args or ["--help"])  # by default, click prints this help as an error

    def list_commands(self, ctx: click.Context) -> list[str]:
        commands = [*GROUPS, *read_register(ctx).operations]
        words = {name.removeprefix(self.prefix).split()[0] for name in commands if name.startswith(self.prefix)}
        return sorted(words | set(self.commands))

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name in self.commands:
            return self.commands[cmd_name]
        command = self.prefix + cmd_name
        register = read_register(ctx)
        if command in register.operations:
            return build_command(cmd_name, register.operations[command])
        if cmd_name in self.list_commands(ctx):
            return RegisterGroup(cmd_name, prefix=f"{command} ", help=GROUPS.get(command))
        if register.error and not ctx.resilient_parsing:  # shell completion must not fail
            raise register.error
        return None

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if error := read_register(ctx).error:
            formatter.write_paragraph()
            formatter.write_text(f"The full list of commands is read from the database. {escape(str(error))}")


def read_register(context: click.Context) -> Commands:
    if "register" not in context.meta:
        try:
            with open_database(find_settings()) as connection:
                cursor = connection.cursor(row_factory=class_row(Operation))
                cursor.execute("select command, name, description, input_schema from switchboard.operations")
                context.meta["register"] = Commands({operation.command: operation for operation in cursor})
        except (ApiError, click.UsageError) as error:
            context.meta["register"] = Commands({}, error)
    register: Commands = context.meta["register"]
    return register


def build_command(name: str, operation: Operation) -> click.Command:
    description = escape(operation.description)
    person = click.Option(["--as", "person"], metavar="PERSON", help="Act as this person, on their endpoints only.")
    command = click.Command(
        name,
        params=[*build_parameters(operation.input_schema), person],
        callback=partial(run_command, operation),
        help=description,
        short_help=description.split(". ")[0].rstrip(".") + ".",
        epilog=f"\b\nExample:\n  switchboard {operation.command} {format_example(operation.input_schema)}".rstrip(),
    )
    return json_option(command)


def run_command(operation: Operation, /, person: str | None, as_json: bool, **values: Any) -> None:
    if person == "":  # an unset shell variable must not give administrator privileges
        raise click.UsageError("--as needs the name of a person.")
    arguments = build_arguments(operation.input_schema, values)
    calls = [arguments | {"id": value} for value in values["each_id"]] if "each_id" in values else [arguments]
    settings = find_settings("encryption_keys") if "signing_secret" in values else find_settings()
    with open_database(settings) as connection:
        runner = Runner(connection, settings, person)
        for call in calls:
            answer = runner.run(operation.name, call, needs_secret="signing_secret" in values)
            if as_json:
                print_json(answer)
            elif "next_offset" in answer:
                print_text(answer)
            else:
                print_answer(answer, runner.find_slug)
