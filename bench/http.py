"""Measures one server process over HTTP. The client uses plain sockets, so that it takes little CPU from the server."""

import asyncio
import hmac
import json
import re
import sys
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, closing, contextmanager
from dataclasses import dataclass
from statistics import median, quantiles
from subprocess import PIPE, Popen
from typing import Any
from uuid import uuid4

import psycopg
from psycopg.types.json import Jsonb

from bench.contenders import SWITCHBOARD
from bench.measure import SERVER, copy_database, execute, fill
from switchboard.crypto import Keyring, generate_key

CLIENTS = 8
AGENTS = 500
SAMPLES = 100  # of the delay, in each round
DELAY_GOAL = 2  # the median with many agents, to the median with one
KEY, SECRET = generate_key(), generate_key()
FILES = [{"path": f"src/file{number}.py", "url": "https://example.org/" + "x" * 140} for number in range(100)]
BODY = json.dumps({"action": "opened", "issue": {"number": 1, "title": "Benchmark"}, "files": FILES}).encode()  # 20 kB
SIGNATURE = f"sha256={hmac.digest(SECRET.encode(), BODY, 'sha256').hex()}"


@dataclass
class Endpoint:
    slug: str
    credential: str
    webhook_path: str


class Client:
    """One connection. It is opened by the first request."""

    def __init__(self, port: int, endpoint: Endpoint) -> None:
        self._port = port
        self._endpoint = endpoint
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    def close(self) -> None:
        if self._streams:
            self._streams[1].close()

    async def request(self, line: str, headers: dict[str, str], body: bytes = b"") -> Any:
        reader, writer = self._streams = self._streams or await asyncio.open_connection("127.0.0.1", self._port)
        headers = {"Host": "localhost", "Content-Type": "application/json", "Content-Length": str(len(body))} | headers
        writer.write("\r\n".join([f"{line} HTTP/1.1", *map(": ".join, headers.items()), "", ""]).encode() + body)
        head = await reader.readuntil(b"\r\n\r\n")
        response = await reader.readexactly(int(re.findall(rb"content-length: (\d+)", head)[0]))
        if not head.startswith(b"HTTP/1.1 2") or b'"isError":true' in response:
            raise RuntimeError(f"A request failed: {response[:200]!r}")
        return json.loads(response)

    async def call(self, tool: str, **arguments: object) -> Any:
        headers = {
            "Authorization": f"Bearer {self._endpoint.credential}",
            "Accept": "application/json, text/event-stream",
            "MCP-Protocol-Version": "2025-11-25",
        }
        message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
        response = await self.request(f"POST /mcp/{self._endpoint.slug}", headers, json.dumps(message).encode())
        return response["result"]["structuredContent"]

    # Each of these returns how many requests it made.

    async def check_health(self) -> int:
        await self.request("GET /healthz", {})
        return 1

    async def deliver(self) -> int:
        headers = {"X-GitHub-Event": "issues", "X-GitHub-Delivery": str(uuid4()), "X-Hub-Signature-256": SIGNATURE}
        await self.request(f"POST {self._endpoint.webhook_path}", headers, BODY)
        return 1

    async def claim_and_complete(self) -> int:
        todo = (await self.call("claim_next"))["todo"]
        await self.call("complete", id=todo["id"], lease_token=todo["lease_token"])
        return 2


RATES = {
    "`/healthz`": Client.check_health,
    "signed deliveries of 20 kB": Client.deliver,
    "MCP calls": Client.claim_and_complete,
}


def vend(connection: psycopg.Connection, slug: str) -> Endpoint:
    """An endpoint with a webhook, for a person of its own."""
    connection.execute("select switchboard.create_human(%s)", [slug])
    [(credential,)] = connection.execute(
        "select credential from switchboard.vend_endpoint(%s, %s, '{work}')", [slug] * 2
    )
    webhook = Jsonb({"endpoint": slug, "queue": "work", "source_type": "github"})
    query = "select switchboard.run('create_webhook', %s, %s) ->> 'path'"
    [(path,)] = connection.execute(query, [webhook, Keyring(KEY).encrypt(SECRET)])
    return Endpoint(slug, credential, path)


@contextmanager
def serve(database: str) -> Iterator[int]:
    """Run `switchboard serve`, and return its port."""
    settings = {"DATABASE_URL": SERVER.url(database), "ENCRYPTION_KEYS": KEY, "PORT": "0", "RATE_LIMIT": "100000"}
    environment = {f"SWITCHBOARD_{name}": value for name, value in settings.items()}
    with Popen([sys.executable, "-m", "switchboard", "serve"], env=environment, stderr=PIPE, text=True) as process:
        try:
            assert process.stderr is not None
            yield int(process.stderr.readline().rpartition(":")[2])
        finally:
            process.terminate()


async def measure_rate(port: int, endpoint: Endpoint, step: Callable[[Client], Awaitable[int]], seconds: int) -> float:
    async def repeat() -> int:
        requests = 0
        with closing(Client(port, endpoint)) as client:
            while time.monotonic() < started + seconds:
                requests += await step(client)
        return requests

    started = time.monotonic()
    return sum(await asyncio.gather(*(repeat() for _ in range(CLIENTS)))) / (time.monotonic() - started)


@asynccontextmanager
async def waiting_agents(port: int, endpoints: list[Endpoint]) -> AsyncIterator[asyncio.Queue[float]]:
    """One agent for each item. Each reports when it got a todo, and waits again."""
    arrivals: asyncio.Queue[float] = asyncio.Queue()

    async def work(endpoint: Endpoint) -> None:
        with closing(Client(port, endpoint)) as client:
            while True:
                if todo := (await client.call("claim_next", wait_seconds=50)).get("todo"):
                    arrived_at = time.monotonic()
                    await client.call("complete", id=todo["id"], lease_token=todo["lease_token"])
                    arrivals.put_nowait(arrived_at)

    async with asyncio.TaskGroup() as tasks:
        agents = []
        for endpoint in endpoints:
            agents.append(tasks.create_task(work(endpoint)))
            await asyncio.sleep(0.01)
        await asyncio.sleep(1)
        yield arrivals
        for agent in agents:
            agent.cancel()


async def measure_delays(port: int, endpoints: list[Endpoint]) -> list[float]:
    """Milliseconds from sending a delivery until an agent has its todo."""
    delays = []
    async with waiting_agents(port, endpoints) as arrivals:
        for number in range(SAMPLES):
            with closing(Client(port, endpoints[number % len(endpoints)])) as sender:
                started = time.monotonic()
                await sender.deliver()
                delays.append(1000 * (await arrivals.get() - started))
            await asyncio.sleep(0.02)  # until the agent waits again
    return delays


def measure_http(rounds: int, seconds: int, scale: int) -> list[list[list[str]]]:
    """Return a table of rates and a table of delays."""
    database = copy_database(SWITCHBOARD.name)
    fill(SWITCHBOARD, database, 1000 * seconds * rounds * scale)
    with psycopg.connect(SERVER.url(database), autocommit=True) as connection:
        busy, *idle = [vend(connection, f"agent{number}") for number in range(AGENTS + 1)]
        [(credential,)] = connection.execute("select switchboard.rotate_credential('bench')")
    busy = Endpoint("bench", credential, busy.webhook_path)
    groups = {
        "1": idle[:1],
        f"{AGENTS} on one endpoint": idle[:1] * AGENTS,
        f"{AGENTS} on an endpoint each": idle,
    }
    rates: dict[str, list[float]] = defaultdict(list)
    delays: dict[str, list[float]] = defaultdict(list)
    for number in range(rounds):
        print(f"http, round {number + 1} of {rounds}", file=sys.stderr)
        for name, endpoints in groups.items():
            with serve(database) as port:  # a new one, without the waits of the agents before
                delays[name] += asyncio.run(measure_delays(port, endpoints))
        with serve(database) as port:
            for name, step in RATES.items():
                rates[name].append(asyncio.run(measure_rate(port, busy, step, seconds)))
    execute(f"drop database {database} with (force)")

    rate_table = [["requests", "per second", "cost in calls of `/healthz`"]]
    for name, values in rates.items():
        costs = [health / value for health, value in zip(rates["`/healthz`"], values, strict=True)]
        rate_table.append([name, f"{median(values):,.0f}", f"{median(costs):.1f}"])
    ratios = {name: median(values) / median(delays["1"]) for name, values in delays.items()}
    delay_table = [["waiting agents", "median", "99th percentile", "median, to that with 1", "goal"]]
    for name, values in delays.items():
        goal = "" if name == "1" else f"at most {DELAY_GOAL}" + (", missed" if ratios[name] > DELAY_GOAL else "")
        percentile = quantiles(values, n=100)[-1]
        delay_table.append([name, f"{median(values):.1f} ms", f"{percentile:.1f} ms", f"{ratios[name]:.2f}", goal])
    return [rate_table, delay_table]
