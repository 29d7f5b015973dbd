"""Runs the tests of a single database through the proxy."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from cluster.support import Databases
from test_sql import TESTS, find_tests, run_pgtap_script
from test_transitions import check_transitions

EXCLUDED = {
    "catalog.sql": "It describes a shard. test_interface.py compares the catalog of the proxy with it.",
    "access/explain.sql": "It reads the plans of queries, and those are made on the shards.",
}
# In each of these files, one text is replaced with another.
ADAPTED = {
    # These two operations first ask an administrator for an endpoint.
    "api/call.sql": ("where case when", "where name not in ('change_todos', 'get_statistics') and case when"),
    # Bob's task is on another shard.
    "api/tasks.sql": ("switchboard_private.tasks', '1'", "switchboard_private.tasks', '0'"),
    # The limit of queue labels applies to each shard.
    "monitoring/metrics.sql": ("49::bigint", "50::bigint"),
    # A server listens on the shard.
    "notify/doorbell.sql": ("pg_backend_pid()", "run_on('s2', 'select pg_backend_pid()')::integer"),
}
# `make test` runs enough files to call nearly every public function. `make stress` runs the others.
IN_MAKE_TEST = [
    "access/audit.sql",
    "access/encryption.sql",
    "access/endpoints.sql",
    "access/logins.sql",
    "access/sessions.sql",
    "access/tenancy.sql",
    "api/session_settings.sql",
    "api/tasks.sql",
    "budgets/windows.sql",
    "monitoring/problems.sql",
    "notify/doorbell.sql",
    "notify/hooks.sql",
    "notify/ready.sql",
    "schedules/running.sql",
    "todos/cancel.sql",
    "todos/claim.sql",
    "todos/claimed.sql",
    "todos/create.sql",
    "todos/priority.sql",
    "todos/questions.sql",
    "webhooks/incoming.sql",
]
STRESS = [pytest.mark.stress, pytest.mark.timeout(600)]
FILES = [file for file in find_tests("**/*.sql") if file not in EXCLUDED]


@pytest.mark.needs("pgTAP")
@pytest.mark.parametrize("file", [pytest.param(file, marks=[] if file in IN_MAKE_TEST else STRESS) for file in FILES])
def test_pgtap_through_the_proxy(file: str, helpers_cluster: Databases) -> None:
    """Each statement is a transaction of its own, because the views would keep their snapshot."""
    text = (TESTS / file).read_text().replace("set local ", "set ")
    if file in ADAPTED:
        text = text.replace(*ADAPTED[file])
    for statement, name, roles in re.findall(r"(create role (\w+) in role (.*);)", text):
        text = text.replace(statement, "").replace(name, helpers_cluster.create_login(roles))
    script = "set search_path = switchboard, switchboard_server, tests, tap, public;"
    script += f"select no_plan(); {text} select finish();"
    run_pgtap_script(script, helpers_cluster.url())


@pytest.mark.parametrize("caller", [pytest.param(caller, marks=STRESS) for caller in ("holder", "somebody else")])
def test_transitions_through_the_proxy(helpers_cluster: Databases, caller: str) -> None:
    @contextmanager
    def undo() -> Iterator[None]:
        yield
        shard.execute("delete from switchboard_private.todos")
        shard.execute("update switchboard_private.endpoints set revoked_at = null")

    with helpers_cluster.connect() as proxy, helpers_cluster.connect("s2") as shard:
        check_transitions(proxy, caller, undo)


def test_the_files_call_every_public_function(cluster: Databases) -> None:
    text = "".join((TESTS / file).read_text() for file in [*IN_MAKE_TEST, "helpers.sql"])
    functions = cluster.query(
        "select proname from pg_proc where pronamespace = 'switchboard_remote'::regnamespace and not prosecdef"
    )
    not_called = {name for (name,) in functions} - set(re.findall(r"(\w+)\(", text))
    assert not_called <= {"diagnose"}  # test_server.py calls it
