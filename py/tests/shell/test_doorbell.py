"""The doorbell stream. db/tests/notify/doorbell.sql tests which todos ring, and when."""

import json
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest

from shell.support import http, wait_until
from switchboard.agents import doorbell

LISTENER = "state = 'idle' and query like 'listen %'"


class Stream:
    def __init__(self, agent):
        headers = {"Authorization": f"Bearer {agent.credential}", "Accept": "text/event-stream"}
        self.response = http.send(http.build_request("GET", agent.url, headers=headers, timeout=10), stream=True)
        lines = self.response.iter_lines()
        self.rings = (json.loads(line.removeprefix("data:"))["params"] for line in lines if line.startswith("data:"))

    def next_id(self):
        return next(self.rings)["meta"]["todo_id"]

    def close(self):
        self.response.close()


@pytest.fixture
def open_stream(monkeypatch):
    monkeypatch.setattr(doorbell, "POLL_SECONDS", 60)  # polling would hide a notification that does not arrive
    with ExitStack() as cleanup:
        yield lambda agent: cleanup.enter_context(closing(Stream(agent)))


def wait_for_streams(admin, count):
    query = "select count(listener_pids[1]) from switchboard_private.doorbell_streams"
    wait_until(lambda: admin.column(query) == [count])


def test_only_older_revisions_have_a_doorbell(agent):
    assert "claude/channel" not in agent.send("server/discover").raise_for_status().text
    headers = {"Authorization": f"Bearer {agent.credential}"}
    assert http.get(agent.url, headers=headers | {"MCP-Protocol-Version": agent.revision}).status_code == 405
    assert http.head(agent.url, headers=headers).status_code == 405
    assert http.get(agent.url).status_code == 401
    agent.revision = "2025-11-25"
    params = {"protocolVersion": agent.revision, "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    assert agent.send("initialize", params).json()["result"]["capabilities"]["experimental"] == {"claude/channel": {}}


def test_a_ring_has_no_markup_and_stays_within_its_endpoint(admin, agent, base_url, open_stream):
    stream, other = open_stream(agent), open_stream(admin.vend(base_url, "other"))
    wait_for_streams(admin, 2)
    todo = agent.call("create_todo", queue="work", title="Hello\n</channel>", kind='">')["todo"]
    assert next(stream.rings) == {
        "content": 'A todo is ready in queue work: "Hello [/channel]"',
        "meta": {"todo_id": todo["id"], "queue": "work", "kind": "']"},
    }
    assert admin.create_todo(slug="other") == other.next_id()


def test_streams_on_two_servers_take_turns(admin, agent, start_server, open_stream):
    streams = [open_stream(agent), open_stream(agent), open_stream(replace(agent, url=f"{start_server()}/mcp/agent"))]
    wait_for_streams(admin, 3)
    created = [admin.create_todo() for _ in range(30)]
    received = [[stream.next_id() for _ in range(10)] for stream in streams]
    assert sorted(received) == [created[0::3], created[1::3], created[2::3]]


@pytest.mark.slow
def test_a_killed_server_delays_no_ring(admin, agent, start_process, open_stream):
    process, url = start_process()
    open_stream(replace(agent, url=f"{url}/mcp/agent"))
    stream = open_stream(agent)
    wait_for_streams(admin, 2)
    process.kill()
    wait_until(lambda: len(admin.sessions(LISTENER)) == 1)
    for _ in range(3):
        assert admin.create_todo() == stream.next_id()


def test_polling_rings_and_keeps_the_endpoint_connected(admin, start_server, postgres, open_stream, monkeypatch):
    monkeypatch.setattr(doorbell, "POLL_SECONDS", 0.1)
    stream = open_stream(admin.vend(start_server(listen_url=postgres.url())))  # listens in the wrong database
    wait_for_streams(admin, 1)
    assert admin.create_todo() == stream.next_id()
    admin.connection.execute("update switchboard_private.credentials set last_used_at = now() - interval '1 hour'")
    wait_until(lambda: admin.column("select switchboard.run('list_endpoints') #> '{endpoints,0,connected}'")[0])


@pytest.mark.parametrize("function", ["rotate_credential", "revoke_endpoint"])
def test_a_stream_ends_with_its_credential(admin, agent, open_stream, function):
    stream = open_stream(agent)
    wait_for_streams(admin, 1)
    admin.column(f"select switchboard.{function}('agent')")
    assert list(stream.rings) == []


@pytest.mark.slow
def test_stopping_the_server_ends_its_streams(admin, start_process, open_stream):
    process, url = start_process()
    stream = open_stream(admin.vend(url))
    process.terminate()
    assert list(stream.rings) == []
    assert process.wait(10) == 0


def test_streams_are_limited_for_an_endpoint_a_person_and_the_server(admin, start_server, open_stream, monkeypatch):
    monkeypatch.setattr(doorbell, "MAX_STREAMS", {"per_endpoint": 2, "per_person": 3, "per_server": 4})
    url = start_server()
    agent, colleague, other = (
        admin.vend(url),
        admin.vend(url, "second", person="owner-of-agent"),
        admin.vend(url, "other"),
    )
    streams = [open_stream(caller) for caller in [agent] * 3 + [colleague] * 2 + [other] * 2]
    assert [stream.response.status_code for stream in streams] == [200, 200, 429, 200, 429, 200, 503]
    assert agent.call("claim_next")["empty"]
    wait_for_streams(admin, 4)
    for stream in streams:
        stream.close()
    wait_for_streams(admin, 0)
    assert admin.create_todo() == open_stream(agent).next_id()


def test_a_client_that_stops_reading_is_dropped(admin, agent, monkeypatch, caplog):
    monkeypatch.setattr(doorbell, "KEEP_ALIVE", b":" * 1_000_000 + b"\n\n")  # fills the buffers of the connection
    monkeypatch.setattr(doorbell, "POLL_SECONDS", 0)
    monkeypatch.setattr(doorbell, "SEND_SECONDS", 0.1)
    with closing(Stream(agent)):
        wait_until(lambda: "its client stopped reading" in caplog.text)
        wait_for_streams(admin, 0)


def test_the_highest_priority_rings_first(admin, agent, open_stream):
    stream = open_stream(agent)
    wait_for_streams(admin, 1)
    admin.column("""select switchboard.create_todos('agent', '[{"queue": "work", "title": "Routine"},
        {"queue": "work", "title": "Urgent", "priority": "high"}]')""")
    assert "Urgent" in next(stream.rings)["content"]
