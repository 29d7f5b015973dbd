"""After the migrations, in one transaction: replay db/functions with its views and grants, and load the register."""

from pathlib import Path

import psycopg
from psycopg.types.json import Jsonb
from yoyo import step

from switchboard.register import table_rows

FUNCTIONS = Path(__file__).resolve().parent.parent / "functions"


def replay_functions(connection: psycopg.Connection) -> None:
    connection.execute("set local check_function_bodies = off")  # a body may call a function of a later file
    connection.execute("set local search_path = switchboard_private, pg_temp")
    connection.execute("set local standard_conforming_strings = on")
    for path in [*sorted(FUNCTIONS.glob("*/*.sql")), FUNCTIONS / "views.sql", FUNCTIONS / "grants.sql"]:
        try:
            connection.execute(path.read_bytes())
        except psycopg.Error as error:
            error.add_note(f"in db/functions/{path.relative_to(FUNCTIONS)}")
            raise


def load_register(connection: psycopg.Connection) -> None:
    connection.execute("delete from switchboard_private.operations")
    connection.execute(
        "insert into switchboard_private.operations"
        " select * from jsonb_populate_recordset(null::switchboard_private.operations, %s)",
        [Jsonb(table_rows())],
    )


steps = [step(replay_functions), step(load_register)]
