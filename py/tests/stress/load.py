"""The load generator. `python -m stress.load NAME` runs one client in the folder of a run, until it is killed."""

import json
import os
import random
import sys
import threading
import time
import uuid
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from standardwebhooks import Webhook

from shell.support import lease
from stress.clients import ENDPOINT, McpClient, SqlClient, WebhookClient
from stress.journal import Writer

PRODUCERS = ["sql-producer", "webhook-producer"]
WORKERS = ["sql-worker-1", "sql-worker-2", "mcp-worker-1", "mcp-worker-2"]
# Shares in percent. "in-flight" and "window" have those budgets. Only the receiver of the hook works on "hook".
QUEUES = {"plain": 65, "in-flight": 15, "window": 14, "hook": 6}
BEHAVIORS = {"complete": 82, "heartbeat": 3, "fail": 4, "release": 5, "hang": 6}
MAX_IN_FLIGHT = 2
TODOS_PER_SECOND = 8  # for each producer
FINISH = Path("finish")  # Once this file exists, producers stop and workers only complete.


@dataclass
class Load:
    clients: list = field(default_factory=lambda: [*PRODUCERS, *WORKERS, "receiver", "operator"])
    queues: dict = field(default_factory=QUEUES.copy)
    behaviors: dict = field(default_factory=BEHAVIORS.copy)
    lease_seconds: int = 2
    wait_seconds: int = 1
    window_start: float = field(default_factory=lambda: time.time() // 60 * 60 - 60)
    # System fills in the rest.
    database_url: str = ""
    mcp_url: str = ""
    credential: str = ""
    webhooks: dict = field(default_factory=dict)  # queue: (URL, secret)
    hook_secret: str = ""
    receiver_port: int = 0

    def window_budget(self, limit):
        start = datetime.fromtimestamp(self.window_start, UTC).strftime("%H:%M")
        return {"max_claims_per_window": limit, "window": {"period": "hour", "start": start, "tz": "UTC"}}


def choose(shares):
    return random.choices(list(shares), list(shares.values()))[0]


def produce(client):
    while not FINISH.exists():
        key, queue = uuid.uuid4().hex, choose(client.load.queues)
        for _ in range(choose({1: 95, 2: 5})):
            client.call("create_todo", queue=queue, title=key, payload={"key": key}, idempotency_key=key)
        time.sleep(random.expovariate(TODOS_PER_SECOND))


def work(client):
    all_queues = [queue for queue in client.load.queues if queue != "hook"]
    while True:
        queues = random.choice([all_queues, all_queues, ["plain"]])  # Claims from one queue take a faster path.
        if todo := client.call("claim_next", queues=queues, lease_ttl_seconds=client.load.lease_seconds):
            handle(client, todo, "complete" if FINISH.exists() else choose(client.load.behaviors))
        else:
            time.sleep(random.uniform(0.1, 0.6))


def working_seconds(todo):
    if todo["attempt"] > 1:
        return 0.7  # so that the previous worker often returns during this attempt
    if todo["queue"] == "in-flight" and not FINISH.exists():
        return 0.3  # so that workers often compete for the last place
    return random.uniform(0, 0.05)


def handle(client, todo, behavior):
    seconds = client.load.lease_seconds
    result = {"by": todo["lease_token"]}
    time.sleep(working_seconds(todo))
    match behavior:
        case "fail":
            client.call("fail", **lease(todo), result=result, retry=todo["attempt"] == 1 and random.random() < 0.8)
            return
        case "release":
            client.call("release", **lease(todo))
            return
        case "heartbeat":
            for _ in range(3):
                time.sleep(0.4 * seconds)
                client.call("heartbeat", **lease(todo), lease_ttl_seconds=seconds)
        case "hang":
            time.sleep(seconds + random.random())
            if operation := choose({None: 70, "heartbeat": 10, "release": 10, "fail": 10}):
                client.call(operation, **lease(todo))
    client.call("complete", **lease(todo), result=result)


def raise_window_budget(client):
    """Whenever the budget is used up, allow half of the pending todos. So workers reach the limit again and again."""
    query = f"""
        select max_claims_per_window + 1
               + (select count(*) / 2 from switchboard.todos where queue = 'window' and status = 'pending')
        from switchboard.admission_status('{ENDPOINT}', 'window') where remaining = 0"""
    while True:
        outcome, limit = client.query(query)
        if outcome == "ok" and limit:
            client.call("set_admission_policy", queue="window", policy=client.load.window_budget(limit))
        time.sleep(0.5 if FINISH.exists() else 2)


class HookHandler(BaseHTTPRequestHandler):
    def do_POST(self):
        client, length = self.server.client, int(self.headers["content-length"])
        body = self.rfile.read(length)
        if len(body) < length:
            return
        call_id, timestamp = self.headers["webhook-id"], int(self.headers["webhook-timestamp"])
        expected = Webhook(client.load.hook_secret).sign(call_id, datetime.fromtimestamp(timestamp, UTC), body.decode())
        received = {"id": call_id, "todo_id": json.loads(body)["todo_id"], "clock_offset": timestamp - time.time()}
        outcome = "ok" if self.headers["webhook-signature"] == expected else "wrong signature"
        client.journal.end(client.journal.begin("hook_call", received), outcome)
        self.server.called.set()
        self.send_response_only(204)
        self.end_headers()


def receive(client):
    """Work through the queue at the start and after each call of the hook. Without calls, its todos stay pending."""
    server = ThreadingHTTPServer(("127.0.0.1", client.load.receiver_port), HookHandler)
    server.client, server.called = client, threading.Event()
    threading.Thread(target=server.serve_forever).start()
    while True:
        while todo := client.call("claim_next", queues=["hook"], lease_ttl_seconds=client.load.lease_seconds):
            handle(client, todo, "complete")
        server.called.wait()
        server.called.clear()


ROLES = {  # what it does, how it connects, and its number of threads
    "sql-producer": (produce, SqlClient, 1),
    "webhook-producer": (produce, WebhookClient, 1),
    "sql-worker": (work, SqlClient, 5),
    "mcp-worker": (work, McpClient, 2),
    "receiver": (receive, SqlClient, 1),
    "operator": (raise_window_budget, SqlClient, 1),
}


def exit_on_error(error):
    threading.__excepthook__(error)
    os._exit(1)


def main(name):
    threading.excepthook = exit_on_error
    load, journal = Load(**json.loads(Path("load.json").read_text())), Writer(Path(), name)
    role, client_class, threads = ROLES[name.rstrip("-12")]
    running = [threading.Thread(target=role, args=[client_class(load, journal)]) for _ in range(threads)]
    for thread in running:
        thread.start()
    for thread in running:
        thread.join()


if __name__ == "__main__":
    main(sys.argv[1])
