"""What docs/agents.md describes works the same over MCP, REST and SQL."""

import json
from datetime import timedelta
from functools import partial
from unittest.mock import AsyncMock

import pytest

from shell.rest import Operator
from shell.support import Agent, lease


@pytest.fixture
def database_url(helpers_database_url):
    return helpers_database_url


@pytest.fixture(autouse=True)
def no_maintenance(monkeypatch):
    """When a test moves the clock, a job could lock the todo that has become due, and a claim would skip it."""
    monkeypatch.setattr("switchboard.app.server.run_maintenance", AsyncMock())


@pytest.fixture
def operator(admin, base_url):
    return Operator(admin, base_url)


@pytest.fixture
def agent(operator):
    answer = operator.run("vend_endpoint", slug="agent", queues=["work"], operations=["default", "create_todo"])
    return Agent(operator.base_url + answer["path"], answer["credential"])


def call_rest(operator, operation, id=None, **arguments):
    if id:
        return operator.send("POST", f"/todos/{id}/{operation}", arguments).json()
    path = {"create_todo": "/todos", "claim_next": "/todos/claim"}[operation]
    return operator.send("POST", path, arguments | {"endpoint": "agent"}).json()


def call_sql(admin, function, **arguments):
    if function not in ("create_todo", "answer"):
        arguments["owner"] = "worker"
    named = ", ".join(f"p_{name} => %s" for name in arguments)
    rows = admin.column(f"select to_jsonb(t) from switchboard.{function}('agent', {named}) t", *arguments.values())
    return {"todo": rows[0]} if rows else {"empty": True}


@pytest.fixture(params=["MCP", "REST", "SQL"])
def interface(request):
    return request.param


@pytest.fixture
def call(interface, admin, operator, agent):
    return {"MCP": agent.call, "REST": partial(call_rest, operator), "SQL": partial(call_sql, admin)}[interface]


def test_a_todo_is_released_twenty_times_and_completed_at_its_first_attempt(admin, call):
    call("create_todo", queue="work", title="Rate limited", max_attempts=1)
    for _ in range(20):
        later = admin.column("select clock()")[0] + timedelta(minutes=10)
        call("release", **lease(call("claim_next")["todo"]), available_at=later.isoformat(), reason="Rate limit")
        assert call("claim_next")["empty"]
        admin.column("select set_clock(%s)", later)
    todo = call("complete", **lease(call("claim_next")["todo"]))["todo"]
    assert (todo["state"], todo["attempt"]) == ("done", 1)


def test_a_todo_is_asked_about_answered_and_completed(admin, operator, call, interface):
    call("create_todo", queue="work", title="Unclear", max_attempts=1)
    todo = call("ask", **lease(call("claim_next")["todo"]), question="Merge?", choices=["Yes", "No"])["todo"]
    assert (todo["state"], todo["blocked_on"]) == ("pending", "answer")
    assert call("claim_next")["empty"]

    person = partial(call_rest, operator) if interface == "MCP" else call  # An agent cannot answer.
    person("answer", id=todo["id"], answer="Yes")
    todo = call("claim_next")["todo"]
    history = admin.column("select result from todo_history('agent', %s)", todo["id"])
    [exchange] = history if interface == "SQL" else todo["conversation"]
    assert (exchange["question"], exchange["answer"]) == ("Merge?", "Yes")
    assert call("complete", **lease(todo))["todo"]["state"] == "done"


def test_a_todo_can_be_claimed_as_soon_as_the_three_before_it_are_done(call):
    parts = [call("create_todo", queue="work", title="Part")["todo"]["id"] for _ in range(3)]
    call("create_todo", queue="work", title="Summary", after=parts)
    for todo in [call("claim_next")["todo"] for _ in parts]:
        assert call("claim_next")["empty"]
        call("complete", **lease(todo))
    assert call("claim_next")["todo"]["title"] == "Summary"


def test_ten_todos_take_eleven_calls(admin, agent):
    for _ in range(10):
        admin.create_todo()
    answer, calls = agent.call("claim_next"), 1
    while not answer["empty"]:
        answer, calls = agent.call("complete", **lease(answer["todo"]), claim_next=True)["next"], calls + 1
    assert (calls, admin.states()) == (11, ["done"] * 10)


def test_instructions_tools_and_claims_take_little_of_a_models_context(admin, operator, agent):
    policy = {"max_in_flight": 3, "max_claims_per_window": 100, "window": {"period": "day"}}
    operator.run("set_admission_policy", endpoint="agent", queue="work", policy=policy)
    operator.run("update_endpoint", endpoint="agent", operations=["default"])
    body = json.dumps({"title": "x" * 80}, separators=(",", ":"))
    admin.create_open_webhook(operator.base_url).deliver(body.encode(), delivery_id="d" * 36)

    assert len(agent.send("server/discover").json()["result"]["instructions"]) < 900
    assert len(agent.send("tools/list").text) < 5500
    assert len(agent.result("claim_next")["content"][0]["text"]) - len(body) < 900


@pytest.mark.parametrize(("tool", "advice"), [("claim", "claim it by its id"), ("claim_next", "call claim_next")])
def test_work_that_outlasted_its_lease_is_not_done_again(admin, operator, agent, tool, advice):
    operator.run("update_endpoint", endpoint="agent", operations=["claim_next", "complete", tool])
    admin.create_todo()
    todo = agent.call("claim_next")["todo"]
    admin.create_todo("A newer todo")
    admin.column("select advance_clock('6 minutes'), reap_expired()")
    error = agent.call("complete", **lease(todo))["error"]
    assert (error["code"], error["reclaimable"]) == ("conflict", True)
    assert advice in error["message"]
    again = agent.call(tool, **{"id": todo["id"]} if tool == "claim" else {})["todo"]
    assert agent.call("complete", id=todo["id"], lease_token=again["lease_token"])["todo"]["state"] == "done"
