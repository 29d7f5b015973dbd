"""`switchboard up` with its own PostgreSQL, and the demo."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import uuid
from contextlib import ExitStack, suppress
from itertools import takewhile
from pathlib import Path

import httpx2
import psycopg
import pytest

from servers import ROOT
from shell.board.support import Visitor
from shell.support import Admin, Agent, Sender, environment, lease, wait_until
from shell.upgrades.support import documented_commands

pytestmark = pytest.mark.slow

SWITCHBOARD = [sys.executable, "-m", "switchboard"]


@pytest.fixture
def data_dir(tmp_path):
    """A path with spaces that is too long for a socket, below a folder that only its owner can enter."""
    tmp_path.chmod(0o700)
    path = tmp_path / ("a long name " * 10) / "data"
    yield path
    shutil.rmtree((path / "postgres").resolve())


@pytest.fixture
def up(data_dir):
    def start(*options, **settings):
        variables = environment(data_dir=data_dir, port=0, hook_allowed_networks="127.0.0.1", **settings)
        process = subprocess.Popen([*SWITCHBOARD, "up", *options], env=variables, stdout=subprocess.PIPE, text=True)
        cleanup.enter_context(process)
        cleanup.callback(process.terminate)
        return process

    with ExitStack() as cleanup:
        yield start


def fail_to_run(command, **settings):
    result = subprocess.run([*SWITCHBOARD, command], env=environment(**settings), capture_output=True, text=True)
    assert result.returncode != 0
    assert "Traceback" not in result.stderr
    return result.stderr


def paste(output, first_word, typed=""):
    [command] = [block for block in output.split("\n\n") if block.strip().startswith(first_word)]
    return subprocess.check_output(command, shell=True, input=typed, text=True, env=os.environ | {"no_proxy": "*"})


@pytest.mark.needs("curl")
def test_what_is_printed_works_at_every_start(up, data_dir):
    credentials = set()
    for count, stop_signal in enumerate([signal.SIGINT, signal.SIGHUP], 1):
        process = up()
        output = "".join(takewhile(lambda line: "Ctrl-C" not in line, process.stdout))
        server = json.loads(re.search(r'{"mcpServers.*', output)[0])["mcpServers"]["switchboard"]
        agent = Agent(server["url"], server["headers"]["Authorization"].removeprefix("Bearer "))
        credentials.add(agent.credential)
        assert f"export SWITCHBOARD_DATA_DIR='{data_dir}'" in output
        assert json.loads(paste(output, "curl"))["verified"]
        agent.call("complete", **lease(agent.call("claim_next")["todo"]))
        assert paste(output, "PGPASSWORD", re.search("select .*;", output)[0]).count("done") == count
        assert "Say hello" in Visitor.from_link(re.search(r"\S+/sign-in\S+", output)[0]).get("/todos").text
        process.send_signal(stop_signal)
        assert process.wait(30) == 0
        assert not (data_dir / "postgres/data/postmaster.pid").exists()
    assert len(credentials) == 1


def test_the_readme_leads_to_a_sql_worker_and_a_called_hook(up, data_dir, tmp_path):
    welcome = "".join(takewhile(lambda line: "Ctrl-C" not in line, up().stdout))
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = str(unused.getsockname()[1])
    pages = (ROOT / "README.md").read_text().replace("9000", port) + (ROOT / "docs/agents.md").read_text()
    steps = [re.search("export DATABASE_URL.*", welcome)[0], *re.findall(r"```sh\n(.*?)```", pages, re.DOTALL)]
    command = ["bash", "-ec", "\n".join(["trap 'kill %%' EXIT", *steps, "read"])]
    variables, log = environment(data_dir=data_dir) | {"PORT": port}, tmp_path / "output"
    with (
        log.open("w") as file,
        subprocess.Popen(command, cwd=ROOT, env=variables, stdin=subprocess.PIPE, stdout=file) as shell,
    ):
        wait_until(lambda: re.search('"summary": ?"Try a hook"', log.read_text()), 60)
        shell.communicate(b"\n")
    assert shell.returncode == 0
    assert "Working on Review pull request 42" in log.read_text()


def test_other_users_and_a_second_start_are_kept_out(up, data_dir):
    details = json.loads(up("--json").stdout.readline())
    assert "already running" in fail_to_run("up", data_dir=data_dir, port=0)
    assert Agent(details["mcp_url"], details["credential"]).call("claim_next")["empty"]
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        psycopg.connect(details["database_url"], password="guess")
    assert [path.name for path in Path(details["folder"]).iterdir() if path.stat().st_mode & 0o077] == []
    log = (data_dir / "postgres/postgres.log").read_text()
    secrets = json.loads((data_dir / "postgres/secrets.json").read_text())
    assert [name for name, secret in secrets.items() if secret in log] == []


def test_commands_use_the_database_key_and_address_of_the_running_server(up, data_dir):
    process = up("--json")
    process.stdout.readline()
    command = [*SWITCHBOARD, "webhook", "create", "agent", "github", "github", "--json"]
    webhook = json.loads(subprocess.check_output(command, env=environment(data_dir=data_dir)))
    assert Sender(webhook["url"], webhook["signing_secret"]).deliver().status_code == 202
    process.terminate()
    process.wait(30)
    assert "Run `switchboard up`" in fail_to_run("maintenance", data_dir=data_dir)


def test_killing_the_server_or_postgres_loses_nothing_acknowledged(up, data_dir, threads):
    delivered, completed = [], []

    def work(details):
        sender = Sender(details["webhook_url"], details["signing_secret"])
        agent = Agent(details["mcp_url"], details["credential"])
        with suppress(httpx2.HTTPError):
            while True:
                response = sender.deliver(delivery_id=str(uuid.uuid4())).raise_for_status()
                delivered.append(response.json()["todos"][0]["id"])
                if (todo := agent.call("claim_next").get("todo")) and "todo" in agent.call("complete", **lease(todo)):
                    completed.append(todo["id"])

    for victim, exit_status in ("server", -signal.SIGKILL), ("postgres", 1):
        process, goal = up("--json"), len(completed) + 20
        workers = threads.map(work, [json.loads(process.stdout.readline())] * 4)
        wait_until(lambda goal=goal: len(completed) >= goal)
        postgres_pid = int((data_dir / "postgres/data/postmaster.pid").read_text().split()[0])
        os.kill(process.pid if victim == "server" else postgres_pid, signal.SIGKILL)
        assert process.wait(30) == exit_status
        list(workers)

    with psycopg.connect(json.loads(up("--json").stdout.readline())["database_url"]) as connection:
        admin = Admin(connection)
        assert set(delivered) <= set(admin.column("select id::text from switchboard.todos"))
        assert set(completed) <= set(admin.column("select id::text from switchboard.todos where state = 'done'"))


@pytest.mark.stress
@pytest.mark.timeout(600)
def test_data_is_converted_to_another_major_version_as_documented(up, data_dir, tmp_path):
    def run_and_stop(script, process, details):
        variables = {"DATABASE_URL": details["database_url"], "PATH": f"{details['programs']}:{os.defpath}"}
        subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=variables, check=True)
        process.terminate()
        process.wait(30)

    (tmp_path / ".switchboard").symlink_to(data_dir)
    back_up, move_aside, restore = documented_commands("The PostgreSQL of `up`")
    process = up("--json", postgres_version=15)
    before = json.loads(process.stdout.readline())
    Sender(before["webhook_url"], before["signing_secret"]).deliver().raise_for_status()
    run_and_stop(back_up, process, before)

    message = fail_to_run("up", data_dir=data_dir, port=0, postgres_version=18)
    assert re.search(r"from PostgreSQL 15.*upgrading\.md", message)
    subprocess.run(["sh", "-ec", move_aside], cwd=tmp_path, check=True)
    process = up("--json", postgres_version=18)
    run_and_stop(restore, process, json.loads(process.stdout.readline()))

    after = json.loads(up("--json").stdout.readline())
    assert (after["credential"], after["signing_secret"]) == (before["credential"], before["signing_secret"])
    assert "todo" in Agent(after["mcp_url"], before["credential"]).call("claim_next")
    assert (data_dir / "postgres/data/PG_VERSION").read_text() == "18\n"


def test_a_port_in_use_is_reported(data_dir):
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert "SWITCHBOARD_PORT" in fail_to_run("up", data_dir=data_dir, port=other.getsockname()[1])


def test_wrong_settings_are_named_without_their_values():
    message = fail_to_run("serve", database_url="confidential", encryption_keys="confidential", port="x")
    assert re.findall(r"SWITCHBOARD_(\w+)", message) == ["DATABASE_URL", "ENCRYPTION_KEYS", "PORT"]
    assert "confidential" not in message


def test_the_demo_completes_a_todo_and_removes_its_folder(tmp_path):
    command = [sys.executable, Path(__file__).parents[3] / "examples/demo.py"]
    output = subprocess.check_output(command, cwd=tmp_path, env=os.environ | {"TMPDIR": str(tmp_path)}, text=True)
    assert re.search(r"202, todo created.*202, no new todo.*401.*drops the last row.*\| done", output, re.DOTALL)
    assert list(tmp_path.iterdir()) == []
