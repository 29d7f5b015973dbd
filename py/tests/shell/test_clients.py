"""The examples of docs/clients.md for editors, SDKs and SQL workers."""

import asyncio
import json
import re
import subprocess

import httpx2
import pytest
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

from shell.examples import Example, install_packages
from shell.proxy import run_proxy
from shell.support import TOOLS, lease

VERSION_1_IMPORTS = """
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
"""
DEBIAN_DRIVERS = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CLASSPATH": "/usr/share/java/postgresql.jar"}
NODE = pytest.mark.needs("Node.js")


@pytest.fixture
def home(request, tmp_path):
    if NODE.mark in request.node.iter_markers():
        (tmp_path / "node_modules").symlink_to(install_packages("typescript"))
    return tmp_path


@pytest.fixture(
    params=["Python SDK", pytest.param("TypeScript SDK", marks=NODE), pytest.param("TypeScript SDK 1", marks=NODE)]
)
def sdk_example(request, base_url):
    example = Example.read(request.param.removesuffix(" 1"), base_url)
    if request.param == "TypeScript SDK 1":
        example.text = VERSION_1_IMPORTS + example.text.partition("\n")[2]
    return example


@pytest.mark.slow
def test_sdk_completes_signed_deliveries(admin, agent, sdk_example, home):
    sender = agent.create_webhook()
    sender.deliver(b'{"job": "job-1"}', "d1")
    sender.deliver(b'{"job": "job-2"}', "d2")
    status, output = sdk_example.run(home, SWITCHBOARD_CREDENTIAL=agent.credential)
    assert (status, re.findall(r"job-\d", output)) == (0, ["job-1", "job-2"])
    assert admin.states() == ["done", "done"]


@pytest.mark.slow
def test_sdk_reports_a_failed_call(admin, base_url, sdk_example, home):
    agent = admin.vend(base_url, tools=["get_todo"])
    status, output = sdk_example.run(home, SWITCHBOARD_CREDENTIAL=agent.credential)
    assert status == 1
    assert agent.call("claim_next")["error"]["message"] in output


@pytest.mark.slow
@NODE
def test_typescript_sdk_receives_the_doorbell(admin, agent):
    script = install_packages("typescript").parent / "doorbell.mjs"
    subprocess.run(["node", script, agent.url, agent.credential], check=True, timeout=60)
    assert admin.states() == ["claimed"]


@pytest.mark.parametrize(
    ("editor", "key", "mode", "channels", "revision"),
    [
        ("Cursor", "mcpServers", "legacy", False, "2025-11-25"),
        ("VS Code", "servers", "auto", False, "2026-07-28"),
        ("VS Code", "servers", "auto", True, "2025-11-25"),
    ],
)
def test_python_sdk_negotiates_a_revision_with_editor_settings(admin, base_url, editor, key, mode, channels, revision):
    credential = admin.vend(base_url, channels=channels).credential
    admin.create_todo(payload={"number": 7, "body": None})
    text = Example.read(editor, base_url).text.replace("${env:SWITCHBOARD_CREDENTIAL}", credential)
    server = json.loads(text)[key]["switchboard"]

    async def complete_todo():
        async with (
            httpx2.AsyncClient(headers=server["headers"], trust_env=False) as http,
            Client(streamable_http_client(server["url"], http_client=http), mode=mode) as client,
        ):
            assert client.protocol_version == revision
            assert {tool.name for tool in (await client.list_tools()).tools} == set(TOOLS)
            todo = (await client.call_tool("claim_next")).structured_content["todo"]
            assert todo["payload"] == {"number": 7, "body": None}
            await client.call_tool("complete", lease(todo))

    asyncio.run(complete_todo())
    assert admin.states() == ["done"]


@pytest.fixture
def worker_variables(admin, postgres, create_login, language):
    admin.vend("")
    database, login = admin.connection.info.dbname, create_login("switchboard_worker")
    admin.column("select switchboard.bind_login('agent', %s)", login)
    if language == "Java":
        with run_proxy([f"{postgres.folder}/.s.PGSQL.5432"]) as proxy:  # JDBC cannot use a Unix socket.
            yield {"JDBC_URL": f"jdbc:postgresql://127.0.0.1:{proxy.port}/{database}?user={login}"}
    else:
        yield {"DATABASE_URL": postgres.url(database, login)}


@pytest.mark.slow
@pytest.mark.parametrize(
    "language",
    [
        "Python",
        pytest.param("Node.js", marks=NODE),
        pytest.param("Go", marks=[pytest.mark.stress, pytest.mark.needs("Go")]),
        pytest.param("Java", marks=[pytest.mark.stress, pytest.mark.needs("Java")]),
    ],
)
def test_sql_worker_completes_todos(admin, home, language, worker_variables):
    jobs = [f"job-{number}" for number in range(12)]  # JDBC changes to the binary format after five calls.
    for job in jobs:
        admin.create_todo(payload={"job": job})
    status, output = Example.read(language).run(home, **worker_variables, **DEBIAN_DRIVERS)
    assert (status, re.findall(r"job-\d+", output)) == (0, jobs)
    assert admin.states() == ["done"] * len(jobs)
