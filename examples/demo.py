"""GitHub reports an issue, and an agent completes the todo. Runs on a temporary database: `make demo`."""

import asyncio
import hmac
import importlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import httpx2
import psycopg

KEPT_SETTINGS = {"SWITCHBOARD_CACHE_DIR", "SWITCHBOARD_CONDA_CHANNEL", "SWITCHBOARD_POSTGRES_VERSION"}
EVENT = {
    "action": "opened",
    "issue": {"number": 42, "title": "The export drops the last row"},
    "repository": {"full_name": "acme/app"},
}


def main() -> None:
    print("Starting Switchboard with a temporary database.", flush=True)
    with temporary_server() as server:
        print("\nA signed delivery:  ", deliver(server["webhook_url"], server["signing_secret"]))
        print("The same one again: ", deliver(server["webhook_url"], server["signing_secret"]))
        print("A forged one:       ", deliver(server["webhook_url"], "a guessed secret"))

        print("\nAn agent connects over MCP.")
        asyncio.run(drain(server["mcp_url"], server["credential"]))

        query = "select title, state from switchboard.todos"
        with psycopg.connect(server["database_url"]) as connection:
            [(title, state)] = connection.execute(query)
        print(f"\n{query};\n  {title} | {state}\n\nTo connect your own agent, run: make up")


def deliver(url: str, secret: str) -> str:
    body = json.dumps(EVENT).encode()
    headers = {
        "Content-Type": "application/json",
        "X-GitHub-Event": "issues",
        "X-GitHub-Delivery": "demo-1",
        "X-Hub-Signature-256": "sha256=" + hmac.digest(secret.encode(), body, "sha256").hex(),
    }
    response = httpx2.post(url, content=body, headers=headers, trust_env=False)
    return f"{response.status_code}, {'todo created' if response.json().get('created') else 'no new todo'}"


async def drain(url: str, credential: str) -> None:
    from mcp import Client
    from mcp.client.streamable_http import streamable_http_client

    async with (
        httpx2.AsyncClient(headers={"Authorization": f"Bearer {credential}"}, trust_env=False) as http,
        Client(streamable_http_client(url, http_client=http)) as client,
    ):

        async def call(tool: str, **arguments: object) -> Any:
            result = await client.call_tool(tool, arguments)
            if result.is_error:
                raise RuntimeError(result.structured_content)
            return result.structured_content

        while todo := (await call("claim_next")).get("todo"):
            print(f"  claim_next: {todo['title']}")
            result = {"summary": f"Fixed issue {todo['payload']['issue']['number']}"}
            answer = await call("complete", id=todo["id"], lease_token=todo["lease_token"], result=result)
            print(f"  complete:   {answer['todo']['state']}")
        print("  claim_next: empty")


@contextmanager
def temporary_server() -> Iterator[dict[str, str]]:
    with tempfile.TemporaryDirectory() as folder:
        environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith("SWITCHBOARD_") or name in KEPT_SETTINGS
        }
        environment |= {"SWITCHBOARD_DATA_DIR": folder, "SWITCHBOARD_PORT": "0", "SWITCHBOARD_LOG_LEVEL": "error"}
        command = [sys.executable, "-m", "switchboard", "up", "--json"]
        process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
        try:
            importlib.import_module("mcp")  # takes seconds, so do it while the server starts
            assert process.stdout
            details = json.loads(process.stdout.readline() or "{}")
            if "mcp_url" not in details:
                process.wait()
                sys.exit(details.get("error", {}).get("message", "The server did not start."))
            yield details
        finally:
            process.terminate()
            process.wait()
            shutil.rmtree(Path(folder, "postgres").resolve(), ignore_errors=True)  # for root, this is a link


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
