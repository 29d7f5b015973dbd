"""An interactive Claude Code ends its turn while claim_next waits as a task. A webhook starts its next turn."""

import json
import os
import pty
import re
import socket
import subprocess
import threading
import time
from contextlib import contextmanager, suppress

import httpx2
import pytest

from shell.agents.model import ToolCall, scripted_model, text_of
from shell.agents.settings import claude_code
from shell.examples import Example, clean_environment, install_packages
from shell.support import wait_until

# The first test downloads the agents.
pytestmark = [pytest.mark.stress, pytest.mark.timeout(600), pytest.mark.needs("Node.js")]


def wait_and_complete(conversation):
    results = "".join(conversation.results)
    if "background" not in results:
        return ToolCall(conversation.tools["claim_next"], {"wait_seconds": 86400})
    text = "".join(text_of(message["content"]) for message in conversation.request["messages"])
    todo = re.search(r'"id":"(?P<id>[\w-]+)","lease_token":"(?P<lease_token>\w+)"', text)
    if todo and '"done"' not in results:
        return ToolCall(conversation.tools["complete"], todo.groupdict())
    return "Idle."


@contextmanager
def interactive_claude_code(home, base_url, credential, model_url):
    """Yields the file that receives the output of its terminal."""
    (home / "node_modules").symlink_to(install_packages("agents"))
    project = Example.read("Claude Code", base_url).write(home)
    settings = {"hasCompletedOnboarding": True, "projects": {str(project): {"hasTrustDialogAccepted": True}}}
    (home / ".claude.json").write_text(json.dumps(settings))
    variables = clean_environment(home) | claude_code(home, model_url) | {"SWITCHBOARD_CREDENTIAL": credential}
    command = ["claude", "Wait for todos.", "--allowedTools", "mcp__switchboard", "--permission-mode", "default"]
    command += ["--strict-mcp-config", "--mcp-config", ".mcp.json"]
    screen = home / "screen.log"
    screen.touch()
    reader, terminal = pty.openpty()
    threading.Thread(target=copy_output, args=[reader, screen], daemon=True).start()
    with subprocess.Popen(command, cwd=project, env=variables, stdin=terminal, stdout=terminal) as process:
        os.close(terminal)
        try:
            yield screen
        finally:
            process.kill()


def copy_output(reader, path):
    with open(reader, "rb", buffering=0) as source, path.open("wb", buffering=0) as target, suppress(OSError):
        while output := source.read(4096):
            target.write(output)


@pytest.mark.parametrize("restart", [False, True])
def test_a_webhook_wakes_an_idle_claude_code(admin, start_process, tmp_path, restart):
    server, url = start_process()
    agent = admin.vend(url)
    sender = agent.create_webhook()
    with (
        scripted_model(wait_and_complete) as model,
        interactive_claude_code(tmp_path, url, agent.credential, model.url) as screen,
    ):
        wait_until(lambda: b"Idle." in screen.read_bytes())
        if restart:
            server.kill()
            server.wait()
            drop_one_request(httpx2.URL(url).port)
            start_process(port=httpx2.URL(url).port)
        assert len(model.conversations) == 2  # One called claim_next, and one ended the turn.
        started = time.monotonic()
        sender.deliver().raise_for_status()
        wait_until(lambda: admin.states() == ["done"], 10)
        print(f"The todo was done {time.monotonic() - started:.1f} seconds after the delivery.")


def drop_one_request(port):
    """Makes sure that a poll fails while the server is down."""
    with socket.create_server(("127.0.0.1", port)) as listener:
        listener.settimeout(30)
        listener.accept()[0].close()
