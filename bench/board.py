"""Measures the board with many todos and a hundred open tabs. Exits with status 1 if a target is missed."""

import argparse
import asyncio
import base64
import os
import re
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager, suppress
from pathlib import Path
from statistics import median
from typing import Any

import httpx2
import psycopg
from psycopg.types.json import Jsonb

from servers import Server, lock
from switchboard.board.pages import PAGES
from switchboard.migrations import migrate

FOLDER = Path(__file__).parent
DATABASE = Server("board")
PEOPLE = 10
TABS = ["/"] * 6 + ["/todos"] * 2 + ["/todos?status=dead_letter", "/queues/agent-{}/issues"]  # of each person
PATHS = [page.path for page in PAGES if "{" not in page.path] + [
    "/?period=day",
    "/?period=week",
    "/queues/agent-0/issues",
    "/endpoints/agent-0",
    *(f"/todos?status={status}" for status in ("pending", "claimed", "dead_letter", "done")),
    *(f"/todos?search={word}" for word in ("review", "timeout", "nothing")),
]


def column(query: str, *parameters: object) -> list[Any]:
    with psycopg.connect(DATABASE.url()) as connection:
        return [row[0] for row in connection.execute(query, parameters)]


def run(operation: str, **arguments: object) -> Any:
    return column("select switchboard.run(%s, %s)", operation, Jsonb(arguments))[0]


def prepare_database(todos: int) -> None:
    DATABASE.start({"shared_buffers": "2GB", "max_wal_size": "8GB", "checkpoint_timeout": "1h"})
    migrate(DATABASE.url())
    if not run("list_humans")["humans"]:
        print(f"Loading {todos:,} todos", file=sys.stderr)
        with psycopg.connect(DATABASE.url(), autocommit=True, options=f"-c bench.todos={todos}") as connection:
            for statement in (FOLDER / "board.sql").read_text(), "vacuum (freeze, analyze)", "checkpoint":
                connection.execute(statement)
    for person in range(PEOPLE):
        run("revoke_sessions", human=f"person-{person}")


@contextmanager
def running_server() -> Iterator[tuple[int, str]]:
    """Yields the process id and the URL."""
    settings = {
        "SWITCHBOARD_DATABASE_URL": DATABASE.url(),
        "SWITCHBOARD_ENCRYPTION_KEYS": base64.b64encode(os.urandom(32)).decode(),
        "SWITCHBOARD_PORT": "0",
    }
    log, command = DATABASE.folder / "switchboard.log", [sys.executable, "-m", "switchboard", "serve"]
    with log.open("w") as file, subprocess.Popen(command, env=settings, stdout=file, stderr=file) as process:
        try:
            while not (found := re.search(r"Serving (\S+)\n", log.read_text())):
                if process.poll() is not None:
                    sys.exit(log.read_text())
                time.sleep(0.1)
            yield process.pid, found[1]
        finally:
            process.terminate()


def cpu_seconds(server_pid: int) -> dict[int, float]:
    """Of the server and of its connections in PostgreSQL."""
    seconds = {}
    for pid in server_pid, *column("select pid from pg_stat_activity where application_name = 'switchboard'"):
        with suppress(FileNotFoundError):
            seconds[pid] = int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9
    return seconds


def sign_in(url: str, person: int) -> httpx2.AsyncClient:
    token = run("create_sign_in_link", human=f"person-{person}")["path"].partition("=")[2]
    response = httpx2.post(f"{url}/sign-in", data={"secret": token}, headers={"Origin": url}, trust_env=False)
    return httpx2.AsyncClient(base_url=url, cookies=response.cookies, trust_env=False, timeout=60)


async def follow(response: httpx2.Response) -> None:
    async for _ in response.raise_for_status().aiter_raw():
        pass
    raise RuntimeError(f"The stream {response.url.path} ended early.")


@asynccontextmanager
async def open_tabs(tabs: dict[httpx2.AsyncClient, str]) -> AsyncIterator[None]:
    """Like live.js, each tab only listens to its stream."""
    async with AsyncExitStack() as stack, asyncio.TaskGroup() as group:
        tasks = []
        for client, path in tabs.items():
            response = await stack.enter_async_context(client.stream("GET", f"/live{path}"))
            tasks.append(group.create_task(follow(response)))
        await asyncio.sleep(3)
        yield
        for task in tasks:
            task.cancel()


async def start_workers(*options: str) -> asyncio.subprocess.Process:
    common = "--no-vacuum", "--protocol=prepared", "--client=4", f"--file={FOLDER / 'scripts/board.sql'}"
    return await asyncio.create_subprocess_exec(
        DATABASE.programs / "pgbench", *common, *options, DATABASE.url(), stdout=subprocess.PIPE
    )


async def measure_claims(server_pid: int, seconds: int) -> tuple[float, float]:
    """Claims per second at full speed, and the cores that the server used meanwhile."""
    before = cpu_seconds(server_pid)
    workers = await start_workers(f"--time={seconds}")
    output, _ = await workers.communicate()
    if workers.returncode:
        raise RuntimeError("pgbench failed.")
    used = sum(total - before.get(pid, 0) for pid, total in cpu_seconds(server_pid).items())
    return float(re.findall(rb"tps = ([\d.]+)", output)[0]), used / seconds


async def measure_pages(client: httpx2.AsyncClient) -> float:
    """Prints the median of each page, and returns the highest, in milliseconds."""
    todo_id = run("list_todos", endpoint="agent-0")["todos"][0]["id"]
    medians = []
    for path in *PATHS, f"/todos/{todo_id}":
        responses = [(await client.get(path)).raise_for_status() for _ in range(7)]
        medians.append(1000 * median(response.elapsed.total_seconds() for response in responses))
        print(f"{path:<44} {medians[-1]:5.0f} ms {len(responses[0].content) / 1000:4.0f} kB")
    return max(medians)


async def measure_delays(client: httpx2.AsyncClient) -> list[float]:
    """The seconds until the overview shows a change that is made just after an update, which is the worst case."""
    delays = []
    async with client.stream("GET", "/live/") as response:
        lines = response.aiter_lines()
        for _ in range(5):
            started = time.monotonic()
            run("pause_queue", endpoint="agent-0", queue="tickets", reason=str(started))
            while str(started) not in await anext(lines):
                pass
            delays.append(time.monotonic() - started)
    run("resume_queue", endpoint="agent-0", queue="tickets")
    return delays


async def measure(server_pid: int, url: str, rounds: int, seconds: int) -> bool:
    tabs = {sign_in(url, person): path.format(person) for person in range(PEOPLE) for path in TABS}
    workers = await start_workers("--rate=100", "--time=600")
    try:
        async with open_tabs(tabs), sign_in(url, 0) as client:
            slowest, delays = await measure_pages(client), await measure_delays(client)
    finally:
        workers.terminate()

    shares, cores = [], []
    for number in range(rounds):
        rate, used = {}, {}
        for is_open in (True, False) if number % 2 else (False, True):
            async with open_tabs(tabs if is_open else {}):
                rate[is_open], used[is_open] = await measure_claims(server_pid, seconds)
        shares.append(rate[True] / rate[False])
        cores.append(used[True] - used[False])
        print(f"Round {number + 1}: {rate[False]:,.0f} claims per second without boards, {rate[True]:,.0f} with them")

    print(f"\nAt 100 claims per second, the slowest page takes {slowest:.0f} ms (target: 100 ms),")
    print(f"and a live update {median(delays):.1f} s (longest: {max(delays):.1f} s).")
    print(f"At full speed, claims keep {median(shares):.0%} of their rate (target: 90%),")
    print(f"and the boards use {median(cores):.2f} cores in Python and PostgreSQL.")
    return slowest <= 100 and median(shares) >= 0.9


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.board", description=__doc__)
    parser.add_argument("--todos", type=int, default=5_000_000, help="size of a new database (default: 5000000)")
    parser.add_argument("--rounds", type=int, default=5, help="rounds with and without boards (default: 5)")
    parser.add_argument("--seconds", type=int, default=32, help="length of a run (default: 32, one maintenance cycle)")
    parser.add_argument("--keep", action="store_true", help="keep the database, so that the next run uses it again")
    options = parser.parse_args()
    with lock("benchmark"):
        try:
            prepare_database(options.todos)
            with running_server() as (pid, url):
                sys.exit(0 if asyncio.run(measure(pid, url, options.rounds, options.seconds)) else 1)
        finally:
            if not options.keep:
                DATABASE.remove()


if __name__ == "__main__":
    main()
