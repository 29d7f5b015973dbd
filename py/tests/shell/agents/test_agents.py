"""Real agents, set up as docs/clients.md says, work through a queue with a scripted model."""

import json

import pytest

from shell.agents.model import ToolCall, scripted_model
from shell.agents.settings import AGENTS
from shell.examples import Example, install_packages
from shell.support import lease

# The first test downloads the agents.
pytestmark = [pytest.mark.stress, pytest.mark.timeout(600), pytest.mark.needs("Node.js")]


@pytest.fixture
def tools(admin):
    return admin.column("select name from switchboard.operations where access in ('default', 'by_name')")


@pytest.fixture
def agent(admin, base_url, tools, channels):
    return admin.vend(base_url, tools=tools, channels=channels)


@pytest.fixture
def channels():
    return False


@pytest.fixture(params=AGENTS)
def run_agent(request, agent, base_url, tmp_path):
    """Runs the agent with a script, and returns the last conversation that the model saw."""
    (tmp_path / "node_modules").symlink_to(install_packages("agents"))

    def run(script):
        example = Example.read(request.param, base_url)
        with scripted_model(script) as model:
            variables = AGENTS[request.param](tmp_path, model.url)
            status, output = example.run(tmp_path, SWITCHBOARD_CREDENTIAL=agent.credential, **variables)
        assert status == 0
        assert "Finished." in output
        return model.conversations[-1]

    return run


def parse(result):
    """Some agents put text of their own around the answer."""
    return json.JSONDecoder().raw_decode(result, result.index("{"))[0]


def work_through_queue(conversation):
    match parse(conversation.results[-1]) if conversation.results else None:
        case None | {"todo": {"state": "done"}}:
            return ToolCall(conversation.tools["claim_next"], {"wait_seconds": 1})
        case {"todo": todo}:
            return ToolCall(conversation.tools["complete"], lease(todo) | {"result": {"title": todo["title"]}})
        case _:
            return "Finished."


@pytest.mark.parametrize("channels", [False, True])
def test_agent_lists_tools_and_completes_todos(admin, tools, run_agent):
    admin.create_todo("Small")
    admin.create_todo("Large", {"text": "many words " * 2500})
    admin.create_todo("Too large for one answer", {"text": "many words " * 20000})
    conversation = run_agent(work_through_queue)
    assert set(conversation.tools) == set(tools)
    assert parse(conversation.results[-1])["empty"]
    assert admin.column("select state = 'done' and result ->> 'title' = title from switchboard.todos") == [True] * 3


def test_model_sees_the_message_of_a_failed_call(agent, run_agent):
    def script(conversation):
        if conversation.results:
            return "Finished."
        return ToolCall(conversation.tools["delete_webhook"], {"id": "unknown"})  # Codex needs approval for this tool.

    [result] = run_agent(script).results
    assert agent.call("delete_webhook", id="unknown")["error"]["message"] in result
