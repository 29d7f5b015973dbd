"""Replay db/functions after the migrations, in one transaction: functions, then views, then grants."""

from pathlib import Path

import psycopg
from yoyo import step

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


steps = [step(replay_functions)]
