"""Everything in one run: PostgreSQL, two servers behind one address, and the clients of the load."""

import json
import random
import socket
import sys
import tempfile
import time
from collections import Counter
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from urllib.parse import urljoin, urlsplit

import httpx2
import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.types.json import Jsonb

from servers import HOME, ROOT, make_home
from shell.proxy import run_proxy
from shell.support import KEY, TOOLS, Admin, environment, http, wait_until
from stress.clients import ENDPOINT
from stress.journal import Reader
from stress.judge import Judge
from stress.load import FINISH, MAX_IN_FLIGHT, PRODUCERS, QUEUES, Load
from stress.processes import Postgres, Process
from switchboard.migrations import migrate

SERVERS = ["server-1", "server-2"]
RECOVERY_SECONDS = 90


def free_port():
    """It is below the ports that the system assigns, so that it stays free while its process is restarted."""
    while True:
        with suppress(OSError), socket.create_server(("127.0.0.1", random.randrange(10_000, 20_000))) as probe:
            return probe.getsockname()[1]


class System:
    """A scenario changes what it needs, and then calls start, repeat and check."""

    def __init__(self, folder, cleanup, minutes):
        self.folder, self.cleanup, self.minutes = folder, cleanup, minutes
        self.postgres = self.add_postgres("postgres")
        self.postgres.create()
        self.load = Load(receiver_port=free_port())
        self.balancer = self.add_proxy(*[("127.0.0.1", free_port()) for _ in SERVERS])
        self.hook_proxy = self.add_proxy(("127.0.0.1", self.load.receiver_port))
        self.url_for_servers = self.url_for_clients = self.postgres.url
        self.server_environment = {}
        self.steady_clock = True
        self.journals = Reader(folder)
        self.processes = {}

    def add_postgres(self, name):
        make_home()
        folder = self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="stress-", dir=HOME))
        postgres = Postgres(Path(folder), self.folder / f"{name}.log")
        self.cleanup.callback(postgres.stop)
        return postgres

    def add_proxy(self, *addresses):
        return self.cleanup.enter_context(run_proxy(list(addresses)))

    def add_process(self, name, command, **options):
        process = Process(command, self.folder / f"{name}.log", **{"cwd": self.folder} | options)
        self.cleanup.callback(process.stop)
        process.start()
        return process

    def start(self):
        self.postgres.ensure_running()
        self.postgres.column("create extension pg_cron")
        migrate(self.postgres.url)
        self.postgres.column("create role server login in role switchboard_server")
        self.postgres.column("create role client login in role switchboard_admin")
        self.start_servers()
        self.create_endpoint()
        self.load.database_url = make_conninfo(self.url_for_clients, user="client")
        (self.folder / "load.json").write_text(json.dumps(asdict(self.load)))
        variables = environment() | {"PYTHONPATH": str(ROOT / "py/tests")}
        for name in self.load.clients:
            self.processes[name] = self.add_process(name, [sys.executable, "-m", "stress.load", name], env=variables)
        self.wait_for_work()

    def start_servers(self):
        url = make_conninfo(self.url_for_servers, user="server")
        command = [sys.executable, "-m", "switchboard", "serve"]
        for name, (host, port) in zip(SERVERS, self.balancer.addresses, strict=True):
            variables = environment(database_url=url, encryption_keys=KEY, port=port, hook_allowed_networks=host)
            self.processes[name] = self.add_process(name, command, env=variables | self.server_environment)
        wait_until(self.servers_are_ready, RECOVERY_SECONDS)

    def servers_are_ready(self):
        with suppress(httpx2.TransportError):
            return all(http.get(f"http://{host}:{port}/readyz").is_success for host, port in self.balancer.addresses)

    def create_endpoint(self):
        with psycopg.connect(self.postgres.url, autocommit=True) as connection:
            admin, tools = Admin(connection), [*TOOLS, "fail", "release", "create_notify_hook"]
            agent = admin.vend(f"http://127.0.0.1:{self.balancer.port}", ENDPOINT, tools, queues=list(QUEUES))
            budgets = {"in-flight": {"max_in_flight": MAX_IN_FLIGHT}, "window": self.load.window_budget(1)}
            for queue, budget in budgets.items():
                admin.column("select switchboard.set_admission_policy(%s, %s, %s)", ENDPOINT, queue, Jsonb(budget))
        self.load.mcp_url, self.load.credential = agent.url, agent.credential
        for queue in QUEUES:
            webhook = agent.call("create_webhook", queue=queue, source_type="github", dedupe_hours=72)
            self.load.webhooks[queue] = urljoin(agent.url, urlsplit(webhook["url"]).path), webhook["signing_secret"]
        hook = agent.call("create_notify_hook", url=f"http://127.0.0.1:{self.hook_proxy.port}", queues=["hook"])
        self.load.hook_secret = hook["signing_secret"]

    def wait_for_work(self):
        """Wait until both servers answer, and each client has created or completed another todo."""
        new_calls, deadline = self.journals.follow(), time.monotonic() + RECOVERY_SECONDS
        idle = set(self.load.clients) - {"operator"}
        while idle or not self.servers_are_ready():
            assert time.monotonic() < deadline, f"{idle or 'A server'} did not recover. See {self.folder}."
            time.sleep(0.2)
            idle -= {call.client for call in new_calls() if call.ok and call.operation in ("create_todo", "complete")}

    def repeat(self, faults, minutes, every=5):
        """Cause the faults in turn, each at least once. A fault is a function that checks that it had an effect."""
        started, counts, recoveries = time.monotonic(), Counter(), []
        deadline = started + 60 * (minutes if self.minutes is None else self.minutes)
        while time.monotonic() < deadline or len(counts) < len(faults):
            name = list(faults)[counts.total() % len(faults)]
            next_fault = time.monotonic() + every
            with (self.folder / "faults.log").open("a") as log:
                print(time.strftime("%X"), time.monotonic(), name, file=log)
            faults[name]()
            counts[name] += 1
            ended = time.monotonic()
            self.wait_for_work()
            recoveries.append(time.monotonic() - ended)
            time.sleep(max(0, next_fault - time.monotonic()))
        show(f"{counts.total()} faults in {(time.monotonic() - started) / 60:.1f} minutes", counts)
        print(f"After each fault, all clients worked again within {max(recoveries):.1f} s")

    def drain(self):
        (self.folder / FINISH).touch()
        for name in set(PRODUCERS) & set(self.processes):
            assert self.processes.pop(name).popen.wait(RECOVERY_SECONDS) == 0
        deadline = time.monotonic() + RECOVERY_SECONDS  # The judge counts what is left then as lost.
        skip_backoff = "select switchboard.retry(endpoint, id) from switchboard.todos where next_retry_at > now()"
        live = "select 1 from switchboard.todos where finished_at is null"
        while self.postgres.column(live) and time.monotonic() < deadline:
            with suppress(psycopg.DatabaseError):  # A backoff has just ended by itself.
                self.postgres.column(skip_backoff)
            time.sleep(1)
        for process in reversed(self.processes.values()):  # the clients first
            process.kill()
        uncounted = "select switchboard.aggregate_statistics() from switchboard_private.activity limit 1"
        wait_until(lambda: not self.postgres.column(uncounted))

    def finish(self):
        """Let the workers finish, print the figures, and return the judge."""
        self.drain()
        with psycopg.connect(self.postgres.url) as connection:
            judge = Judge(self.journals.read(), connection, self.load, self.steady_clock)
        outcomes = Counter(call.outcome for call in judge.calls)
        show("Calls", {**outcomes, "claims whose answer was lost": len(judge.unanswered_claims())})
        show("Checked", judge.coverage())
        show("Violations", {kind: len(found) for kind, found in judge.violations().items()})
        return judge

    def check(self, full_coverage=True):
        judge = self.finish()
        examples = [f"{kind}: {text}" for kind, found in judge.violations().items() for text in found[:5]]
        assert not examples, "\n".join([*examples, f"The journals and logs are in {self.folder}."])
        assert all(judge.coverage().values()) or not full_coverage, "A check had nothing to check. Run for longer."
        assert not [log for log in self.folder.glob("*.log") if "deadlock detected" in log.read_text()]
        secrets = [KEY, self.load.credential, self.load.hook_secret, *(s for _, s in self.load.webhooks.values())]
        for server in map(self.processes.get, SERVERS):
            assert not [text for text in ["Traceback", *secrets] if server.count_in_log(text)], f"See {server.log}."
        return judge


def show(title, figures):
    print(f"{title}: " + ", ".join(f"{name} {count:,}" for name, count in figures.items()))
