"""One command for each operation of the register."""

from functools import partial
from typing import Any

import click

from switchboard.cli.connection import find_settings, open_database
from switchboard.cli.output import print_json, print_response, print_text
from switchboard.cli.parameters import build_arguments, build_parameters, format_example, json_option
from switchboard.cli.runner import Runner
from switchboard.register import OPERATIONS, Operation
from switchboard.register.validation import check_arguments

COMMANDS = {operation.command: operation for operation in OPERATIONS.values()}
GROUPS = {
    "endpoint": "Vend, change and revoke the endpoints that agents use.",
    "event": "List, read and replay the deliveries of webhooks.",
    "hook": "Manage notify hooks, which are called when work is ready.",
    "human": "Manage people, their tokens and their access to the board.",
    "human identity": "Manage the OpenID Connect accounts that can sign in.",
    "human session": "List and end sessions on the board.",
    "human token": "Create, list, rotate and revoke tokens for the REST API.",
    "queue": "List, pause and resume queues, and set their budgets.",
    "queue budget": "Show, set and clear the limits on claims from a queue.",
    "route": "Send the deliveries of a webhook to more endpoints.",
    "schedule": "Manage schedules, which create todos at the times of a cron expression.",
    "todo": "Create, list, show, claim, complete, fail, retry and cancel todos.",
    "webhook": "Manage incoming webhooks, which turn deliveries into todos.",
}


class RegisterGroup(click.Group):
    """The commands that begin with the same words."""

    def __init__(self, *arguments: Any, prefix: str = "", **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.prefix = prefix

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        return super().parse_args(ctx, args or ["--help"])  # by default, click prints this help as an error

    def list_commands(self, ctx: click.Context) -> list[str]:
        words = {name.removeprefix(self.prefix).split()[0] for name in COMMANDS if name.startswith(self.prefix)}
        return sorted(words | set(self.commands))

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        command = self.prefix + cmd_name
        if command in COMMANDS:
            return build_command(cmd_name, COMMANDS[command])
        if command in GROUPS:
            return RegisterGroup(cmd_name, prefix=f"{command} ", help=GROUPS[command])
        return self.commands.get(cmd_name)


def build_command(name: str, operation: Operation) -> click.Command:
    person = click.Option(["--as", "person"], metavar="PERSON", help="Act as this person, on their endpoints only.")
    command = click.Command(
        name,
        params=[*build_parameters(operation.input_schema), person],
        callback=partial(run_command, operation),
        help=operation.description,
        short_help=operation.description.split(". ")[0].rstrip(".") + ".",
        epilog=f"\b\nExample:\n  switchboard {operation.command} {format_example(operation)}".rstrip(),
    )
    return json_option(command)


def run_command(operation: Operation, /, person: str | None, as_json: bool, **values: Any) -> None:
    if person == "":  # an unset shell variable must not give administrator privileges
        raise click.UsageError("--as needs the name of a person.")
    arguments = build_arguments(operation.input_schema, values)
    calls = [arguments | {"id": value} for value in values["each_id"]] if "each_id" in values else [arguments]
    calls = [check_arguments(operation.input_schema, call) for call in calls]
    settings = find_settings("encryption_keys") if operation.needs_secret else find_settings()
    with open_database(settings) as connection:
        runner = Runner(connection, settings, person)
        for call in calls:
            response = runner.run(operation.name, call, operation.needs_secret)
            if as_json:
                print_json(response)
            elif "next_offset" in response:
                print_text(response)
            else:
                print_response(response, runner.find_slug)
