"""The server on a proxy. The endpoint "agent" is on s2, and "first" is on s1."""

# ruff: noqa: F401, F811 (pytest finds the imported fixtures by their names)

from contextlib import ExitStack
from unittest.mock import patch

import pytest

from cluster.support import SHARDS
from shell.board import test_pages
from shell.board.support import Visitor, link_path, run
from shell.conftest import admin, no_dns, start_process, start_server, threads
from shell.rest import Operator, create_sample, list_operations
from shell.support import KEY, http, lease, wait_until
from shell.test_doorbell import LISTENER, open_stream
from shell.test_hooks import create_hook, receiver
from switchboard import waiting
from switchboard.cluster.shards import add_shard, open_cluster, remove_shard
from switchboard.listener import Subscription
from switchboard.register import OPERATIONS

METRICS_TOKEN = "m" * 32
SESSIONS = "select pid from pg_stat_activity where datname = current_database() and "


@pytest.fixture
def database_url(cluster):
    return cluster.url()


@pytest.fixture
def server_settings(cluster):
    return {
        "database_url": cluster.url(user=cluster.create_login("switchboard_server")),
        "encryption_keys": KEY,
        "port": 0,
        "hook_allowed_networks": "127.0.0.0/30",
        "metrics_token": METRICS_TOKEN,
    }


def vend_agents(admin, base_url):
    return admin.vend(base_url, "first"), admin.vend(base_url, "agent")


def test_a_delivery_reaches_the_hook_the_doorbell_the_metrics_and_the_agent(
    admin, start_process, receiver, open_stream
):
    _, base_url = start_process()
    _, agent = vend_agents(admin, base_url)
    admin.create_todo(slug="first")
    create_hook(admin, receiver.url)
    stream = open_stream(agent)

    [todo] = agent.create_webhook().deliver().json()["todos"]
    assert stream.next_id() == todo["id"]
    assert todo["id"].encode() in receiver.wait_for(1)[0].body
    scrape = http.build_request("GET", f"{base_url}/metrics", headers={"Authorization": f"Bearer {METRICS_TOKEN}"})
    wait_until(lambda: 'switchboard_queue_todos{queue="work",state="pending"} 2.0' in http.send(scrape).text)
    assert "claim_next" in agent.send("tools/list").text
    agent.call("complete", **lease(agent.call("claim_next")["todo"]))

    token = run(admin, "create_token", human="owner-of-agent")["token"]
    listed = http.get(f"{base_url}/api/v1/todos", headers={"Authorization": f"Bearer {token}"}).json()["todos"]
    assert [(item["id"], item["state"]) for item in listed] == [(todo["id"], "done")]


def test_all_pages_of_the_board_work(admin, start_server):
    base_url = start_server()
    _, agent = vend_agents(admin, base_url)
    visitor = Visitor.from_link(base_url + link_path(admin))
    test_pages.test_all_pages_are_linked_escaped_and_private(visitor, admin, agent, base_url)


def test_an_administrator_can_run_every_operation(cluster, admin, start_server):
    """With only the required arguments, so that the proxy has as little as possible to find the shard with."""
    admin.vend("", "first")
    ada = Operator(admin, start_server())
    remaining = dict(OPERATIONS)
    also_needed = {"change_todos": ["endpoint", "ids"], "get_statistics": ["endpoint"]}
    also_needed |= {name: ["human"] for name in ("vend_endpoint", "whoami", "create_token", "revoke_sessions")}

    def run_with(name, values):
        operation = remaining.pop(name)
        values = operation.example | values
        needed = [*operation.input_schema["required"], *also_needed.get(name, [])]
        return run(admin, name, **{key: values[key] for key in needed})

    for operation in list_operations(ada.send("GET", "/openapi.json").json()):
        sample = create_sample(ada, operation)
        if "lease_token" in remaining[operation["operationId"]].required:
            ada.run("release", id=sample["id"])  # the administrator must hold the claim
            run(admin, "claim", id=sample["id"])
        run_with(operation["operationId"], sample)
    sample |= {"login": cluster.create_login("switchboard_worker"), "name": "cy"}
    for name in "bind_login", "unbind_login", "create_human", "list_humans", "create_sign_in_link", "add_identity":
        run_with(name, sample)
    run_with("remove_identity", run_with("list_identities", {})["identities"][0])
    assert not remaining


def test_a_shard_that_is_added_later_ends_a_wait(cluster, admin, start_server, threads, monkeypatch):
    monkeypatch.setattr(waiting, "POLL_SECONDS", 60)  # polling would hide a notification that does not arrive
    with open_cluster(cluster.url()) as commands:
        remove_shard(commands, "s2")
        base_url = start_server()
        wait_until(lambda: cluster.query(SESSIONS + LISTENER, on="s1"))
        add_shard(commands, "s2", cluster.address("s2"))
    wait_until(lambda: cluster.query(SESSIONS + LISTENER, on="s2"))
    _, agent = vend_agents(admin, base_url)
    with patch.object(Subscription, "wait", autospec=True, side_effect=Subscription.wait) as wait:
        answer = threads.submit(agent.call, "claim_next", wait_seconds=50)
        wait_until(lambda: any(call.args[1] > 10 for call in wait.call_args_list))  # the first claim found nothing
    [(created,)] = cluster.query("select id::text from create_todo('agent', 'work', 'a')", on="s2")
    assert answer.result(20)["todo"]["id"] == created


@pytest.mark.parametrize(("shard", "stopped", "working"), [("s1", "first", "agent"), ("s2", "agent", "first")])
def test_a_shard_that_is_down_stops_only_its_people(cluster, admin, start_server, receiver, shard, stopped, working):
    base_url = start_server()
    agents = dict(zip(["first", "agent"], vend_agents(admin, base_url), strict=True))
    sender = agents[stopped].create_webhook()
    create_hook(admin, receiver.url, working)

    with cluster.down(shard):
        assert sender.deliver().status_code == 503
        assert agents[stopped].send("tools/list").status_code == 503
        assert http.get(f"{base_url}/readyz").status_code == 200
        assert admin.column("select subjects from switchboard.diagnose() where name = 'shards'") == [[shard]]
        # Only maintenance makes this todo ready. The agent's credential has no route yet.
        admin.column("select switchboard.create_todo(%s, 'work', 'a', p_available_at => now() + '0.5 s')", working)
        wait_until(lambda: admin.column("select switchboard.requeue_due_retries()") and receiver.calls)
        todo = agents[working].call("claim_next")["todo"]
        assert agents[working].call("complete", **lease(todo))["todo"]["state"] == "done"
    wait_until(lambda: sender.deliver().is_success)  # a connection may notice only now that it was ended

    with ExitStack() as outages:
        for name in SHARDS:
            outages.enter_context(cluster.down(name))
        assert http.get(f"{base_url}/readyz").status_code == 503
