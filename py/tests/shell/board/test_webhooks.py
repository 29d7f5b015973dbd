"""Incoming webhooks, deliveries and notify hooks."""

import inspect
import re

import pytest
from playwright.sync_api import expect

from shell.board.support import OPERATOR, parse, rows, run, secrets
from shell.support import Sender, lease, wait_until
from switchboard.webhooks import signatures


def first_link(response):
    return parse(response).select_one("td a")["href"]


@pytest.mark.slow
def test_see_why_a_delivery_was_refused_in_two_clicks(page, agent):
    Sender(agent.create_webhook().url, "another secret").deliver()
    page.get_by_role("link", name="Deliveries", exact=True).click()  # 1
    page.get_by_role("link", name="Refused", exact=True).click()  # 2
    expect(page.get_by_role("row", name="The signature does not match")).to_contain_text("Rotate the secret")


def test_every_reason_for_a_refusal_has_advice(visitor, admin, agent):
    token = agent.create_webhook().url.rpartition("/")[2]
    reasons = re.findall(r'VerificationError\("(\w+)"', inspect.getsource(signatures))
    admin.column("select switchboard_server.refuse_delivery(%s, unnest(%s::text[]))", token, reasons)
    assert len(parse(visitor.get("/deliveries/refused")).select("td small:not(:empty)")) == len(reasons) > 0


def test_a_delivery_is_quarantined_released_and_replayed(visitor, admin, agent):
    sender = Sender(*secrets(visitor.press("/webhooks", "Create webhook", queue="work")))
    path = first_link(visitor.get("/webhooks"))
    [sender.secret] = secrets(visitor.press(path, "Rotate secret"))
    visitor.press(path, "Start quarantine")
    sender.deliver()
    assert agent.call("claim_next")["empty"]
    visitor.press("/deliveries/quarantine", "Release")
    agent.call("complete", **lease(agent.call("claim_next")["todo"]))
    delivery = first_link(visitor.get(path))
    assert "No incoming webhooks." in visitor.confirm(path, "Delete").text
    assert sender.deliver().status_code == 404
    visitor.press(delivery, "Replay")
    assert admin.states() == ["done", "pending"]


def test_routes_and_ignore_rules_are_added_and_removed(visitor, admin, agent):
    sender, body = agent.create_webhook(), b'{"label": "bug, but minor"}'
    path = f"/webhooks/{sender.webhook_id}"
    run(admin, "vend_endpoint", human=OPERATOR, slug="second", queues=["work"])
    visitor.press(path, "Add route")
    visitor.press(path, "Save rules", ignore_fields=["none", "draft\r\nlabel=bug, but minor"])
    visitor.press(path, "Save rules", dedupe_hours="1")  # keeps the other rules
    assert sender.deliver(body).json()["ignored"] == "field label=bug, but minor"
    visitor.press(path, "Save rules", ignore_fields=["none", ""])
    assert sender.deliver(body).json()["created"] == 2
    visitor.press(path, "Remove route")
    assert sender.deliver(body, "d2").json()["created"] == 1
    route, rules, *_ = rows(visitor.get("/audit"))
    assert "Routes: removed second" in route
    assert "Ignore fields: removed draft" in rules


def test_a_notify_hook_is_created_tested_rotated_and_deleted(visitor):
    [first] = secrets(visitor.press("/hooks", "Create notify hook", url="https://a.example", types="todo.question"))
    path = first_link(visitor.get("/hooks"))
    assert "An agent asks a question" in visitor.press(path, "Send test call").text
    wait_until(lambda: rows(visitor.get(path))[0].startswith("Test call Host not found."))
    [second] = secrets(visitor.confirm(path, "Rotate secret"))
    assert first != second
    assert "No notify hooks." in visitor.confirm(path, "Delete").text
    assert visitor.get(path).status_code == 404


def test_webhooks_are_listed_in_pages(visitor, admin):
    run(admin, "update_endpoint", endpoint="agent", max_webhooks=50)
    run(admin, "vend_endpoint", human=OPERATOR, slug="second", queues=["work"])
    for slug in ["agent"] * 50 + ["second"]:
        run(admin, "create_webhook", endpoint=slug, queue="work", source_type="github")
    first = visitor.get("/webhooks")
    assert len(rows(first)) == 50
    [last] = rows(visitor.get(parse(first).find("a", string="Next")["href"]))
    assert "second" in last
