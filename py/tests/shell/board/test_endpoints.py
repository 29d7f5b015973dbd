"""Endpoints, operator tokens and the audit log."""

import json

import pytest
from playwright.sync_api import expect

from shell.board.support import OPERATOR, parse, rows, run, secrets
from shell.examples import Example
from shell.support import Agent, http


@pytest.mark.slow
def test_create_an_endpoint_and_copy_its_configuration_in_three_clicks(open_page):
    page = open_page(permissions=["clipboard-read", "clipboard-write"])
    page.get_by_role("link", name="Endpoints", exact=True).click()  # 1
    page.get_by_label("Slug").fill("reviewer")
    page.get_by_role("button", name="Create endpoint").click()  # 2
    page.get_by_role("group", name="Cursor").get_by_role("button", name="Copy").click()  # 3
    expect(page.get_by_role("button", name="Copied")).to_be_visible()
    server = json.loads(page.evaluate("navigator.clipboard.readText()"))["mcpServers"]["switchboard"]
    credential = page.get_by_text("sbk_").inner_text()
    assert Agent(server["url"], credential).call("claim_next")["empty"]


def test_the_configurations_are_those_of_the_documentation(visitor, base_url):
    clients = parse(visitor.get("/endpoints/agent")).select(".clients details")
    assert len(clients) == 6
    for client in clients:
        example = Example.read(client.strong.text, base_url)
        assert (client.code.text, client.pre.text) == (example.path, example.text)


def test_settings_and_every_permission_can_be_changed_and_are_audited(visitor, admin, agent):
    path = "/endpoints/agent/settings"
    offered = {box["value"] for box in parse(visitor.get(path)).select("[type=checkbox][name=operations]")}
    assert offered == set(
        admin.column("select name from switchboard.operations where access in ('default', 'by_name')")
    )
    run(admin, "update_endpoint", endpoint="agent", operations=["list_todos"])
    visitor.press(path, "Save settings", operations=["none", "retry"], max_claim_seconds="7200")
    assert agent.call("list_todos")["error"]["code"] == "forbidden"
    [session] = run(admin, "list_sessions")["sessions"]
    assert rows(visitor.get("/audit"))[0].startswith(
        f"Operator {OPERATOR} (link, {session['id'][:8]}) changed the endpoint. "
        "Permissions: added retry, removed list_todos Longest claim in seconds: from 86400 to 7200 agent"
    )


def test_notify_can_be_turned_off(visitor, admin, agent):
    visitor.press("/endpoints/agent/settings", "Save settings", notify="false")
    assert run(admin, "get_endpoint", endpoint="agent")["endpoint"]["notify"] is False


def test_a_credential_is_rotated_with_and_without_grace_and_revoked(visitor, agent):
    path = "/endpoints/agent"
    visitor.press(path, "Rotate credential", grace_seconds="3600")
    assert agent.send("tools/list").status_code == 200
    credential, _ = secrets(visitor.press(path, "Rotate credential"))
    assert agent.send("tools/list").status_code == 401
    assert credential not in visitor.get(path).text
    agent.credential = credential
    question = visitor.press(path, "Revoke endpoint")
    assert agent.send("tools/list").status_code == 200
    visitor.press(question, "Revoke endpoint").raise_for_status()
    assert agent.send("tools/list").status_code == 401


def test_an_operator_token_is_created_rotated_and_revoked(visitor, base_url):
    [token] = secrets(visitor.press("/sessions", "Create token", name="Deploy"))
    headers = {"Authorization": f"Bearer {token}"}
    assert http.get(f"{base_url}/api/v1/me", headers=headers).status_code == 200
    [token] = secrets(visitor.confirm("/sessions", "Rotate token"))
    assert http.get(f"{base_url}/api/v1/me", headers=headers).status_code == 401
    headers = {"Authorization": f"Bearer {token}"}
    http.post(f"{base_url}/api/v1/tokens", headers=headers, json={"name": "Second"}).raise_for_status()
    page = visitor.get("/sessions")
    assert f"Created by operator {OPERATOR} (token Deploy, " in rows(page)[-1]
    [change] = rows(visitor.get(parse(page).select_one("#tokens a")["href"]))
    assert "Name: Second" in change
    assert "No operator tokens." in visitor.confirm("/sessions", "Revoke token").text
    assert http.get(f"{base_url}/api/v1/me", headers=headers).status_code == 401


def test_the_audit_log_shows_an_actor_that_a_script_has_named(visitor, admin):
    admin.column("select switchboard.rotate_credential('agent', p_actor => 'deploy script')")
    assert rows(visitor.get("/audit"))[0].startswith("deploy script rotated the credential.")
