"""Outages, maintenance and logs."""

import json
import re
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from psycopg.conninfo import make_conninfo

from shell.support import KEY, http, lease, wait_until
from switchboard.app import maintenance, tasks
from switchboard.config import Settings
from switchboard.listener import Listener
from switchboard.webhooks.outgoing import HookSender


def test_foreign_hosts_and_origins_are_refused(admin, start_server):
    url = start_server(public_url="https://queue.example", allowed_hosts="a.example, b.example")
    agent = admin.vend(url)
    for header, status, values in [
        ("Host", 200, ["localhost:1", "[::1]:1", "Queue.example", "b.example"]),
        ("Host", 403, ["evil.example", "localhost.evil.example", "localhost:1@evil.example", ""]),
        ("Origin", 200, [url, "https://queue.example"]),
        ("Origin", 403, ["https://evil.example", "null", "http://127.0.0.1:1"]),
    ]:
        for value in values:
            assert agent.send("tools/list", headers={header: value}).status_code == status, value
    assert http.get(f"{url}/healthz", headers={"Host": "10.0.0.1"}).status_code == 200
    assert agent.create_webhook().url.startswith("https://queue.example/webhooks/w/")


def test_a_server_without_its_role_prints_the_grant(admin, database_url, create_login, start_server, caplog):
    url = start_server(database_url=make_conninfo(database_url, user=create_login("switchboard_app")))
    grant = wait_until(lambda: re.search("GRANT .*;", caplog.text))[0]
    assert http.get(f"{url}/readyz").status_code == 503
    admin.connection.execute(grant)
    assert http.get(f"{url}/readyz").status_code == 200
    assert admin.vend(url).call("claim_next")["empty"]


@pytest.mark.slow
def test_an_exhausted_pool_answers_503_and_recovers(admin, start_server, threads):
    agent = admin.vend(start_server(pool_size=4))
    with admin.connection.transaction():
        admin.connection.execute("lock table switchboard_private.endpoints")
        calls = [threads.submit(agent.send, "tools/list") for _ in range(50)]
        wait_until(lambda: sum(call.done() for call in calls) >= 48, seconds=9)
    answers = sorted((call.result().status_code, "retry-after" in call.result().headers) for call in calls)
    assert answers == [(200, False)] * 2 + [(503, True)] * 48
    assert agent.call("claim_next")["empty"]


@pytest.mark.slow
def test_the_server_can_start_before_the_database_is_available(admin, login, start_server):
    admin.connection.execute(f"alter role {login} nologin")
    url = start_server()
    agent = admin.vend(url)
    assert http.get(f"{url}/healthz").status_code == 200
    assert agent.send("tools/list").status_code == 503
    admin.connection.execute(f"alter role {login} login")
    wait_until(lambda: agent.send("tools/list").is_success)
    todo = agent.call("claim", id=admin.create_todo())["todo"]
    assert agent.call("complete", id=todo["id"], lease_token="wrong")["error"]["code"] == "conflict"


@pytest.mark.slow
def test_no_delivery_fails_on_a_connection_that_was_lost_earlier(admin, agent, threads):
    sender = agent.create_webhook()
    list(threads.map(lambda _: agent.call("claim_next"), range(50)))
    admin.column("select pg_terminate_backend(unnest(%s::int[]), 5000)", admin.sessions("usename is not null"))
    assert sender.deliver().status_code == 202


def test_claims_do_not_depend_on_the_defaults_of_the_login(admin, login, start_server):
    admin.connection.execute(f"alter role {login} set default_transaction_isolation = serializable")
    admin.connection.execute(f"alter role {login} set client_encoding = latin1")
    agent = admin.vend(start_server())
    admin.create_todo("日本語")
    assert agent.call("claim_next")["todo"]["title"] == "日本語"


def test_maintenance_ends_expired_leases_while_all_other_jobs_hang(admin, start_server):
    admin.vend("")
    admin.create_todo()
    admin.column("select switchboard.claim_next('agent', 'worker')")
    admin.connection.execute("""create or replace function switchboard_private.now() returns timestamptz
                                language sql as $$ select clock_timestamp() + interval '1 hour' $$""")
    others = set(admin.column("select switchboard_server.due_jobs()")) - {"reap_expired"}
    for job in others:
        admin.replace_function(job, "perform pg_sleep(60)")
    start_server()
    wait_until(lambda: len(admin.sessions("wait_event = 'PgSleep'")) == len(others) > 0)
    wait_until(lambda: admin.states() != ["claimed"])


@pytest.mark.slow
def test_an_agent_keeps_its_lease_when_the_server_is_killed(admin, start_process):
    process, url = start_process()
    agent = replace(admin.vend(url), revision="2025-11-25")
    todo = agent.call("claim", id=admin.create_todo())["todo"]
    process.kill()
    process.wait()
    start_process(port=url.rpartition(":")[2])
    assert agent.call("complete", **lease(todo))["todo"]["state"] == "done"


@pytest.mark.slow
@pytest.mark.parametrize("log_format", ["text", "json"])
def test_secrets_and_database_messages_reach_neither_logs_nor_callers(
    log_format, admin, start_process, server_settings, tmp_path
):
    database_url = server_settings["database_url"] + " password=confidential"
    process, url = start_process(database_url=database_url, log_format=log_format, log_level="debug")
    agent = admin.vend(url)
    sender = agent.create_webhook()
    sender.deliver(b'{"text": "confidential"}')
    replace(sender, secret="wrong").deliver(b"confidential")
    replace(agent, credential="confidential").send("tools/list")
    todo = agent.call("claim_next")["todo"]
    agent.call("complete", **lease(todo), result={"text": "confidential\0"})

    admin.replace_function("receive_delivery", "raise 'confidential'")
    answers = [sender.deliver().text]
    for body in "raise 'confidential'", "return null":  # the second raises an exception in Python
        admin.replace_function("call", body)
        for agent.revision in "2025-11-25", "2026-07-28":
            answers += [agent.send("tools/call", {"name": "claim_next"}).text]
    assert all("error" in answer and "confidential" not in answer for answer in answers)

    process.terminate()
    process.wait()
    log = (tmp_path / "server.log").read_text()
    assert f"{sender.webhook_id}: invalid_signature" in log
    assert "AttributeError" in log
    if log_format == "json":
        assert {"info", "error"} <= {json.loads(line)["level"] for line in log.splitlines()}
    secrets = [agent.credential, sender.secret, sender.url.rpartition("/")[2], todo["lease_token"], KEY]
    assert [text for text in [*secrets, "confidential", "site-packages"] if text in log] == []


@pytest.mark.slow
def test_a_setting_is_read_from_a_secret_file(admin, start_process, server_settings, tmp_path, monkeypatch):
    (tmp_path / "switchboard_database_url").write_text(server_settings["database_url"] + "\n")
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    _, url = start_process(database_url="")
    assert admin.vend(url).call("claim_next")["empty"]


def test_every_setting_is_documented():
    page = (Path(__file__).parents[3] / "docs/operations.md").read_text()
    assert set(re.findall(r"\| `SWITCHBOARD_(\w+)`", page)) == {name.upper() for name in Settings.model_fields}


@pytest.mark.parametrize(
    ("task", "owner", "method"),
    [
        ("listener", Listener, "_pass_on_notifications"),
        ("notify_hooks", HookSender, "_take_calls"),
        ("maintenance", maintenance, "run_job"),
    ],
)
def test_a_failed_background_task_is_reported_and_started_again(admin, start_server, monkeypatch, task, owner, method):
    fail = AsyncMock(side_effect=RuntimeError)
    monkeypatch.setattr(tasks, "RESTART_SECONDS", 0.05)
    with monkeypatch.context() as broken:
        broken.setattr(owner, method, fail)
        url = start_server()
        wait_until(lambda: http.get(f"{url}/healthz").status_code == 503)
        assert http.get(f"{url}/healthz").json()["failing_tasks"] == [task]
        assert admin.vend(url).call("claim_next")["empty"]
        fail.reset_mock()
        wait_until(lambda: fail.called)
    monkeypatch.setattr(tasks, "UNHEALTHY_SECONDS", 0.2)
    wait_until(lambda: http.get(f"{url}/healthz").status_code == 200)


def test_a_secret_is_refused_for_a_webhook_that_checks_no_signature(agent):
    answer = agent.call("create_webhook", queue="work", source_type="generic", signing_secret="x" * 32)
    assert answer["error"]["field"] == "signing_secret"
