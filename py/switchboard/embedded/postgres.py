"""Starts and stops the PostgreSQL of `up`. It listens on loopback only, and every login needs a password."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from click import ClickException
from psycopg import pq

from switchboard.config import Settings
from switchboard.embedded import files
from switchboard.embedded.programs import find_programs
from switchboard.paths import DOCS

START_SECONDS = 300  # recovery after a crash can be slow
INITDB_OPTIONS = ["--username=postgres", "--auth=scram-sha-256", "--encoding=UTF8"]
# Both sort by code point, which no upgrade of the operating system changes, and know the case of all letters.
LOCALE_FROM_17 = ["--locale-provider=builtin", "--builtin-locale=C.UTF-8"]
LOCALE_BEFORE_17 = ["--lc-collate=C", "--lc-ctype=UTF-8" if sys.platform == "darwin" else "--lc-ctype=C.UTF-8"]
SERVER_OPTIONS = [
    "--listen_addresses=127.0.0.1",
    "--unix_socket_directories=",
    # Statements and error details may contain secrets and payloads.
    "--log_min_error_statement=panic",
    "--log_error_verbosity=terse",
]


class EmbeddedPostgres:
    def __init__(self, folder: Path, superuser_password: str, settings: Settings) -> None:
        self.folder = folder
        self._data = folder / "data"
        self._password = superuser_password
        self._version, self.programs = find_programs(self._choose_version(settings.postgres_version), settings)
        self.log_file = folder / "postgres.log"
        self.port = 20_000 + zlib.crc32(bytes(folder)) % 10_000  # the same at every start, unless it is in use

    def url(self, user: str, password: str, database: str = "switchboard") -> str:
        return f"postgresql://{user}:{password}@127.0.0.1:{self.port}/{database}?sslmode=disable"

    @contextmanager
    def run(self) -> Iterator[subprocess.Popen[bytes]]:
        with open(self.folder / "postgres.lock", "w", opener=files.open_private) as lock:
            self._stop_orphan(lock)
            if not self._data.exists():
                self._create_cluster(lock)
            self.port = find_free_port(self.port)
            process = self._spawn(lock, "postgres", "-D", self._data, f"--port={self.port}", *SERVER_OPTIONS)
            try:
                self._wait_until(lambda: self._is_ready(process))
                for copy in self.folder.glob("programs-*"):  # made for root by Switchboard 1.0
                    shutil.rmtree(copy)
                yield process
            finally:
                process.send_signal(signal.SIGINT)  # fast shutdown
                process.wait()

    def _stop_orphan(self, lock: IO[str]) -> None:
        """Stop a server that outlived a killed `switchboard up`.

        Every PostgreSQL process inherits the lock, so it is free exactly when all of them have ended.
        The pid file alone cannot show that: after a reboot, its number may belong to any process.
        """
        pid_file = self._data / "postmaster.pid"
        if not files.try_lock(lock):
            with suppress(FileNotFoundError, ProcessLookupError):
                os.kill(int(pid_file.read_text().split()[0]), signal.SIGINT)
            self._wait_until(lambda: files.try_lock(lock))
        pid_file.unlink(missing_ok=True)

    def _create_cluster(self, lock: IO[str]) -> None:
        password_file = self.folder / "password"
        with open(password_file, "w", opener=files.open_private) as file:
            file.write(self._password)
        files.change_owner(password_file)
        with files.create_atomically(self._data) as draft:
            files.change_owner(draft)
            options = INITDB_OPTIONS + (LOCALE_FROM_17 if self._version >= 17 else LOCALE_BEFORE_17)
            if self._spawn(lock, "initdb", "-D", draft, "--pwfile", password_file, *options).wait() != 0:
                raise self._start_error()
        password_file.unlink()

    def _choose_version(self, requested: int | None) -> int | None:
        """Existing data keeps its major version."""
        if not self._data.exists():
            return requested
        stored = int((self._data / "PG_VERSION").read_text())
        if requested not in (stored, None):
            raise ClickException(
                f"The data is from PostgreSQL {stored}, but SWITCHBOARD_POSTGRES_VERSION is {requested}. "
                f'Unset it, or convert the data: see "The PostgreSQL of `up`" in {DOCS}/upgrading.md.'
            )
        return stored

    def _spawn(self, lock: IO[str], program: str, *arguments: str | Path) -> subprocess.Popen[bytes]:
        with open(self.log_file, "a", opener=files.open_private) as log:
            return subprocess.Popen(
                [self.programs / program, *arguments],
                cwd=self.folder,
                env={"LC_ALL": "C", "TZ": "UTC"},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[lock.fileno()],
                start_new_session=True,  # on Ctrl-C, the HTTP server finishes its requests first
                **files.server_user(),
            )

    def _is_ready(self, process: subprocess.Popen[bytes]) -> bool:
        if process.poll() is not None:
            raise self._start_error()
        return pq.PGconn.ping(self.url("postgres", self._password, "postgres").encode()) == pq.Ping.OK

    def _wait_until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise self._start_error()
            time.sleep(0.05)

    def _start_error(self) -> ClickException:
        return ClickException(f"PostgreSQL did not start. See {self.log_file}.")


def find_free_port(preferred: int) -> int:
    try:
        probe = socket.create_server(("127.0.0.1", preferred))
    except OSError:
        probe = socket.create_server(("127.0.0.1", 0))
    with probe:
        return int(probe.getsockname()[1])
