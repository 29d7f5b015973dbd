"""Two server processes share one address, and are killed with SIGKILL while clients work.

A kill at a random time rarely falls between a commit and its answer. So the proxy waits for a given kind of answer,
kills the server that sent it, and discards it. stress/test_delays.py does the same under load.
"""

import json
import threading
from concurrent.futures import Future
from contextlib import suppress
from urllib.parse import urljoin, urlsplit

import httpx2
import pytest

from shell.proxy import run_proxy
from shell.support import lease, wait_until

# Text by which the proxy recognizes an answer.
DELIVERY, CLAIM, COMPLETION = b'"verified":true', b'"empty":false', b'"state":"done"'


class Cluster:
    def __init__(self, proxy, start_process, log):
        self.url = f"http://127.0.0.1:{proxy.port}"
        self.proxy, self.start_process, self.log = proxy, start_process, log
        self.processes = {}
        self.planned_kill = None
        self.lock = threading.Lock()
        proxy.intercept = self.intercept
        self.start_missing_servers()

    def start_missing_servers(self):
        for index in {0, 1} - set(self.processes):
            self.log.unlink(missing_ok=True)  # The other server keeps writing to the old file.
            self.processes[index], url = self.start_process()
            self.proxy.addresses[index] = ("127.0.0.1", urlsplit(url).port)

    def kill_at_next(self, kind):
        """Return a future for the answer that is lost."""
        lost_answer = Future()
        self.planned_kill = kind, lost_answer
        return lost_answer

    def intercept(self, index, data):
        with self.lock:
            if not self.planned_kill or self.planned_kill[0] not in data:
                return False
            _, lost_answer = self.planned_kill
            self.planned_kill = None
        process = self.processes.pop(index)
        process.kill()
        process.wait()
        answer = json.loads(data.rpartition(b"\r\n\r\n")[2])
        lost_answer.set_result(answer["result"]["structuredContent"] if "result" in answer else answer)
        return True


class Clients:
    """A webhook sender and MCP workers. They repeat a request if the connection fails, and accept no other error."""

    def __init__(self, agent):
        self.agent = agent
        self.sender = agent.create_webhook(dedupe_hours=1)  # A delivery may be repeated after its todo is done.
        self.sender.url = urljoin(agent.url, urlsplit(self.sender.url).path)
        self.sent = []
        self.worked_on = []

    def repeat(self, request):
        def attempt():
            with suppress(httpx2.TransportError):
                return request()

        return wait_until(attempt)

    def deliver(self):
        response = self.repeat(lambda: self.sender.deliver(delivery_id=f"d{len(self.sent)}"))
        [todo] = response.raise_for_status().json()["todos"]
        self.sent.append(todo["id"])
        return todo["id"]

    def work(self):
        """Claim and complete one todo, and return its id, or None if no todo is ready."""
        answer = self.repeat(lambda: self.agent.call("claim_next"))
        if answer["empty"]:
            return None
        todo = answer["todo"]
        self.worked_on.append(todo["id"])
        assert self.repeat(lambda: self.agent.call("complete", **lease(todo)))["todo"]["state"] == "done"
        return todo["id"]


@pytest.fixture
def cluster(start_process, tmp_path):
    with run_proxy([None, None]) as proxy:
        yield Cluster(proxy, start_process, tmp_path / "server.log")


@pytest.fixture
def clients(admin, cluster):
    return Clients(admin.vend(cluster.url))


def set_clock(admin, expression):
    admin.connection.execute(
        f"create or replace function switchboard_private.now() returns timestamptz return {expression}"
    )


def attempts(admin, outcome):
    return admin.column("select todo_id::text from switchboard.attempts where outcome = %s", outcome)


def assert_each_todo_was_done_once(admin, clients):
    assert admin.states() == ["done"] * len(clients.sent)
    assert sorted(clients.worked_on) == sorted(attempts(admin, "done")) == sorted(clients.sent)


@pytest.mark.slow
def test_only_a_lost_claim_waits_for_its_lease(admin, cluster, clients):
    lost = cluster.kill_at_next(DELIVERY)
    first, second, third = clients.deliver(), clients.deliver(), clients.deliver()
    assert lost.result(0)["todos"][0]["id"] == first

    cluster.start_missing_servers()
    lost = cluster.kill_at_next(COMPLETION)
    assert clients.work() == lost.result(0)["todo"]["id"] == first

    cluster.start_missing_servers()
    lost = cluster.kill_at_next(CLAIM)
    assert clients.work() == third
    todo = lost.result(0)["todo"]
    assert todo["id"] == second

    set_clock(admin, f"timestamptz '{todo['lease_expires_at']}' - interval '1 second'")
    assert clients.work() is None
    set_clock(admin, f"timestamptz '{todo['lease_expires_at']}' + interval '1 second'")
    assert wait_until(clients.work) == second  # A claim skips the todo while a server's maintenance has locked it.
    assert attempts(admin, "expired") == [second]
    assert_each_todo_was_done_once(admin, clients)
