"""Real HTTP servers on loopback. Their login is only a member of switchboard_server."""

import re
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from shell.support import KEY, Admin, environment, wait_until
from switchboard.app.server import HttpServer
from switchboard.cli.serve import open_port
from switchboard.config import Settings


@pytest.fixture
def admin(database_url):
    with psycopg.connect(database_url, autocommit=True) as connection:
        yield Admin(connection)


@pytest.fixture
def login(create_login):
    return create_login("switchboard_server")


@pytest.fixture
def server_settings(database_url, login):
    return {"database_url": make_conninfo(database_url, user=login), "encryption_keys": KEY, "port": 0}


@pytest.fixture
def no_dns(monkeypatch):
    """Keeps a server from calling the example URLs of notify hooks."""
    getaddrinfo = socket.getaddrinfo

    def look_up(host, *arguments, **options):
        if host not in ("localhost", b"localhost", None):
            getaddrinfo(host, None, flags=socket.AI_NUMERICHOST)  # raises for a name
        return getaddrinfo(host, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", look_up)


@pytest.fixture
def start_server(server_settings, no_dns):
    """Starts a server in a thread, and returns its URL."""

    def start(**changes):
        settings = Settings(**server_settings | changes)
        listener = cleanup.enter_context(open_port(settings))
        server = HttpServer(settings)
        thread = threading.Thread(target=server.run, args=[[listener]], daemon=True)
        thread.start()
        cleanup.callback(thread.join)
        cleanup.callback(setattr, server, "should_exit", True)
        wait_until(lambda: server.started)
        return f"http://127.0.0.1:{settings.port}"

    with ExitStack() as cleanup:
        yield start


@pytest.fixture
def start_process(server_settings, tmp_path):
    """Runs `switchboard serve`, and returns the process and its URL. The output goes to tmp_path/server.log."""

    def start(**changes):
        log = tmp_path / "server.log"
        command = [sys.executable, "-m", "switchboard", "serve"]
        with log.open("w") as file:
            process = subprocess.Popen(command, env=environment(**server_settings | changes), stdout=file, stderr=file)
        cleanup.enter_context(process)
        cleanup.callback(process.kill)
        return process, wait_until(lambda: re.search(r"Serving (\S+:\d+)\D", log.read_text()), seconds=90)[1]

    with ExitStack() as cleanup:
        yield start


@pytest.fixture
def base_url(start_server):
    return start_server()


@pytest.fixture
def agent(admin, base_url):
    return admin.vend(base_url)


@pytest.fixture
def threads():
    executor = ThreadPoolExecutor(50)
    yield executor
    executor.shutdown(wait=False)
