"""PostgreSQL servers for the tests and the benchmark. Run this file to stop and remove those of this checkout."""

import fcntl
import hashlib
import os
import pwd
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache, cached_property
from pathlib import Path
from typing import Any
from urllib.parse import quote

ROOT = Path(__file__).resolve().parents[2]
# Not TMPDIR: the path of a socket must be short, and the user postgres must be able to reach it.
HOME = Path(f"/tmp/switchboard-test-{os.getuid()}-{hashlib.sha256(bytes(ROOT)).hexdigest()[:8]}")
OLDEST, NEWEST = 15, 18
AS_POSTGRES: dict[str, Any] = {}  # for subprocess; PostgreSQL and PgBouncer do not run as root
if os.getuid() == 0:
    user = pwd.getpwnam("postgres" if "postgres" in [entry.pw_name for entry in pwd.getpwall()] else "nobody")
    AS_POSTGRES = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


@cache
def installed_versions() -> dict[int, Path]:
    from switchboard.embedded import programs  # not at the top: `make clean` runs this file without .venv

    return programs.installed_versions()


def main_version() -> int:
    """The newest installed version, because only an installed one can have the extensions."""
    return max(installed_versions(), default=NEWEST)


def find_programs(version: int) -> Path:
    from switchboard.embedded.programs import download

    return installed_versions().get(version) or download(version)


def give_to_postgres(path: str | Path) -> None:
    if AS_POSTGRES:
        os.chown(path, AS_POSTGRES["user"], AS_POSTGRES["group"])


def make_home() -> None:
    HOME.mkdir(mode=0o700, exist_ok=True)
    if HOME.lstat().st_uid != os.getuid():
        raise RuntimeError(f"{HOME} belongs to another user. Remove it.")
    HOME.chmod(0o711)


@contextmanager
def lock(name: str) -> Iterator[None]:
    """Exclude the other runs in this checkout."""
    make_home()
    with (HOME / f"{name}.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


class Server:
    """Listens only on a socket in a private folder. Started by root, it runs as postgres or nobody."""

    password = ""

    def __init__(self, name: str, version: int | None = None) -> None:
        self.version = version or main_version()
        self.folder = HOME / name

    @cached_property
    def programs(self) -> Path:
        return find_programs(self.version)

    def url(self, database: str = "postgres", user: str = "postgres") -> str:
        return f"postgresql://{user}@/{database}?host={quote(str(self.folder))}&port=5432"

    def is_running(self) -> bool:
        return pg_ctl(self.folder, "status")

    def start(self, settings: dict[str, str]) -> None:
        """Start with new data, unless the server is running with these programs and settings."""
        common = {"listen_addresses": "", "unix_socket_directories": str(self.folder), "timezone": "UTC"}
        text = f"# {self.programs}\n" + "".join(f"{name} = '{value}'\n" for name, value in (common | settings).items())
        configuration = self.folder / "data/postgresql.conf"
        with lock(self.folder.name):
            if self.is_running() and configuration.read_text().endswith(text):
                return
            self.remove()
            self.folder.mkdir(mode=0o700)
            give_to_postgres(self.folder)
            self._run("initdb", "--username=postgres", "--auth=trust", "--locale=C.UTF-8", "--no-sync")
            with configuration.open("a") as file:
                file.write(text)
            self._run("pg_ctl", "start", "--log=server.log")

    def remove(self) -> None:
        pg_ctl(self.folder, "stop", "--mode=immediate")
        if self.folder.exists():
            shutil.rmtree(self.folder)

    def _run(self, program: str, *arguments: str) -> None:
        result = run(self.folder, self.programs / program, *arguments)
        if result.returncode != 0:
            raise RuntimeError(f"{program} failed in {self.folder}:\n{result.stderr}")


def run(folder: Path, *command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=folder, env={"PGDATA": "data"}, capture_output=True, text=True, **AS_POSTGRES)


def pg_ctl(folder: Path, *arguments: str) -> bool:
    """Uses the programs that started the server."""
    if not (folder / "data/postmaster.opts").exists():
        return False
    program = Path((folder / "data/postmaster.opts").read_text().split(' "')[0].strip()).with_name("pg_ctl")
    return program.exists() and run(folder, program, *arguments).returncode == 0


def remove_all() -> None:
    make_home()
    for data in list(HOME.glob("*/data")):
        pg_ctl(data.parent, "stop", "--mode=immediate")
    shutil.rmtree(HOME)


if __name__ == "__main__":
    remove_all()
