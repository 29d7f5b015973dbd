"""`make docs` runs this. It writes the reference pages from the register and the catalog of a temporary database."""

import json
import re
import textwrap
from collections.abc import Iterable, Iterator
from pathlib import Path

import psycopg
from psycopg.rows import dict_row

from servers import Server
from switchboard.errors import CODES
from switchboard.migrations import migrate
from switchboard.register import OPERATIONS, Json, Operation

NOTICE = "<!-- Written by `make docs`. Do not edit. -->"

OPERATIONS_INTRODUCTION = """\
Each operation has the same arguments in [REST and the commands](../rest.md) and in [`switchboard.run`](sql.md#run).
[Agents](../agents.md) get a subset of these operations and arguments, and must pass `lease_token`.
Required arguments are **bold**. `/api/v1/openapi.json` describes the answers."""

SQL_INTRODUCTION = """\
The [functions](#functions), [views](#views), [types](#types) and [errors](#errors) of the schema `switchboard`.
For an introduction and the roles, see [Using Switchboard from SQL](../sql.md)."""

CALLERS = {
    "default": "agents (in the default grant), operators, administrators",
    "by_name": "agents (if granted by name), operators, administrators",
    "operator": "operators, administrators",
    "administrator": "administrators",
}

ERRORS = {
    "invalid_argument": "An argument is missing or not valid.",
    "unauthenticated": "The credential is not valid.",
    "forbidden": "The queue or operation is not granted.",
    "not_found": "It does not exist, or it belongs to somebody else.",
    "conflict": "Its current state does not allow this.",
    "limit_exceeded": "There are too many webhooks, routes, notify hooks or schedules.",
    "too_large": "A payload, result or request body is too large.",
    "deferred": "The queue is paused or over its budget. See `next_eligible_at`.",
    "rate_limited": "There are too many requests. Only the server reports this.",
    "internal": "An unexpected error, described in the server's log. Only the server reports this.",
    "unavailable": "Try again in a moment.",
}

SELECT_FUNCTIONS = """
    select proname as name, obj_description(p.oid, 'pg_proc') as comment,
           pg_get_function_arguments(p.oid) as arguments, pg_get_function_result(p.oid) as result,
           array(select 'switchboard_' || role from unnest('{admin,app,worker,readonly,cron}'::text[]) role
                 where has_function_privilege('switchboard_' || role, p.oid, 'execute')) as roles
    from pg_proc p where pronamespace = 'switchboard'::regnamespace order by proname"""

SELECT_RELATIONS = """
    select relname as name, relkind as kind,
           coalesce(obj_description(c.oid, 'pg_class'), obj_description(reltype, 'pg_type')) as comment,
           array(select attname || ' ' || format_type(atttypid, null) from pg_attribute
                 where attrelid = c.oid and not attisdropped order by attnum) as columns
    from pg_class c where relnamespace = 'switchboard'::regnamespace order by relname"""

TABLES_INTRODUCTION = """\
The tables of the schema `switchboard_private` after all migrations. They are not an interface and can change in any
release; programs use the [functions and views](sql.md). **Bold** columns cannot be null.

An arrow points to the table that a row refers to. A dotted arrow has no foreign key, either because the check would
lock a row for every insert, or because the other row may be deleted first. The diagram leaves out an arrow to `humans`,
`endpoints` or `queues` if another table leads there."""

# The columns that refer to a table even without a foreign key.
REFERENCES = {
    "endpoint_id": "endpoints",
    "event_id": "events",
    "hook_id": "notify_hooks",
    "queue": "queues",
    "todo_id": "todos",
    "webhook_id": "webhooks",
}

SELECT_TABLES = """
    select relname as name, obj_description(c.oid, 'pg_class') as comment,
           array(select json_build_object(
                     'name', attname, 'type', format_type(atttypid, null), 'required', attnotnull,
                     'default', pg_get_expr(adbin, adrelid, true), 'generated', attgenerated <> '',
                     'comment', col_description(c.oid, attnum),
                     'values', array(select enumlabel from pg_enum where enumtypid = atttypid order by enumsortorder))
                 from pg_attribute left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)
                 where attrelid = c.oid and attnum > 0 and not attisdropped order by attnum) as columns,
           array(select pg_get_constraintdef(oid, true) from pg_constraint where conrelid = c.oid and contype <> 'n'
                 order by strpos('pufc', contype::text), conname) as constraints,
           array(select pg_get_indexdef(indexrelid, 0, true) collate "C" from pg_index
                 where indrelid = c.oid and indexrelid not in (select conindid from pg_constraint)
                 order by 1) as indexes,
           array(select confrelid::regclass::text from pg_constraint
                 where conrelid = c.oid and contype = 'f') as foreign_keys
    from pg_class c where relnamespace = 'switchboard_private'::regnamespace and relkind = 'r' order by relname"""


def generate_pages(database_url: str) -> dict[Path, str]:
    with psycopg.connect(database_url, row_factory=dict_row) as connection:
        functions = connection.execute(SELECT_FUNCTIONS).fetchall()
        relations = connection.execute(SELECT_RELATIONS).fetchall()
    pages = {"operations.md": operations_page(), "sql.md": sql_page(functions, relations)}
    pages["tables.md"] = tables_page(database_url)
    return {Path(__file__).with_name(name): "\n\n".join([NOTICE, *blocks]) + "\n" for name, blocks in pages.items()}


def operations_page() -> Iterator[str]:
    operations = sorted(OPERATIONS.values(), key=lambda operation: operation.command)
    yield "# Operations"
    yield OPERATIONS_INTRODUCTION
    index = [[link(row.name), f"`{row.command}`", format_route(row)] for row in operations]
    yield table(["operation", "command", "route"], index)
    for operation in operations:
        schema = operation.input_schema
        yield f"## {operation.name}"
        yield paragraph(operation.description)
        yield (
            f"- Allowed for: {CALLERS[operation.access]}\n"
            f"- MCP tool: {format_tool(operation)}\n"
            f"- Route: {format_route(operation)}\n"
            f"- Command: `switchboard {operation.command}`"
        )
        if schema["properties"]:
            yield table(["argument", "type", "description"], argument_rows(schema))
            yield f"Example: `{json.dumps(operation.example)}`"


def format_route(operation: Operation) -> str:
    return f"`{operation.http_method} {operation.http_path}`" if operation.http_path else "none"


def format_tool(operation: Operation) -> str:
    tool, full = operation.agent_schema, operation.input_schema
    if not operation.can_be_granted:
        return "none"
    omitted = [f"without `{name}`" for name in full["properties"] if name not in tool["properties"]]
    required = [f"requires `{name}`" for name in tool["required"] if name not in full["required"]]
    return ", ".join([f"`{operation.name}`", *omitted, *required])


def argument_rows(schema: Json, prefix: str = "") -> Iterator[list[str]]:
    required = schema.get("required", [])
    for name in required + sorted(schema["properties"].keys() - required):
        argument = schema["properties"][name]
        label = f"**`{prefix}{name}`**" if name in required else f"`{prefix}{name}`"
        yield [label, format_type(argument), argument.get("description", "")]
        if "properties" in argument:
            yield from argument_rows(argument, f"{prefix}{name}.")


def format_type(schema: Json) -> str:
    match schema:
        case {"enum": values}:
            return ", ".join(f"`{value}`" for value in values)
        case {"items": items, "maxItems": count}:
            return f"array (up to {count}) of {format_type(items)}"
        case {"minimum": minimum, "maximum": maximum}:
            return f"integer, {minimum} to {maximum}"
        case {"minimum": minimum}:
            return f"integer, at least {minimum}"
        case {"maxLength": length}:
            return f"string, up to {length} characters"
        case _ if "type" not in schema:
            return "any JSON"
    return str(schema.get("format", schema["type"]))


def sql_page(functions: list[Json], relations: list[Json]) -> Iterator[str]:
    yield "# SQL reference"
    yield SQL_INTRODUCTION
    yield "## Functions"
    yield paragraph(", ".join(link(function["name"]) for function in functions))
    for function in functions:
        yield f"### {function['name']}"
        yield code_block(format_signature(function))
        yield paragraph(function["comment"])
        yield "Roles: " + ", ".join(f"`{role}`" for role in function["roles"])
    for heading, kind in ("## Views", "v"), ("## Types", "c"):
        yield heading
        for relation in relations:
            if relation["kind"] == kind:
                yield f"### {relation['name']}"
                yield paragraph(relation["comment"])
                yield code_block("\n".join(relation["columns"]))
    yield "## Errors"
    errors = [[code, sqlstate, str(status), ERRORS[code]] for code, (sqlstate, status) in CODES.items()]
    yield table(["code", "SQLSTATE", "HTTP status", "meaning"], errors)


def format_signature(function: Json) -> str:
    arguments = re.sub(r"::[^,]+", "", function["arguments"])  # the casts of default values
    if len(arguments) > 70:
        arguments = "\n    " + arguments.replace(", ", ",\n    ")
    return f"{function['name']}({arguments})\nRETURNS {function['result']}"


def tables_page(database_url: str) -> Iterator[str]:
    with psycopg.connect(database_url, row_factory=dict_row) as connection:
        connection.execute("set search_path = switchboard_private")
        tables = {row["name"]: row for row in connection.execute(SELECT_TABLES)}
    yield "# Tables"
    yield TABLES_INTRODUCTION
    yield "\n".join(["```mermaid", "flowchart RL", *diagram_lines(tables), "```"])
    yield paragraph(", ".join(map(link, tables)))
    for name, row in tables.items():
        yield f"## {name}"
        if row["comment"]:
            yield paragraph(row["comment"])
        yield table(["column", "type", "description"], map(column_row, row["columns"]))
        if definitions := row["constraints"] + row["indexes"]:
            yield code_block(
                "\n".join(textwrap.fill(shorten_sql(d), 120, subsequent_indent="    ") for d in definitions)
            )


def diagram_lines(tables: dict[str, Json]) -> Iterator[str]:
    targets = {name: referenced_tables(row) & (tables.keys() - {name}) for name, row in tables.items()}
    for name, row in tables.items():
        parents = [target for target in targets[name] if name not in targets[target]]
        indirect = {target for parent in parents for target in targets[parent]} & {"humans", "endpoints", "queues"}
        for target in sorted(targets[name] - indirect):
            yield f"    {name} {'-->' if target in row['foreign_keys'] else '-.->'} {target}"
        if not targets[name]:
            yield f"    {name}"


def referenced_tables(row: Json) -> set[str]:
    names = REFERENCES.keys() & {column["name"] for column in row["columns"]}
    return {*row["foreign_keys"], *(REFERENCES[name] for name in names)}


def column_row(column: Json) -> list[str]:
    sentences = (column["comment"] or "").replace("<", r"\<").splitlines()
    if column["values"]:
        sentences.append(f"Values: {format_type({'enum': column['values']})}.")
    if column["default"]:
        sentences.append(f"{'Generated' if column['generated'] else 'Default'}: `{shorten_sql(column['default'])}`.")
    label = f"**`{column['name']}`**" if column["required"] else f"`{column['name']}`"
    return [label, shorten_sql(column["type"]), " ".join(sentences).replace("|", r"\|")]


def shorten_sql(sql: str) -> str:
    """One line, without casts and without the words that all indexes share."""
    line = " ".join(sql.split()).replace("timestamp with time zone", "timestamptz")
    return re.sub(r"::\w+(\[])?|^CREATE | ON \w+ USING btree", "", line)


def code_block(sql: str) -> str:
    return f"```text\n{sql.replace('timestamp with time zone', 'timestamptz')}\n```"


def paragraph(text: str) -> str:
    return textwrap.fill(text.replace("<", r"\<"), 120, break_on_hyphens=False)


def link(name: str) -> str:
    return f"[{name}](#{name})"


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])


def main() -> None:
    server = Server("docs")
    server.start({"fsync": "off"})
    try:
        migrate(server.url())
        for path, text in generate_pages(server.url()).items():
            path.write_text(text, encoding="utf-8")
    finally:
        server.remove()


if __name__ == "__main__":
    main()
