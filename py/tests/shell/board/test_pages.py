"""Pages and forms, without JavaScript."""

import uuid

from starlette.routing import compile_path

from shell.board.support import Visitor, form_values, link_path, parse, run
from shell.support import http
from switchboard.board.pages import PAGES

HOSTILE = '"><marquee>\u202e'


def test_all_pages_are_linked_escaped_and_private(visitor, admin, agent, base_url):
    sender = agent.create_webhook()
    sender.deliver(HOSTILE.encode() * 2000)
    sender.deliver(headers={"X-Hub-Signature-256": "wrong"})
    todo = agent.call("claim", id=admin.create_todo(HOSTILE, {HOSTILE: 1}))["todo"]
    run(admin, "fail", id=todo["id"], force=True, result=HOSTILE)
    run(admin, "pause_queue", endpoint="agent", queue="work", reason=HOSTILE)
    run(admin, "create_notify_hook", endpoint="agent", url="https://a.example/<marquee>")
    run(admin, "update_webhook", id=sender.webhook_id, ignore_actors=[HOSTILE])
    texts = {"title": HOSTILE, "instructions": f"</textarea>{HOSTILE}", "payload": [f"</textarea>{HOSTILE}"]}
    run(admin, "set_schedule", endpoint="agent", name="yearly", cron="@yearly", queue="work", **texts)
    admin.vend(base_url, "other")
    stranger = Visitor.from_link(base_url + link_path(admin, "owner-of-other"))

    paths = ["/"]
    for path in paths:
        response = visitor.get(path).raise_for_status()
        assert "<marquee" not in response.text
        assert "\u202e" not in response.text
        assert "default-src 'none'" in response.headers["Content-Security-Policy"]
        assert response.headers["Cache-Control"] == "no-store"
        assert http.get(base_url + path).status_code == 303
        assert "marquee" not in stranger.get(path).text
        paths += {link["href"].partition("#")[0] for link in parse(response).select("a[href^='/']")} - set(paths)
    assert [page.path for page in PAGES if not any(map(compile_path(page.path)[0].match, paths))] == []

    answers = [stranger.get(f"/todos/{id}") for id in (todo["id"], uuid.uuid4(), "malformed")]
    assert {(answer.status_code, answer.text) for answer in answers} == {(404, answers[0].text)}


def test_the_budget_editor_keeps_refused_input(visitor, admin, agent):
    path = "/queues/agent/work"
    typed = {"policy.max_claims_per_window": "1", "policy.window.period": "day", "policy.window.tz": "Nowhere"}
    refused = visitor.press(path, "Save budget", **typed)
    assert refused.status_code == 400
    assert "tz" in parse(refused).find(role="alert").text
    visitor.press(refused, "Save budget", **{"policy.window.tz": "Asia/Tokyo"})
    agent.call("claim", id=admin.create_todo())
    text = visitor.get(path).text
    assert all(part in text for part in ["budget used up", "1 of 1", "00:00:00 JST", "set the budget of work"])

    visitor.press(path, "Save budget", **dict.fromkeys(typed, ""), **{"policy.max_in_flight": "0"})
    assert admin.column("select policy from switchboard.admission_status('agent')") == [{"max_in_flight": 0}]
    visitor.confirm(path, "Remove budget")
    assert "2099-01-01 10:00:00 UTC" in visitor.press(path, "Pause", until="2099-01-01T10:00").text
    visitor.press(path, "Resume")
    assert agent.call("admission_status") == {"queues": []}


def test_forms_and_rest_need_the_csrf_token_and_the_origin(visitor, admin, base_url):
    path = f"/todos/{admin.create_todo()}"
    values = form_values(parse(visitor.get(path)).main.form)
    assert visitor.get("/api/v1/me", headers={"X-CSRF-Token": values["_csrf"][0]}).status_code == 200
    refused = [
        visitor.post(f"/api/v1{path}/claim"),
        visitor.post(path, data=values | {"_csrf": "é"}),
        visitor.post(path, data=values | {"_operation": "whoami"}),
        visitor.post(path, data=values, headers={"Origin": "http://127.0.0.1:1"}),
        Visitor.from_link(base_url + link_path(admin)).post(path, data=values),
        visitor.post("/sign-out"),
    ]
    del visitor.headers["Origin"]
    refused += [visitor.post(path, data=values), visitor.press(link_path(admin), "Sign in")]
    assert {response.status_code for response in refused} == {403}
    assert admin.states() == ["pending"]
