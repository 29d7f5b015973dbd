"""claim_next as an MCP task. db/tests/api/tasks.sql has the rules, and agents/test_idle_agent.py a real client."""

import asyncio
import json
from dataclasses import replace
from typing import Literal

import httpx2
import mcp_types as types
import pytest
from mcp import Client, Method
from mcp.client import ClientExtension, ResultClaim
from mcp.client.streamable_http import streamable_http_client

from shell.support import lease, wait_until
from switchboard import waiting
from switchboard.agents.tasks import TaskParams

TASKS = "io.modelcontextprotocol/tasks"


@pytest.fixture
def agent(agent):
    return replace(agent, extensions=(TASKS,))


def open_task(agent, **arguments):
    return {"taskId": agent.result("claim_next", wait_seconds=86400, **arguments)["taskId"]}


def poll(agent, task):
    return agent.send("tasks/get", task).json()["result"]


def test_only_a_wait_on_an_empty_queue_becomes_a_task(admin, agent):
    assert agent.call("claim_next") == agent.call("claim_next", wait_seconds=0) == {"empty": True}
    assert agent.call("claim_next", wait_seconds=86401)["error"]["code"] == "invalid_argument"
    todo_id = admin.create_todo()
    assert agent.call("claim_next", wait_seconds=60)["todo"]["id"] == todo_id
    task = agent.result("claim_next", wait_seconds=60.0)
    assert (task["resultType"], task["status"], task["ttlMs"]) == ("task", "working", 3_660_000)


def test_the_result_of_a_task_is_that_of_claim_next(admin, agent):
    task = open_task(agent)
    admin.create_todo(payload={"nothing": None})
    result = poll(agent, task)["result"]
    answer = json.loads(result["content"][0]["text"])
    assert (result["structuredContent"], result["isError"]) == (answer, False)
    assert list(answer["todo"])[:2] == ["id", "lease_token"]
    assert answer["todo"]["payload"] == {"nothing": None}


def test_only_the_newest_revision_announces_tasks(agent):
    assert TASKS in agent.send("server/discover").json()["result"]["capabilities"]["extensions"]
    agent.revision = "2025-11-25"
    client = {"protocolVersion": agent.revision, "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    assert "extensions" not in agent.send("initialize", client).json()["result"]["capabilities"]


def test_bad_requests_get_the_errors_of_the_protocol(agent):
    task = open_task(agent)
    for method in "tasks/get", "tasks/update", "tasks/cancel":
        responses = [
            agent.send(method, {"taskId": "unknown"}),
            agent.send(method, task, headers={"Mcp-Name": "another"}),
            replace(agent, extensions=()).send(method, task),
        ]
        errors = [(response.status_code, response.json()["error"]["code"]) for response in responses]
        assert errors == [(200, -32602), (400, -32020), (400, -32021)]
        assert agent.send(method, task).json()["result"]["resultType"] == "complete"


def test_beyond_the_limit_a_call_waits_without_a_task(admin, agent, monkeypatch):
    monkeypatch.setattr(waiting, "MAX_WAIT_SECONDS", 0.1)
    query = """select switchboard_server.open_task(%s, '{"wait_seconds": 60}') from generate_series(1, 100)"""
    admin.column(query, agent.credential)
    assert agent.call("claim_next", wait_seconds=60) == {"empty": True}


def test_polls_do_not_use_up_the_rate_limit_of_calls(admin, start_server):
    agent = replace(admin.vend(start_server(rate_limit=1)), extensions=(TASKS,))
    task = open_task(agent)
    wait_until(lambda: agent.send("tasks/get", task).status_code == 429)
    assert agent.call("claim_next")["empty"]


class NewTask(types.Result):
    result_type: Literal["task"]
    task_id: str
    poll_interval_ms: int


class PolledTask(types.Result):
    result: types.CallToolResult | None = None


class PollingExtension(ClientExtension):
    """The SDK leaves polling to its user. This extension calls while_idle after its first poll."""

    identifier = TASKS

    def __init__(self, while_idle):
        self.while_idle = while_idle

    def claims(self):
        return [ResultClaim(result_type="task", model=NewTask, resolve=self.resolve)]

    async def resolve(self, task, context):
        request = Method("tasks/get", TaskParams, PolledTask, name_param="taskId"), TaskParams(task_id=task.task_id)
        assert (await context.session.request(*request)).result is None
        await asyncio.to_thread(self.while_idle)
        assert task.poll_interval_ms <= 5000
        return (await context.session.request(*request)).result


@pytest.mark.slow
@pytest.mark.parametrize("restart", [False, True])
def test_the_client_of_the_sdk_gets_the_todo_of_a_webhook_with_its_next_poll(admin, start_process, restart):
    process, url = start_process()
    agent = admin.vend(url)

    def while_idle():
        if restart:
            process.kill()
            process.wait()
            start_process(port=httpx2.URL(url).port)
        agent.create_webhook().deliver().raise_for_status()

    async def work():
        async with (
            httpx2.AsyncClient(headers={"Authorization": f"Bearer {agent.credential}"}, trust_env=False) as http,
            Client(
                streamable_http_client(agent.url, http_client=http), extensions=[PollingExtension(while_idle)]
            ) as client,
        ):
            claimed = await client.call_tool("claim_next", {"wait_seconds": 86400})
            await client.call_tool("complete", lease(claimed.structured_content["todo"]))

    asyncio.run(work())
    assert admin.states() == ["done"]


@pytest.mark.slow
def test_twenty_tasks_on_two_servers(admin, agent, start_server, threads):
    servers = [agent, replace(agent, url=f"{start_server()}/mcp/agent")]
    behaviors = ["completes"] * 8 + ["cancels first", "cancels while polling", "never polls", "leaves its todo"] * 3
    tasks = [open_task(servers[number % 2]) for number in range(20)]
    for _ in range(20):
        admin.create_todo()

    def run_client(behavior, task):
        """Return the todo that the task claimed, if any."""
        if behavior == "never polls":
            return None
        if behavior == "cancels first":
            agent.send("tasks/cancel", task)
        polls = [threads.submit(poll, server, task) for server in servers * 2]
        if behavior == "cancels while polling":
            list(threads.map(lambda server: server.send("tasks/cancel", task), servers))
        answers = [future.result() for future in polls]
        todo = answers[0]["result"]["structuredContent"]["todo"] if answers[0]["status"] == "completed" else None
        if behavior == "completes":
            assert agent.call("complete", **lease(todo))["todo"]["state"] == "done"
        assert answers == [poll(agent, task)] * 4
        return todo

    claims = [todo for todo in threads.map(run_client, behaviors, tasks) if todo]
    assert admin.states() == ["claimed"] * 3 + ["done"] * 8 + ["pending"] * 9

    admin.connection.execute("""
        create or replace function switchboard_private.now() returns timestamptz
        return clock_timestamp() + interval '300 seconds'""")  # The length of a lease.
    for _ in range(12):
        agent.call("complete", **lease(wait_until(lambda: agent.call("claim_next").get("todo"))))
    outcomes = admin.column("select outcome from switchboard.attempts order by 1")
    assert outcomes == ["done"] * 20 + ["expired"] * 3 + ["released"] * (len(claims) - 11)
    overlapping = """
        select todo_id from switchboard.attempts earlier join switchboard.attempts later using (todo_id)
        where earlier.number < later.number and earlier.ended_at > later.claimed_at"""
    assert admin.column(overlapping) == []
