"""Turns the schema of an operation into parameters: required arguments are positional, the others are options."""

import json
import shlex
from functools import partial
from typing import Any

import click

from switchboard.cli.connection import find_settings, open_database
from switchboard.errors import ApiError
from switchboard.register import Json, Operation

json_option = click.option(
    "--json", "as_json", is_flag=True, help="Print the response or the error as one line of JSON."
)

HIDDEN = {"offset", "wait_seconds"}  # commands read a text to its end, and only the server can wait for todos
FREE_TEXT_LISTS = {"choices", "ignore_fields"}  # their items may contain commas
FILE_HELP = "Use @FILE to read a file, or - to read standard input."
IDS_HELP = "One or more ids. The command stops at the first that fails."

# The argument "policy" is a nested object, so it has options of its own.
PERIODS = ["hour", "day", "week"]
POLICY_EXAMPLE = ["--per-day", "20", "--tz", "Europe/Berlin", "--max-in-flight", "2"]
POLICY_OPTIONS = [
    *(click.Option([f"--per-{name}"], type=int, metavar="N", help=f"At most N claims per {name}.") for name in PERIODS),
    click.Option(["--tz"], metavar="ZONE", help="The time zone of the window. Default UTC."),
    click.Option(["--start"], metavar="HH:MM", help="When the window starts. Default 00:00."),
    click.Option(["--weekday"], metavar="DAY", help="The first day of a weekly window, Mon to Sun. Default Mon."),
    click.Option(["--max-in-flight"], type=int, metavar="N", help="At most N todos claimed at the same time."),
]


def build_parameters(schema: Json) -> list[click.Parameter]:
    optional = sorted(set(schema["properties"]) - set(schema["required"]) - HIDDEN)
    parameters: list[click.Parameter] = []
    for name in schema["required"] + optional:
        if name == "policy":
            parameters += POLICY_OPTIONS
        elif name == "id" and schema["required"] == ["id"]:
            parameters.append(click.Argument(["each_id"], nargs=-1, required=True, metavar="ID...", help=IDS_HELP))
        else:
            parameters.append(build_parameter(name, schema["properties"][name], name in schema["required"]))
    for name in optional_positions(schema):
        argument = partial(click.Argument, required=False, metavar=f"[{name.upper()}]", help=f"The same as --{name}.")
        parameters.append(
            argument([f"positional_{name}"], shell_complete=complete_endpoint if name == "endpoint" else None)
        )
    return parameters


def optional_positions(schema: Json) -> list[str]:
    """A command that shows all endpoints also takes [ENDPOINT] [QUEUE], as `queue budget show` does in SPEC-0030."""
    if schema["required"] or "endpoint" not in schema["properties"]:
        return []
    return [name for name in ("endpoint", "queue") if name in schema["properties"]]


def build_parameter(name: str, schema: Json, required: bool) -> click.Parameter:
    value_type, placeholder, hint = choose_type(name, schema)
    description = f"{schema['description']} {hint}".strip()
    complete = complete_endpoint if name in ("endpoint", "target") else None
    common = {"type": value_type, "help": description, "shell_complete": complete}
    if required:
        return click.Argument([name], metavar=name.upper(), **common)
    flag = name.replace("_", "-")
    if schema.get("type") == "boolean":
        return click.Option([f"--{flag}/--no-{flag}"], default=None, help=description)
    is_list = schema.get("type") == "array"
    return click.Option([f"--{flag}"], metavar=placeholder, multiple=is_list, **common)


def complete_endpoint(_context: click.Context, _parameter: click.Parameter, prefix: str) -> list[str]:
    try:
        with open_database(find_settings()) as connection:
            [(response,)] = connection.execute("select switchboard.run('list_endpoints')")
    except ApiError:  # shell completion must not fail
        return []
    return [endpoint["slug"] for endpoint in response["endpoints"] if endpoint["slug"].startswith(prefix)]


def choose_type(name: str, schema: Json) -> tuple[Any, str, str]:
    """Return what converts the value, its placeholder, and a sentence for the help."""
    match schema:
        case {"enum": choices}:
            return click.Choice(choices), name.upper(), f"One of: {', '.join(choices)}."
        case {"format": "date-time"}:
            return str, "TIME", f"For example {schema['examples'][0]}."
        case {"type": "integer"}:
            return int, "N", ""
        case {"type": "boolean"}:
            return bool, "BOOLEAN", ""
        case {"type": "array"} if name in FREE_TEXT_LISTS:
            return str, "TEXT", "Repeat the option for each one."
        case {"type": "array"}:
            return str, "LIST", "Separate them with commas."
        case _ if "type" not in schema:
            return str, "JSON", FILE_HELP
    return str, "TEXT", FILE_HELP if name == "signing_secret" else ""


def build_arguments(schema: Json, values: dict[str, Any]) -> Json:
    """Turn the values that click has parsed into the arguments of the operation."""
    given = {name: value for name, value in values.items() if value not in (None, ())}
    for name in optional_positions(schema):
        if (value := given.get(f"positional_{name}")) and given.setdefault(name, value) != value:
            raise click.UsageError(f"Give either {name.upper()} or --{name}.")
    properties = schema["properties"]
    arguments = {name: parse_value(name, properties[name], given[name]) for name in given if name in properties}
    if "policy" in properties:
        arguments["policy"] = build_policy(given)
    return arguments


def parse_value(name: str, schema: Json, value: Any) -> Any:
    if name in FREE_TEXT_LISTS:
        return list(value)
    if schema.get("type") == "array":
        text = value if isinstance(value, str) else ",".join(value)  # an option can be repeated
        return [item.strip() for item in text.split(",")]
    if "type" not in schema:
        try:
            return json.loads(read_value(name, value))
        except (ValueError, RecursionError) as error:
            raise click.UsageError(f"{name} is not valid JSON: {error}.") from None
    return read_value(name, value) if name == "signing_secret" else value


def read_value(name: str, value: str) -> str:
    if value == "-" or value.startswith("@"):
        try:
            with click.open_file(value.removeprefix("@"), "rb") as file:
                value = file.read().decode().rstrip("\r\n")
        except (OSError, UnicodeError):
            raise click.UsageError(f"Cannot read {name}. Check that the file is readable and in UTF-8.") from None
    if not value:
        raise click.UsageError(f"{name} is empty. Give a value, or leave it out.")
    return value


def build_policy(given: dict[str, Any]) -> Json:
    periods = [period for period in PERIODS if f"per_{period}" in given]
    window = {name: given[name] for name in ("tz", "start", "weekday") if name in given}
    policy = {"max_in_flight": given["max_in_flight"]} if "max_in_flight" in given else {}
    if periods == ["week"]:
        window.setdefault("weekday", "Mon")
    if len(periods) == 1:
        return policy | {"max_claims_per_window": given[f"per_{periods[0]}"], "window": window | {"period": periods[0]}}
    if periods or window or not policy:
        raise click.UsageError("Give exactly one of --per-hour, --per-day and --per-week, or only --max-in-flight.")
    return policy


def format_example(operation: Operation) -> str:
    schema, example = operation.input_schema, operation.example
    optional = sorted(set(example) - set(schema["required"]) - HIDDEN)
    words = []
    for name in schema["required"] + optional:
        value, flag = example[name], name.replace("_", "-")
        if name == "policy":
            words += POLICY_EXAMPLE
        elif name in schema["required"]:
            words.append(format_word(value))
        elif name in FREE_TEXT_LISTS:
            words += [f"--{flag}={item}" for item in value]
        elif isinstance(value, bool):
            words.append(f"--{flag}" if value else f"--no-{flag}")
        else:
            words += [f"--{flag}", format_word(value)]
    return shlex.join(words)


def format_word(value: Any) -> str:
    if isinstance(value, list):
        return ",".join(value)
    return value if isinstance(value, str) else json.dumps(value)
