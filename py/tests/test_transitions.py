"""Tries every action in every status, and compares the outcome with the tables in docs/states.md."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from itertools import product

import psycopg
import pytest

from servers import ROOT

HOLDER_ACTIONS = {
    "heartbeat": "heartbeat('agent', id_of('a'), %(caller)s)",
    "complete": "complete('agent', id_of('a'), %(caller)s)",
    "fail": "fail('agent', id_of('a'), %(caller)s)",
    "fail without retry": "fail('agent', id_of('a'), %(caller)s, p_retry => false)",
    "ask": "ask('agent', id_of('a'), %(caller)s, 'Why?')",
    "release": "release('agent', id_of('a'), %(caller)s)",
    "release with a time": "release('agent', id_of('a'), %(caller)s, p_available_at => clock() + '1 hour')",
}
# These do not name a todo, so they are never refused.
EVENTS = {
    "time passes": "advance_clock('1 day'), reap_expired(), requeue_due_retries()",
    "revoke the endpoint": "revoke_endpoint('agent')",
}
ACTIONS = {
    "claim": "claim('agent', id_of('a'), %(caller)s)",
    "answer": "answer('agent', id_of('a'), 'Because.')",
    "retry": "retry('agent', id_of('a'))",
    "cancel": "cancel('agent', id_of('a'))",
    "cancel with force": "run('cancel', jsonb_build_object('id', id_of('a'), 'force', true))",
    **HOLDER_ACTIONS,
    **EVENTS,
}
VARIANTS = ["ordinary", "last attempt", "cancel_requested"]  # the last three columns of the table
STEPS_TO = {
    "pending": [],
    "scheduled": ["claim", "release with a time"],
    "blocked": ["claim", "ask"],
    "claimed": ["claim"],
    "retrying": ["claim", "fail"],
    "dead_letter": ["claim", "fail without retry"],
    "canceled": ["cancel"],
    "done": ["claim", "complete"],
}


def read_table(first_heading: str) -> list[list[str]]:
    paragraphs = (ROOT / "docs/states.md").read_text().split("\n\n")
    (table,) = (paragraph for paragraph in paragraphs if paragraph.startswith(f"| {first_heading} |"))
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()[2:]]


def try_action(connection: psycopg.Connection, status: str, action: str, caller: str, variant: str) -> str:
    """Return "conflict", "unchanged", or the new status and state."""
    last = 2 if status == "retrying" else 1  # A retrying todo has an attempt left.
    attempts = last if variant == "last attempt" else 5
    connection.execute("select create_todo('agent', 'inbox', 'a', p_max_attempts => %s)", [attempts])
    for step in STEPS_TO[status] + ["cancel"] * (variant == "cancel_requested"):
        connection.execute(f"select {ACTIONS[step]}", {"caller": "holder"})
    connection.execute("select advance_clock('1 second')")
    ((before,),) = connection.execute("select to_jsonb(t) from todos t")
    assert before["status"] == status
    try:
        connection.execute(f"select {ACTIONS[action]}", {"caller": caller})
    except psycopg.Error as error:
        if error.sqlstate != "SB409":
            raise
        return "conflict"
    ((after,),) = connection.execute("select to_jsonb(t) from todos t")
    return "unchanged" if after == before and action in EVENTS else f"{after['status']} ({after['state']})"


@pytest.mark.parametrize("caller", ["holder", "somebody else"])
def test_only_documented_transitions_happen(helpers_database_url: str, caller: str) -> None:
    with psycopg.connect(helpers_database_url, autocommit=True) as connection:
        ((statuses,),) = connection.execute("select enum_range(null::switchboard_private.todo_status)::text[]")
        assert set(statuses) == {status for status, _, _ in read_table("status")}
        check_transitions(connection, caller, lambda: connection.transaction(force_rollback=True))


def check_transitions(connection: psycopg.Connection, caller: str, undo: Callable[[], AbstractContextManager]) -> None:
    states = {status: state for status, state, _ in read_table("status")}
    transitions = {
        (status, action, variant): target or targets[0]
        for statuses, actions, *targets in read_table("from")
        for status, action in product(statuses.split(", "), actions.split(", "))
        for variant, target in zip(VARIANTS, targets, strict=True)
        if status == "claimed" or variant != "cancel_requested"
    }
    cases = [*product(states, ACTIONS, VARIANTS[:2]), *product(["claimed"], ACTIONS, VARIANTS[2:])]
    assert set(transitions) <= set(cases)

    connection.execute("call set_up()")
    for case in cases:
        status, action, variant = case
        if case in transitions and (caller == "holder" or action not in HOLDER_ACTIONS):
            expected = f"{transitions[case]} ({states[transitions[case]]})"
        else:
            expected = "unchanged" if action in EVENTS else "conflict"
        with undo():
            assert try_action(connection, status, action, caller, variant) == expected, case
