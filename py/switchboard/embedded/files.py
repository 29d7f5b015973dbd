"""Where the embedded server's data is, and which user runs it.

PostgreSQL refuses to run as root, and another user may be unable to enter the project's folder. So for root,
the data is kept in /var/lib/switchboard, and the data folder holds a link to it.
"""

import fcntl
import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any

from click import ClickException

SYSTEM_FOLDER = Path("/var/lib/switchboard")
SYSTEM_USER = "switchboard-db"


@contextmanager
def lock_folder(data_dir: Path) -> Iterator[Path]:
    """Create the server's folder if necessary, and keep other `switchboard up` processes out of it."""
    data_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
    folder = data_dir / "postgres"
    if not os.path.lexists(folder):
        with suppress(FileExistsError):  # created by a second process at the same time
            create_folder(folder)
    if folder.stat().st_uid != os.geteuid():
        raise ClickException(f"{data_dir} was created by another user. Run as that user, or set SWITCHBOARD_DATA_DIR.")
    with open(folder / "up.lock", "w", opener=open_private) as lock:
        if not try_lock(lock):
            raise ClickException(f"Switchboard is already running with the data in {data_dir}.")
        yield folder.resolve()


def create_folder(folder: Path) -> None:
    if os.geteuid() != 0:
        folder.mkdir(mode=0o700)
        return
    SYSTEM_FOLDER.mkdir(exist_ok=True)
    target = Path(tempfile.mkdtemp(prefix="", dir=SYSTEM_FOLDER))
    for path in SYSTEM_FOLDER, target:
        path.chmod(0o711)
    folder.symlink_to(target)


@contextmanager
def create_atomically(folder: Path) -> Iterator[Path]:
    """Fill a folder under another name, so that an interrupted start leaves nothing half finished."""
    draft = folder.with_name("draft")
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(mode=0o700)
    yield draft
    draft.rename(folder)


def change_owner(path: Path) -> None:
    if user := server_user():
        os.chown(path, user["user"], user["group"])


def server_user() -> dict[str, Any]:
    """The arguments that make subprocess run a program as the server's user."""
    if os.geteuid() != 0:
        return {}
    try:
        user = pwd.getpwnam(SYSTEM_USER)
    except KeyError:
        options = ["--system", "--user-group", "--home-dir", "/nonexistent", "--shell", "/bin/false"]
        status = subprocess.run(["/usr/sbin/useradd", *options, SYSTEM_USER]).returncode
        if status not in (0, 9):  # 9: another process has just created it
            raise ClickException(f"Cannot create the user {SYSTEM_USER}. Run as an ordinary user.") from None
        user = pwd.getpwnam(SYSTEM_USER)
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


def open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def try_lock(file: IO[str]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
