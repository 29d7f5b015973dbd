"""The official MCP clients drain a signed delivery."""

import asyncio
import json
import subprocess
from pathlib import Path

import httpx2
import pytest
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

from shell.support import TOOLS, lease

TYPESCRIPT = Path(__file__).parent / "typescript"


@pytest.mark.parametrize(
    ("mode", "channels", "revision"),
    [("legacy", False, "2025-11-25"), ("auto", False, "2026-07-28"), ("auto", True, "2025-11-25")],
)
def test_python_client(admin, base_url, mode, channels, revision):
    agent = admin.vend(base_url, channels=channels)
    agent.revision = revision
    agent.create_webhook().deliver(b'{"number": 7, "body": null}')

    async def drain():
        async with (
            httpx2.AsyncClient(headers={"Authorization": f"Bearer {agent.credential}"}, trust_env=False) as http,
            Client(streamable_http_client(agent.url, http_client=http), mode=mode) as client,
        ):
            assert client.protocol_version == revision
            assert {tool.name for tool in (await client.list_tools()).tools} == set(TOOLS)
            todo = (await client.call_tool("claim_next")).structured_content["todo"]
            assert todo["payload"] == {"number": 7, "body": None}
            assert not (await client.call_tool("heartbeat", lease(todo))).is_error
            await client.call_tool("complete", lease(todo))
            assert (await client.call_tool("claim_next")).structured_content["empty"]

    asyncio.run(drain())
    assert admin.states() == ["done"]


@pytest.mark.slow
def test_typescript_clients(admin, agent):
    subprocess.run(["npm", "ci", "--prefer-offline", "--ignore-scripts", "--no-audit"], cwd=TYPESCRIPT, check=True)
    for major, revision in ("1", "2025-11-25"), ("2", "2026-07-28"):
        agent.create_webhook().deliver()
        seen = json.loads(
            subprocess.check_output(["node", TYPESCRIPT / "drain.mjs", major, agent.url, agent.credential])
        )
        assert (seen["revision"], set(seen["tools"]), seen["error"]) == (revision, set(TOOLS), "not_found")
        assert admin.states() == ["done"] * int(major)

    subprocess.run(["node", TYPESCRIPT / "doorbell.mjs", agent.url, agent.credential], check=True, timeout=60)
    assert admin.states() == ["claimed", "done", "done"]
