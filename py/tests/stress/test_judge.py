"""The judge can fail: each test breaks one SQL function for a while, and expects the violation to be counted."""

import time

import pytest

pytestmark = [pytest.mark.stress, pytest.mark.timeout(400)]

DEFECTS = {  # the violation, the function, a part of its text, and the replacement
    "todos are not stored": (
        "lost",
        "find_or_insert_todo",
        "return v_stored;",
        "delete from todos where id = p_todo.id and random() < 0.2; return v_stored;",
    ),
    "leases end early": (
        "two holders at a time",
        "lock_next",
        "begin",
        """begin perform requeue_todos(p_endpoint, array(
            select id from todos where status = 'claimed' and claims = 1 for update skip locked));""",
    ),
    "lease tokens are ignored": ("stale completion accepted", "is_claimed_by", "nullif(p_lease_token, '')", "null"),
    "one more in flight": ("over budget", "compute_budget", "count(*)", "count(*) - 1"),
    "one more in a window": ("over budget", "compute_budget", "window - v_budget.used", "window - v_budget.used + 1"),
}


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_defect_is_counted(system, defect):
    violation, function, text, replacement = DEFECTS[defect]
    system.load.behaviors["hang"] *= 3
    system.load.queues["in-flight"] *= 2
    system.start()
    [definition] = system.postgres.column(f"select pg_get_functiondef('switchboard_private.{function}'::regproc)")
    assert text in definition
    definition = f"set search_path = switchboard_private; {definition}"
    system.postgres.column(definition.replace(text, replacement, 1))
    time.sleep(20)
    system.postgres.column(definition)
    assert system.finish().violations()[violation]
