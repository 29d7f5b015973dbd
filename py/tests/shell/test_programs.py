"""Finding and downloading PostgreSQL's programs. The channel is on loopback and has one small package."""

import hashlib
import io
import json
import os
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from shell.support import environment, wait_until
from switchboard.embedded.programs import installed_versions

pytestmark = pytest.mark.slow

DOWNLOAD = [sys.executable, "-c", "from switchboard.embedded.programs import download; print(download(99), end='')"]
PACKAGE = {"name": "postgresql", "version": "99.1", "build": "0", "build_number": 0, "subdir": "noarch"}
ARCHIVE = "postgresql-99.1-0.tar.bz2"


def build_archive():
    paths = {"paths_version": 1, "paths": [{"_path": "bin/initdb", "path_type": "hardlink"}]}
    files = {"info/index.json": json.dumps(PACKAGE), "info/paths.json": json.dumps(paths), "bin/initdb": "program"}
    with tarfile.open(fileobj=(buffer := io.BytesIO()), mode="w:bz2") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content.encode()))
    return buffer.getvalue()


class Channel(ThreadingHTTPServer):
    """Sends the first half of the package at once, and the rest when `resume` is set."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), ChannelHandler)
        self.url = f"http://127.0.0.1:{self.server_port}/channel"
        self.downloads, self.resume = 0, threading.Event()
        archive = build_archive()
        record = PACKAGE | {"size": len(archive), "sha256": hashlib.sha256(archive).hexdigest()}
        self.files = {ARCHIVE: archive, "repodata.json": json.dumps({"packages": {ARCHIVE: record}}).encode()}


class ChannelHandler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        self.body = self.server.files.get(self.path.removeprefix("/channel/noarch/"), b"")
        self.send_response(200 if self.body else 404)
        self.send_header("Content-Length", str(len(self.body)))
        self.end_headers()

    def do_GET(self):
        self.do_HEAD()
        half = len(self.body) // 2
        self.wfile.write(self.body[:half])
        if self.path.endswith(ARCHIVE):
            self.server.downloads += 1
            self.server.resume.wait()
        self.wfile.write(self.body[half:])


@pytest.fixture
def channel():
    with Channel() as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        yield server
        server.resume.set()
        server.shutdown()


def test_a_download_is_repeated_after_a_kill_and_then_shared(channel, tmp_path):
    def start(**options):
        return subprocess.Popen(DOWNLOAD, env=variables, stdout=subprocess.PIPE, text=True, umask=0o077, **options)

    cache = tmp_path / "a cache"
    variables = environment(cache_dir=cache, conda_channel=channel.url) | {"no_proxy": "127.0.0.1"}
    with start(start_new_session=True) as killed:
        wait_until(lambda: channel.downloads == 1, 60)
        os.killpg(killed.pid, signal.SIGKILL)
    (cache / "postgresql-99/left over").touch()

    with start() as first:
        wait_until(lambda: channel.downloads == 2, 60)
        with start(stderr=subprocess.PIPE) as second:
            message = second.stderr.readline()
            channel.resume.set()
            [folder] = {Path(first.stdout.read()), Path(second.stdout.read())}
    assert "Waiting for another process" in message
    assert (folder / "initdb").read_text() == "program"
    assert not (cache / "postgresql-99/left over").exists()
    assert all(path.stat().st_mode & 0o004 for path in (cache, folder.parent, folder, folder / "initdb"))

    channel.files.clear()
    assert subprocess.check_output(DOWNLOAD, env=variables, text=True) == str(folder)
    assert channel.downloads == 2


@pytest.mark.parametrize("fault", ["refused", "missing", pytest.param("silent", marks=pytest.mark.stress)])
def test_a_failed_download_is_explained_in_two_lines(channel, tmp_path, fault):
    channel.files.clear()
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        if fault == "silent":
            unused.listen()
        port = channel.server_port if fault == "missing" else unused.getsockname()[1]
        url = f"http://me:confidential@127.0.0.1:{port}/confidential"
        variables = environment(cache_dir=tmp_path, conda_channel=url, postgres_version=99) | {"no_proxy": "127.0.0.1"}
        demo = [sys.executable, Path(__file__).parents[3] / "examples/demo.py"]
        result = subprocess.run(demo, env=variables, capture_output=True, text=True, timeout=60)
    *_, problem, advice = lines = result.stderr.splitlines()
    assert (result.returncode, len(lines)) == (1, 2)
    assert problem.startswith("PostgreSQL 99 is not installed")
    assert "apt-get install postgresql-99" in advice
    assert "confidential" not in result.stderr


def test_the_path_comes_first_and_only_complete_supported_installations_count(monkeypatch):
    everything = ["postgres", "initdb", "psql"]
    installations = {"14.9": everything, "98.1": ["psql"], "97beta1": everything, "96.2": everything}
    with tempfile.TemporaryDirectory(dir="/tmp") as home:  # for root, a folder that other users can enter
        os.chmod(home, 0o755)
        for version, programs in installations.items():
            (folder := Path(home, version)).mkdir()
            folder.chmod(0o755)
            for program in programs:
                (folder / program).write_text(f"#!/bin/sh\necho '{program} (PostgreSQL) {version}'")
                (folder / program).chmod(0o755)
        monkeypatch.setenv("PATH", ":".join(f"{home}/{version}" for version in installations))
        assert list(installed_versions().items())[:2] == [(97, Path(home, "97beta1")), (96, Path(home, "96.2"))]
        if os.geteuid() == 0:
            os.chmod(home, 0o700)
            assert 97 not in installed_versions()
