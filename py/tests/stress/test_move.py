"""The person of the load is moved between two shards, while all clients work through the proxy."""

import json
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from threading import Event

import psycopg
import pytest
from psycopg.types.json import Jsonb

from cluster.commands import CREATE_TRIGGER, HOLD_STEP, STEPS
from shell.support import Admin, environment, lease, wait_until
from stress.clients import ENDPOINT
from stress.journal import UNKNOWN, Call
from stress.load import QUEUES

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0), pytest.mark.needs("PL/Proxy")]

PERSON = f"owner-of-{ENDPOINT}"
BACKLOG = 100_000
BATCH = 1000


class Cluster:
    def __init__(self, system):
        self.system = system
        self.servers = {"proxy": system.add_postgres("proxy"), "s1": system.postgres, "s2": system.add_postgres("s2")}
        proxy, first, second = self.servers.values()
        first.ensure_running()
        for server in proxy, second:
            server.create()
            server.ensure_running()
        second.column("create extension pg_cron")
        self.run("init", "s1", f"host={first.folder} dbname=postgres")
        self.run("add", "s2", f"host={second.folder} dbname=postgres")
        for server in proxy, second:
            server.column("create role server login in role switchboard_server")
            server.column("create role client login in role switchboard_admin")
        system.url_for_clients = system.url_for_servers = proxy.url
        # The unused copy of a person may call a notify hook too, which the judge would report.
        system.load.clients.remove("receiver")
        del system.load.queues["hook"]

    def connect(self, on="proxy"):
        return psycopg.connect(self.servers[on].url, autocommit=True)

    def start(self, *arguments):
        command = [sys.executable, "-m", "switchboard", "cluster", *arguments, "--json"]
        variables = environment(database_url=self.servers["proxy"].url)
        return self.system.add_process(f"command-{time.monotonic_ns()}", command, env=variables)

    def run(self, *arguments):
        process = self.start(*arguments)
        assert process.popen.wait(600) == 0, process.log.read_text()
        output = process.log.read_text()
        return json.loads(output[output.index("{") :])


class Backlog:
    """Creates and completes todos in batches. For the judge, it records one call for each todo."""

    def __init__(self, connection):
        self.query, self.calls = Admin(connection).column, []

    def record(self, operation, arguments, started, answer, outcome="ok"):
        self.calls.append(Call("backlog", operation, arguments, started, time.monotonic(), outcome, answer))

    def create(self):
        change = {"endpoint": ENDPOINT, "queues": [*QUEUES, "backlog"]}
        self.query("select switchboard.run('update_endpoint', %s)", Jsonb(change))
        for _ in range(BACKLOG // BATCH):
            started, keys = time.monotonic(), [uuid.uuid4().hex for _ in range(BATCH)]
            todos = [{"queue": "backlog", "title": key, "payload": {"key": key}} for key in keys]
            answers = self.query("select to_jsonb(t) from switchboard.create_todos(%s, %s) t", ENDPOINT, Jsonb(todos))
            for todo, answer in zip(todos, answers, strict=True):
                self.record("create_todo", todo | {"idempotency_key": todo["title"]}, started, answer)

    def complete(self, limit):
        claim = """select jsonb_build_object('id', id, 'lease_token', lease_token, 'claimed_at', claimed_at)
                   from switchboard.claim_next(%s, 'backlog', '{backlog}', 3600, %s)"""
        complete = "select outcome from switchboard.complete_batch(%s, 'backlog', %s, %s)"
        started = time.monotonic()
        if not (todos := self.query(claim, ENDPOINT, limit)):
            return False
        for todo in todos:
            self.record("claim_next", {}, started, todo)
        started = time.monotonic()
        outcomes = self.query(complete, ENDPOINT, [t["id"] for t in todos], [t["lease_token"] for t in todos])
        for todo, outcome in zip(todos, outcomes, strict=True):
            self.record("complete", lease(todo), started, {"state": outcome}, "ok" if outcome == "done" else outcome)
        return True

    def work_until(self, ended):
        while not ended.wait(0.05):
            self.complete(10)


def time_calls(agent, ended):
    """Work as the agent of another person, and return the seconds of its slowest call. No call may fail."""
    durations = []

    def call(tool, **arguments):
        started = time.monotonic()
        todo = agent.call(tool, **arguments)["todo"]
        durations.append(time.monotonic() - started)
        return todo

    while not ended.wait(0.05):
        call("create_todo", queue="work", title="A todo")
        call("complete", **lease(call("claim_next")))
    return max(durations)


def move_under_load(system, cluster, backlog, other_agents):
    ended, new_calls, started = Event(), system.journals.follow(), time.monotonic()
    with ThreadPoolExecutor() as threads:
        worker = threads.submit(backlog.work_until, ended)
        slowest = threads.map(partial(time_calls, ended=ended), other_agents)
        try:
            pause = cluster.run("move", PERSON, "s2")["paused_seconds"]
        finally:
            ended.set()
        seconds, calls = time.monotonic() - started, new_calls()
    worker.result()
    system.wait_for_work()
    print(f"Moved {BACKLOG:,} todos in {seconds:.1f} s, with a pause of {pause:.1f} s")
    print(f"Calls during the move: {len(calls):,}, failed: {sum(c.outcome in UNKNOWN - {'killed'} for c in calls)}")
    print(f"The slowest call of the other people took {max(slowest):.1f} s")
    assert {call.client for call in calls if call.ok} >= set(system.load.clients) - {"operator"}


def test_move_of_a_large_backlog(system):
    cluster, other_agents = Cluster(system), []
    system.start()
    for shard in "s1", "s2":
        with cluster.connect(shard) as connection:
            other_agents.append(Admin(connection).vend(f"http://127.0.0.1:{system.balancer.port}", f"other-{shard}"))
    with cluster.connect() as proxy:
        backlog = Backlog(proxy)
        backlog.create()
        move_under_load(system, cluster, backlog, other_agents)
        while backlog.complete(BATCH):
            pass
    cluster.run("move", "owner-of-other-s2", "s1")  # The judge expects one person in its database.
    system.postgres = cluster.servers["s2"]
    system.journals.calls += backlog.calls
    assert len(system.check(full_coverage=False).todos) > BACKLOG


def test_kill_at_each_step_of_a_move(system):
    cluster = Cluster(system)
    for step, (on, trigger) in STEPS.items():
        cluster.servers[on].column(CREATE_TRIGGER.format(step=step, trigger=trigger))

    def kill(victim, step):
        with cluster.connect(STEPS[step][0]) as connection:
            connection.execute(HOLD_STEP, [step])
            command = cluster.start("move", PERSON, "s2")
            wait_until(lambda: Admin(connection).sessions("pg_backend_pid() = any (pg_blocking_pids(pid))"), 90)
            if victim == "command":
                command.kill()
            else:
                cluster.servers[victim].kill_all_processes()
                cluster.servers[victim].ensure_running()
        command.popen.wait(90)
        assert not command.count_in_log("Traceback")
        system.wait_for_work()
        cluster.run("move", PERSON, "s1")
        assert not cluster.servers["s2"].column("select id from switchboard.todos")

    victims = ["command", *cluster.servers]
    system.start()
    system.repeat({f"{v} at {step}": partial(kill, v, step) for step in STEPS for v in victims}, minutes=1, every=0)
    system.check(full_coverage=False)
