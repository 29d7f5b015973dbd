"""Two server processes share one address, and are killed with SIGKILL while clients work.

A kill at a random time rarely falls between a commit and its answer. So the proxy waits for a given kind of answer,
kills the server that sent it, and discards it.
"""

import json
import threading
import time
from concurrent.futures import Future
from urllib.parse import urljoin, urlsplit

import httpx2
import pytest

from shell.proxy import run_proxy
from shell.support import lease, wait_until

# Text by which the proxy recognizes an answer.
DELIVERY, CLAIM, COMPLETION = b'"verified":true', b'"empty":false', b'"state":"done"'

LEASE_SECONDS = 8
LATE_SECONDS = 3  # Less than a lease, and less than the interval at which a waiting claim polls.


class Cluster:
    def __init__(self, proxy, start_process, log):
        self.url = f"http://127.0.0.1:{proxy.port}"
        self.proxy, self.start_process, self.log = proxy, start_process, log
        self.processes = {}
        self.killed_at = []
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
        self.killed_at.append(time.time())
        answer = json.loads(data.rpartition(b"\r\n\r\n")[2])
        lost_answer.set_result(answer["result"]["structuredContent"] if "result" in answer else answer)
        return True


class Clients:
    """A webhook sender and MCP workers. They repeat a request if the connection fails, and accept no other error."""

    def __init__(self, agent):
        self.agent = agent
        self.sender = agent.create_webhook(dedupe_hours=1)  # A delivery may be repeated after its todo is done.
        self.sender.url = urljoin(agent.url, urlsplit(self.sender.url).path)
        self.sent_at = {}
        self.worked_on = []
        self.failures = []

    def repeat(self, request):
        def attempt():
            try:
                return request()
            except httpx2.TransportError as error:
                self.failures.append(error)

        return wait_until(attempt)

    def deliver(self):
        now = time.time()
        response = self.repeat(lambda: self.sender.deliver(delivery_id=f"d{len(self.sent_at)}"))
        [todo] = response.raise_for_status().json()["todos"]
        self.sent_at[todo["id"]] = now
        return todo["id"]

    def work(self, **arguments):
        """Claim and complete one todo, and return its id, or None if no todo is ready."""
        answer = self.repeat(lambda: self.agent.call("claim_next", **arguments))
        if answer["empty"]:
            return None
        todo = answer["todo"]
        self.worked_on.append(todo["id"])
        assert self.repeat(lambda: self.agent.call("complete", **lease(todo)))["todo"]["state"] == "done"
        return todo["id"]

    def keep_delivering(self, stop):
        while not stop.wait(0.1):
            self.deliver()

    def keep_working(self, stop):
        while not stop.is_set():
            self.work(wait_seconds=10, lease_ttl_seconds=LEASE_SECONDS)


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
    assert admin.states() == ["done"] * len(clients.sent_at)
    assert sorted(clients.worked_on) == sorted(attempts(admin, "done")) == sorted(clients.sent_at)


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
    assert clients.work() == second
    assert attempts(admin, "expired") == [second]
    assert_each_todo_was_done_once(admin, clients)


def kill_every_ten_seconds(cluster, kinds):
    """Return the ids of the todos whose claims were discarded."""
    start, lost_claims = time.monotonic(), []
    for number, kind in enumerate(kinds, 1):
        time.sleep(max(0, start + 10 * number - time.monotonic()))
        answer = cluster.kill_at_next(kind).result(10)
        if kind == CLAIM:
            lost_claims.append(answer["todo"]["id"])
        cluster.start_missing_servers()
    return lost_claims


def measure_delays(admin, clients):
    """Return the seconds from the end of each lease to the next claim, and from sending to done for other todos."""
    query = """
        select todo_id::text, date_part('epoch', ended_at),
               date_part('epoch', claimed_at - lag(claimed_at) over (partition by todo_id order by number)), outcome
        from switchboard.attempts"""
    after_lease, others = [], []
    for todo_id, ended_at, since_last_claim, outcome in admin.connection.execute(query):
        if since_last_claim is not None:
            after_lease.append(since_last_claim - LEASE_SECONDS)
        elif outcome == "done":
            others.append(ended_at - clients.sent_at[todo_id])
    return after_lease, others


@pytest.mark.stress
@pytest.mark.timeout(300)
def test_a_server_is_killed_every_ten_seconds(admin, cluster, clients, threads):
    kinds = [CLAIM, DELIVERY, COMPLETION] * 3
    stop_sender, stop_workers = threading.Event(), threading.Event()
    sender = threads.submit(clients.keep_delivering, stop_sender)
    workers = [threads.submit(clients.keep_working, stop_workers) for _ in range(4)]
    try:
        lost_claims = kill_every_ten_seconds(cluster, kinds)
        wait_until(lambda: "claimed" not in admin.states())  # The last kill may have lost a claim as well.
        stop_sender.set()
        sender.result()
        wait_until(lambda: set(admin.states()) == {"done"})
    finally:
        stop_sender.set()
        stop_workers.set()
        for client in [sender, *workers]:
            client.result()

    after_lease, others = measure_delays(admin, clients)
    interval = (cluster.killed_at[-1] - cluster.killed_at[0]) / (len(kinds) - 1)
    print(f"{len(kinds)} kills, one every {interval:.1f} s")
    print(f"{len(clients.sent_at)} todos, {len(clients.failures)} repeated requests")
    print(f"{len(after_lease)} lost claims came back at most {max(after_lease):.2f} s after their lease")
    print(f"Every other todo was done within {max(others):.2f} s")
    assert len(clients.sent_at) > 300
    assert_each_todo_was_done_once(admin, clients)
    assert set(lost_claims) <= set(attempts(admin, "expired"))
    # A kill can also lose the claims of other workers. No claim may be lost at any other time.
    query = "select date_part('epoch', claimed_at) from switchboard.attempts where outcome <> 'done'"
    for claimed_at in admin.column(query):
        assert any(abs(killed_at - claimed_at) < LATE_SECONDS for killed_at in cluster.killed_at)
    assert 0 <= min(after_lease) <= max(after_lease) < LATE_SECONDS
    assert max(others) < LATE_SECONDS
    assert interval < 11, "The servers restarted too slowly. Run this test on an idle machine."
