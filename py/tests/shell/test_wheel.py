"""The wheel: what it contains, and that it works without the checkout."""

import asyncio
import json
import re
import shutil
import subprocess
import sys
from itertools import takewhile
from pathlib import Path
from zipfile import ZipFile

import httpx2
import pytest
from mcp import Client
from mcp.client.streamable_http import streamable_http_client

from servers import ROOT
from shell.support import environment, lease
from shell.test_up import paste


@pytest.mark.slow
def test_the_wheel_contains_the_whole_package_and_can_migrate(empty_database_url, tmp_path):
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", tmp_path], cwd=ROOT, check=True)
    with ZipFile(next(tmp_path.glob("*.whl"))) as wheel:
        wheel.extractall(tmp_path)
    files = [path.relative_to(ROOT / "py") for path in ROOT.glob("py/switchboard/**/[!.]*.*")]
    assert [file for file in files if "__pycache__" not in file.parts and not (tmp_path / file).exists()] == []

    command = [sys.executable, "-m", "switchboard", "migrate"]  # -m prefers the package in the current folder
    subprocess.run(command, cwd=tmp_path, env=environment(database_url=empty_database_url), check=True)


@pytest.fixture
def welcome(tmp_path):
    """What `switchboard up` prints in an empty folder, after installing the wheel with its newest dependencies."""
    subprocess.run(["make", "dist"], cwd=ROOT, check=True)
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "venv"], check=True)
    subprocess.run(["venv/bin/pip", "install", "-qq", *ROOT.glob("dist/*.whl")], cwd=tmp_path, check=True)
    command, variables = ["venv/bin/switchboard", "up"], {"SWITCHBOARD_PORT": "0"}
    with subprocess.Popen(command, cwd=tmp_path, env=variables, stdout=subprocess.PIPE, text=True) as process:
        yield "".join(takewhile(lambda line: "Ctrl-C" not in line, process.stdout))
        process.terminate()
    shutil.rmtree((tmp_path / ".switchboard/postgres").resolve())


async def drain(server):
    async with (
        httpx2.AsyncClient(headers=server["headers"], trust_env=False, timeout=30) as http,
        Client(streamable_http_client(server["url"], http_client=http)) as client,
    ):
        while todo := (await client.call_tool("claim_next", {})).structured_content.get("todo"):
            await client.call_tool("complete", lease(todo))


@pytest.mark.stress
@pytest.mark.timeout(900)
@pytest.mark.needs("curl")
def test_an_agent_drains_a_todo_with_only_the_wheel_and_what_it_prints(welcome):
    paste(welcome, "curl")
    asyncio.run(drain(json.loads(re.search(r'{"mcpServers.*', welcome)[0])["mcpServers"]["switchboard"]))
    assert re.search(r"Say hello.*\| done", paste(welcome, "PGPASSWORD", re.search("select .*;", welcome)[0]))
    assert Path(re.search(r"The manual is in (.*)\.", welcome)[1], "operations.md").exists()
    assert str(ROOT) not in welcome
