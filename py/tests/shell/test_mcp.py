"""MCP as it is on the wire."""

import json
import uuid
from dataclasses import replace

import httpx2
import pytest

from shell.support import REVISIONS, TOOLS, http, lease


@pytest.mark.parametrize("revision", REVISIONS)
def test_every_revision_works_without_a_session(admin, agent, revision):
    agent.revision = revision
    if revision == "2026-07-28":
        opening = agent.send("server/discover")
        assert revision in opening.json()["result"]["supportedVersions"]
    else:
        client = {"protocolVersion": revision, "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
        opening = agent.send("initialize", client)
        assert opening.json()["result"]["protocolVersion"] == revision
        assert agent.send("notifications/initialized", request_id=None).status_code == 202
    assert "claim_next" in opening.json()["result"]["instructions"]
    assert "mcp-session-id" not in opening.headers
    tools = agent.send("tools/list", headers={"Mcp-Session-Id": "stray"}).json()["result"]["tools"]
    assert {tool["name"] for tool in tools} == set(TOOLS)
    assert all(tool["annotations"]["openWorldHint"] is False for tool in tools)
    admin.create_todo()
    assert agent.call("complete", **lease(agent.call("claim_next")["todo"]))["todo"]["state"] == "done"


def test_an_endpoint_with_channels_refuses_the_newest_revision(admin, base_url):
    response = admin.vend(base_url, channels=True).send("server/discover", request_id=7)
    error = response.json()["error"]
    assert (response.status_code, response.json()["id"], error["code"]) == (400, 7, -32022)
    assert max(error["data"]["supported"]) == "2025-11-25"


def test_other_methods_and_bad_bodies_are_refused(agent):
    for agent.revision in REVISIONS[-2:]:
        headers = agent.request("tools/list").headers
        del headers["content-length"]
        assert http.delete(agent.url, headers=headers).status_code == 405
        assert http.post(agent.url, headers=headers, content=iter([b" " * (2**20 + 1)])).status_code == 413
        for body in b"", b"{", b"\xff", b"[" * 10_000, b'"\\ud800"':
            assert http.post(agent.url, headers=headers, content=body).status_code == 400


def test_all_failed_authentications_get_the_same_answer(admin, agent, base_url):
    other, revoked = admin.vend(base_url, "other"), admin.vend(base_url, "revoked")
    assert revoked.send("tools/list").status_code == 200
    admin.column("select switchboard.revoke_endpoint('revoked')")
    values = ["", "Bearer", "Bearer sbk_x", b"Bearer \xff", f"Basic {agent.credential}", f"Bearer {other.credential}"]
    responses = [agent.send("tools/list", headers={"Authorization": value}) for value in values]
    responses += [replace(agent, url=f"{base_url}/mcp/{slug}").send("tools/list") for slug in ("x", "%00", "%ff")]
    responses += [revoked.send("tools/list")]
    assert {(r.status_code, r.headers["www-authenticate"], r.text) for r in responses} == {
        (401, "Bearer", responses[0].text)
    }


@pytest.mark.parametrize("revision", REVISIONS[-2:])
def test_endpoints_that_share_connections_and_request_ids_get_their_own_answers(admin, base_url, threads, revision):
    agents = {slug: replace(admin.vend(base_url, slug), revision=revision) for slug in ("first", "second")}
    slugs = [*agents] * 30
    for slug in slugs:
        admin.create_todo(title=slug, slug=slug)
    requests = [agents[slug].request("tools/call", {"name": "claim_next"}) for slug in slugs]
    with httpx2.Client(trust_env=False) as one_connection:
        responses = [*map(one_connection.send, requests[:10]), *threads.map(http.send, requests[10:])]
    todos = [response.json()["result"]["structuredContent"]["todo"] for response in responses]
    assert [todo["title"] for todo in todos] == slugs
    assert len({todo["id"] for todo in todos}) == 60


def test_bad_calls_get_named_errors(agent):
    for tool, arguments, mentioned in [
        ("claim", {}, "id"),
        ("claim_next", {"queue": "work"}, "queue"),
        ("complete", {"id": "x", "lease_token": "x", "output": "Done"}, "output"),
        ("claim_next", {"endpoint": "other"}, "endpoint"),
        ("claim_next", {"wait_seconds": "1.5"}, "wait_seconds"),
        ("claim_next", {"lease_ttl_seconds": False}, "lease_ttl_seconds"),
        ("claim_next", {"wait_seconds": "soon"}, "wait_seconds"),
        ("claim_next", {"wait_seconds": -(10**400)}, "wait_seconds"),
        ("create_todo", {"queue": "work", "title": "a\0b"}, "NUL"),
        ("create_webhook", {"queue": "work", "source_type": "github", "signing_secret": 7}, "signing_secret"),
        ("create_webhook", {"queue": "work", "source_type": "github", "signing_secret": "short"}, "signing_secret"),
    ]:
        error = agent.call(tool, **arguments)["error"]
        assert error["code"] == "invalid_argument"
        assert mentioned in error["message"]
    assert agent.call("no_such_tool")["error"] == agent.call("retry")["error"]


def test_malformed_foreign_and_unknown_ids_get_the_same_answer(admin, agent, base_url):
    admin.vend(base_url, "other")
    ids = [str(uuid.uuid4()), admin.create_todo(slug="other"), "not-a-uuid", "'; --"]
    for tool, arguments in ("get_todo", {}), ("claim", {}), ("complete", {"lease_token": "x"}), ("rotate_webhook", {}):
        answers = [agent.call(tool, id=value, **arguments) for value in ids]
        assert answers[0]["error"]["code"] == "not_found"
        assert answers == [answers[0]] * len(ids)


def test_empty_optional_arguments_count_as_left_out(admin, agent):
    for empty in None, "", []:
        todo_id = admin.create_todo()
        answer = agent.call("claim_next", queues=empty, lease_ttl_seconds=empty, wait_seconds=empty)
        assert answer["todo"]["id"] == todo_id
        assert agent.create_webhook(signing_secret=empty).secret.startswith("whsec_")


def test_arguments_that_a_client_has_rewritten_are_accepted(admin, base_url):
    agent = admin.vend(base_url, tools=[*TOOLS, "release"])
    for arguments in [
        {"wait_seconds": "5", "lease_ttl_seconds": 0, "queues": "work"},
        {"wait_seconds": 5.0, "lease_ttl_seconds": "0", "queues": '["work"]'},
        {"wait_seconds": "null", "lease_ttl_seconds": "60.0", "queues": "[]"},
    ]:
        admin.create_todo()
        todo = agent.call("claim_next", **arguments)["todo"]
    response = agent.call("complete", **lease(todo), claim_next="True", toolCallId="call_1", _meta={})
    assert response["next"] == {"empty": True}
    assert agent.call("create_todo", queue="work", title=404, payload="5")["todo"]["title"] == "404"
    todo = agent.call("claim_next")["todo"]
    assert todo["payload"] == "5"
    assert "error" not in agent.call("release", **lease(todo), available_at="2031-01-01T00:00:00Z", delay_seconds=0)


@pytest.mark.parametrize("revision", REVISIONS[-2:])
def test_no_text_keeps_a_claim_from_ending(admin, base_url, revision):
    agent = replace(admin.vend(base_url, tools=[*TOOLS, "fail", "release", "ask"]), revision=revision)
    text, stored = "a\0 \ud83d \ude00 😀 \\ud83d \x1b", "a\ufffd \ufffd \ufffd 😀 \\ud83d \x1b"
    for tool, arguments in [
        ("heartbeat", {"progress": text}),
        ("release", {"reason": text}),
        ("ask", {"question": text, "choices": [text, "No"]}),
        ("fail", {"result": text}),
        ("complete", {"result": {text: [text, float("nan"), float("inf")]}}),
    ]:
        todo = agent.call("claim", id=admin.create_todo())["todo"]
        assert "error" not in agent.call(tool, **lease(todo), **arguments)
    assert agent.call("get_todo", id=todo["id"])["todo"]["result"] == {stored: [stored, "NaN", "Infinity"]}


def test_a_large_claim_is_bounded_and_begins_with_the_lease(admin, agent):
    title = "é" * 500
    admin.create_todo(title, {"text": 'é"' * 40_000})
    text = agent.result("claim_next")["content"][0]["text"]
    todo = json.loads(text)["todo"]
    assert len(text.encode()) < 32 * 1024
    assert list(todo)[:3] == ["id", "lease_token", "lease_expires_at"]
    assert todo["lease_token"] in text[:200]
    assert title in text
    assert todo["payload_truncated"]


def test_a_claim_has_the_fields_of_flow_control_only_if_they_are_used(admin, base_url):
    agent = admin.vend(base_url, tools=[*TOOLS, "release", "cancel_by_key"])
    fields = {"priority", "concurrency_key", "merged", "instructions", "cancel_requested"}
    for title, priority in ("First", "high"), ("Second", "low"):
        agent.call("create_todo", queue="work", title="Plain", concurrency_key="", debounce_seconds=0)
        agent.call("create_todo", queue="work", title=title, priority=priority, concurrency_key="k", debounce_seconds=0)
    todo = agent.call("claim_next")["todo"]
    assert (todo["title"], todo["priority"], todo["concurrency_key"]) == ("Second", "high", "k")
    assert todo["merged"] == [{"title": "First", "payload": {}}]
    assert not fields & agent.call("claim_next")["todo"].keys()

    assert agent.call("cancel_by_key", concurrency_key="k", reason="Closed") == {"canceled": 1}
    marked = agent.call("heartbeat", **lease(todo))["todo"]
    assert (marked["cancel_requested"], marked["cancel_reason"]) == (True, "Closed")
    assert agent.call("release", **lease(todo))["todo"]["status"] == "canceled"
    assert agent.call("create_todo", queue="work", title="x", instructions="x")["error"]["field"] == "instructions"
