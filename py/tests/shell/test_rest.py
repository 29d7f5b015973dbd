"""The REST interface: authentication, arguments, errors and limits. test_openapi.py calls every operation."""

import os
import re
import subprocess

import pytest

from servers import ROOT
from shell.rest import Operator
from shell.support import http, wait_until

TODO = {"endpoint": "agent", "queue": "work", "title": "A todo"}


@pytest.fixture
def operator(admin, base_url):
    operator = Operator(admin, base_url)
    operator.run("vend_endpoint", slug="agent", queues=["work"])
    return operator


def error_of(response):
    assert response.headers["cache-control"] == "no-store"
    return response.status_code, response.json()["error"]["code"]


def test_only_a_current_operator_token_is_accepted(admin, operator):
    revoked = operator.run("create_token")
    operator.send("DELETE", f"/tokens/{revoked['id']}").raise_for_status()
    session = operator.run("create_token")
    admin.connection.execute(
        "update switchboard_private.credentials set kind = 'session' where id = %s", [session["id"]]
    )
    credential = operator.run("rotate_credential", endpoint="agent")["credential"]
    anonymous = http.get(f"{operator.base_url}/api/v1/todos")
    assert error_of(anonymous) == (401, "unauthenticated")
    assert anonymous.headers["www-authenticate"] == "Bearer"
    for operator.token in "wrong", revoked["token"], session["token"], credential:
        for path in "/todos", "/unknown":
            assert operator.send("GET", path).text == anonymous.text


def test_query_arguments_get_the_types_of_the_register(operator):
    operator.run("update_endpoint", endpoint="agent", queues=["7"])
    for number in 1, 2:
        operator.send("POST", "/todos", TODO | {"queue": "7", "payload": [number]}).raise_for_status()
    page = operator.send("GET", "/todos?queue=7&limit=1&include_payload=true").json()
    assert [todo["payload"] for todo in page["todos"]] == [[2]]
    [todo] = operator.send("GET", f"/todos?before={page['next_before']}&include_payload=false").json()["todos"]
    assert "payload" not in todo
    for query in "limit=one", "limit=0", "limit=1&limit=2", "limit=" + "9" * 5000, "include_payload=1", "colour=red":
        response = operator.send("GET", f"/todos?{query}")
        assert (response.status_code, response.json()["error"]["field"]) == (400, query.partition("=")[0])


def test_malformed_and_misplaced_arguments_are_refused(admin, operator):
    todo = b'{"endpoint": "agent", "queue": "work", "title": "A todo", "payload": %s}'
    payloads = [b"NaN", b"1e999", rb'"\u0000"', rb'"\ud800"', b'"\xff"', b"9" * 5000, b"[" * 9000 + b"]" * 9000]
    for body in [b"", b"[]", b"null", b"title=x", *(todo % payload for payload in payloads)]:
        assert error_of(operator.send("POST", "/todos", content=body)) == (400, "invalid_argument"), body[:90]
    assert "in the body" in operator.send("POST", "/todos?kind=review", TODO).text
    assert "in the path" in operator.send("POST", "/endpoints/other/revoke", {"endpoint": "agent"}).text
    assert admin.states() == []


def test_a_body_can_have_64_kib(operator):
    body = b"{}".ljust(64 * 1024)
    created = operator.send("POST", "/tokens", content=body)
    assert (created.status_code, created.headers["cache-control"]) == (200, "no-store")
    for content in body + b" ", iter([body, b" "]):
        assert error_of(operator.send("POST", "/tokens", content=content)) == (413, "too_large")


def test_unknown_paths_and_methods_get_json_errors(operator):
    for path in "", "/unknown", "/todos/", "/todos%0A", "/admission/team:agent/work", "/admission/agent/work":
        assert error_of(operator.send("GET", path)) == (404, "not_found")
    for path, allowed in ("/todos", "GET, POST"), ("/todos/claim", "POST"), ("/openapi.json", "GET"):
        response = operator.send("PUT", path)
        assert (*error_of(response), response.headers["allow"]) == (405, "invalid_argument", allowed)


def test_a_budget_is_set_replaced_and_removed_as_in_spec_0030(admin, operator):
    endpoint_id = operator.run("get_endpoint", endpoint="agent")["endpoint"]["id"]
    by_slug, by_id = "/admission/endpoint:agent/work", f"/admission/endpoint%3A{endpoint_id}/work"
    policy = {"max_claims_per_window": 1, "window": {"period": "week", "tz": "UTC", "start": "09:00", "weekday": "Mon"}}
    operator.send("PUT", by_slug, {"max_in_flight": 5}).raise_for_status()
    assert operator.send("PUT", by_id, policy).json()["admission"]["policy"] == policy

    operator.send("POST", f"/todos/{admin.create_todo()}/claim").raise_for_status()
    deferred = operator.send("POST", f"/todos/{admin.create_todo()}/claim")
    assert error_of(deferred) == (429, "deferred")
    assert "retry-after" not in deferred.headers
    [budget] = operator.send("GET", "/admission").json()["queues"]
    assert (budget["status"], budget["used"]) == ("window_exhausted", 1)
    assert deferred.json()["error"]["next_eligible_at"] == budget["window_resets_at"]
    assert [window["used"] for window in operator.send("GET", by_id).json()["windows"]] == [1]

    operator.send("DELETE", by_slug).raise_for_status()
    removed = operator.send("GET", by_slug).json()
    assert (removed["admission"]["policy"], len(removed["audit"])) == (None, 3)


def test_a_waiting_claim_returns_as_soon_as_a_todo_is_ready(admin, operator, threads, monkeypatch):
    monkeypatch.setattr("switchboard.waiting.POLL_SECONDS", 60)
    admin.create_todo()
    operator.run("pause_queue", endpoint="agent", queue="work")
    claim = threads.submit(operator.send, "POST", "/todos/claim", {"endpoint": "agent", "wait_seconds": 50})
    refusals = """select from switchboard_private.activity where counter like 'refused%'
                  union all select from switchboard.totals where counter like 'refused%'"""
    wait_until(lambda: admin.connection.execute(refusals).rowcount)
    operator.run("resume_queue", endpoint="agent", queue="work")
    assert claim.result().json()["todo"]["owner"] == "ada"


def test_requests_are_limited_by_person_and_failures_by_address(admin, start_server):
    url = start_server(rate_limit=1)
    busy, other = Operator(admin, url), Operator(admin, url, "bob")
    assert any("retry-after" in busy.send("GET", "/todos").headers for _ in range(20))
    assert any(http.get(f"{url}/api/v1/todos").status_code == 429 for _ in range(250))
    assert other.send("GET", "/todos").status_code == 200


def test_the_document_needs_no_database(empty_database_url, start_server):
    url = start_server(database_url=empty_database_url)
    assert "/api/v1/todos" in http.get(f"{url}/api/v1/openapi.json").json()["paths"]


@pytest.mark.slow
@pytest.mark.needs("curl")
def test_the_curl_examples_in_the_docs_work(admin, operator):
    operator.run("update_endpoint", endpoint="agent", queues=["github"])
    [examples] = re.findall(r"```sh\n(API=.*?)```", (ROOT / "docs/rest.md").read_text(), re.DOTALL)
    script = examples.replace("http://127.0.0.1:8460", operator.base_url).replace("curl", "curl --fail-with-body")
    subprocess.run(["sh", "-ec", script], env={"PATH": os.environ["PATH"], "TOKEN": operator.token}, check=True)
    assert admin.column("select remaining from switchboard.admission_status('agent', 'github')") == [19]
