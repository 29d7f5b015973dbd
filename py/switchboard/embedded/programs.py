"""Finds PostgreSQL's programs on this machine, or downloads conda-forge's build."""

import fcntl
import glob
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from click import ClickException

from switchboard.config import Settings
from switchboard.embedded.files import try_lock

OLDEST, NEWEST = 15, 18
USUAL_FOLDERS = [
    "/usr/lib/postgresql/*/bin",  # Debian, Ubuntu
    "/usr/pgsql-*/bin",  # Red Hat
    "/usr/lib/postgresql*/bin",  # SUSE
    "/usr/libexec/postgresql*",  # Alpine
    "/opt/homebrew/opt/postgresql*/bin",
    "/usr/local/opt/postgresql*/bin",
    "/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
    "/Applications/Postgres.app/Contents/Versions/*/bin",
    "/usr/local/pgsql/bin",  # built from source
]
NOBODY = 65534


def find_programs(major: int | None, settings: Settings) -> tuple[int, Path]:
    """The version and the folder of the programs to run. Without `major`, any supported version will do."""
    for version, folder in installed_versions().items():
        if major in (version, None):
            return version, folder
    try:
        return major or NEWEST, download(major or NEWEST, settings)
    except DownloadError as error:
        wanted, package = (major, f"postgresql-{major}") if major else (f"{OLDEST} or later", "postgresql")
        raise ClickException(
            f"PostgreSQL {wanted} is not installed, and the download failed: {error}.\n"
            f"Install it (on Debian or Ubuntu: apt-get install {package}), or check the network and try again."
        ) from None


def installed_versions() -> dict[int, Path]:
    """The folder with the programs of each installed major version, from 15 on. Those on the PATH come first."""
    found: dict[int, Path] = {}
    for folder in dict.fromkeys(candidate_folders()):
        if all(os.access(folder / program, os.X_OK) for program in ("postgres", "initdb", "psql")):
            version = re.search(r"\(PostgreSQL\) (\d+)", read_output(folder / "postgres", "--version"))
            if version and int(version[1]) >= OLDEST:
                found.setdefault(int(version[1]), folder)
    return found


def candidate_folders() -> Iterator[Path]:
    for entry in os.get_exec_path():
        yield Path(os.path.realpath(Path(entry, "initdb"))).parent
    for pattern in USUAL_FOLDERS:
        yield from map(Path, sorted(glob.glob(pattern), reverse=True))
    if (pg_config := shutil.which("pg_config")) and (folder := read_output(pg_config, "--bindir")):
        yield Path(folder)


def read_output(*command: str | Path) -> str:
    """Empty if the program fails. For root, it runs without privileges, as the server will."""
    user: dict[str, Any] = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {}
    try:
        return os.fsdecode(subprocess.check_output(command, cwd="/", stderr=subprocess.DEVNULL, **user)).strip()
    except (OSError, subprocess.CalledProcessError):
        return ""


class DownloadError(Exception):
    """Its message is the reason, in one line."""


def download(major: int, settings: Settings | None = None) -> Path:
    """Return the folder with the programs of conda-forge's build. The first call downloads them.

    The programs contain their own path, so they cannot be installed elsewhere and then moved. A marker file says
    that they are complete.
    """
    settings = settings or Settings()
    prefix = (settings.cache_dir or default_cache_dir()).absolute() / f"postgresql-{major}"
    marker = prefix / "complete"
    if marker.exists():
        return prefix / "bin"
    if not prefix.parent.exists():
        prefix.parent.mkdir(parents=True, exist_ok=True)
        prefix.parent.chmod(0o755)
    with open(f"{prefix}.lock", "w") as lock:
        if not try_lock(lock):
            print(f"Waiting for another process that is downloading PostgreSQL {major}.", file=sys.stderr)
            fcntl.flock(lock, fcntl.LOCK_EX)
        if not marker.exists():
            shutil.rmtree(prefix, ignore_errors=True)
            # Another process, so that the server does not keep the solver in memory. If this process is killed,
            # that one holds the lock until it ends.
            result = subprocess.run(
                [sys.executable, "-P", "-m", "switchboard.embedded.conda", str(major), prefix],
                input=settings.conda_channel,  # not an argument: it may contain a password
                stdout=subprocess.PIPE,
                text=True,
                pass_fds=[lock.fileno()],
                umask=0o022,
            )
            if result.returncode != 0:
                raise DownloadError(result.stdout.strip() or "it was interrupted")
            marker.touch()
    return prefix / "bin"


def default_cache_dir() -> Path:
    if os.geteuid() == 0:  # the server's user cannot enter root's home
        return Path("/var/cache/switchboard")
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "switchboard"
