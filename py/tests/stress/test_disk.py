"""A full disk. Under the tables it makes calls fail, and under the write-ahead log it stops PostgreSQL."""

import shutil
import subprocess
import time
from contextlib import suppress

import psycopg
import pytest

from shell.support import wait_until

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0), pytest.mark.needs("root")]


def move_to_small_disk(system, name):
    disk, original = system.postgres.folder / "disk", system.postgres.data / name
    disk.mkdir()
    if subprocess.run(["mount", "--types=tmpfs", "--options=size=256m", "tmpfs", disk]).returncode != 0:
        pytest.skip("This system does not allow mounting a small disk.")
    system.cleanup.callback(subprocess.run, ["umount", "--lazy", disk], check=True)
    system.cleanup.callback(system.postgres.stop)
    subprocess.run(["mv", original, disk], check=True)
    original.symlink_to(disk / name)
    return disk


@pytest.mark.parametrize(("folder", "outcome"), [("base", "unavailable"), ("pg_wal", "disconnected")])
def test_full_disk(system, folder, outcome):
    disk, postgres = move_to_small_disk(system, folder), system.postgres
    filler = disk / "filler"

    def fill():
        errors, new_calls = postgres.count_in_log("No space left"), system.journals.follow()
        with pytest.raises(OSError, match="No space"), open("/dev/zero", "rb") as zeros, filler.open("wb") as file:
            shutil.copyfileobj(zeros, file)
        with suppress(psycopg.OperationalError):  # PostgreSQL may have stopped already.
            postgres.column("select pg_switch_wal()")  # The current segment could last for another minute.
        wait_until(lambda: postgres.count_in_log("No space left") > errors, 120)
        wait_until(lambda: any(call.outcome == outcome for call in new_calls()))
        time.sleep(5)
        filler.unlink()
        postgres.ensure_running()

    system.start()
    system.repeat({"full disk": fill}, minutes=1, every=20)
    system.check()
