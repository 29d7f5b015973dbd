"""The clocks of PostgreSQL and of the servers jump separately. libfaketime changes them for these processes only."""

import time
from functools import partial

import pytest

from shell.support import wait_until
from tools import find

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0), pytest.mark.needs("libfaketime")]

HOUR = 3600


class Clock:
    def __init__(self, file):
        self.file, self.offset = file, 0
        self.environment = {
            "LD_PRELOAD": find("libfaketime"),
            "FAKETIME_TIMESTAMP_FILE": str(file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "NO_FAKE_STAT": "1",
        }
        self.move(0)

    def move(self, seconds):
        self.offset += seconds
        draft = self.file.with_suffix(".new")
        draft.write_text(f"{self.offset:+}\n")
        draft.chmod(0o644)
        draft.replace(self.file)


def move_database_clock(system, clock, seconds):
    clock.move(seconds)
    before = time.time()
    [now] = system.postgres.column("select date_part('epoch', now())")
    assert before <= now - clock.offset <= time.time()


def move_server_clock(system, clock, seconds):
    clock.move(seconds)
    new_calls = system.journals.follow()

    def signed_with_new_time(call):
        return call.operation == "hook_call" and abs(call.arguments["clock_offset"] - clock.offset) < 10

    wait_until(lambda: any(map(signed_with_new_time, new_calls())), 90)


def test_clock_changes(system):
    database, servers = Clock(system.postgres.folder / "clock"), Clock(system.folder / "clock")
    system.postgres.options["env"], system.server_environment = database.environment, servers.environment
    system.steady_clock = False
    system.load.queues["hook"] *= 2  # so that the hook has had 120 calls, its limit, when the clock is put back
    faults = {}
    for seconds in 20, -20, 2 * HOUR, -2 * HOUR, -25 * HOUR, 25 * HOUR:
        faults[f"database {seconds:+} s"] = partial(move_database_clock, system, database, seconds)
        if abs(seconds) == 25 * HOUR:
            faults[f"servers {-seconds:+} s"] = partial(move_server_clock, system, servers, -seconds)
    system.start()
    system.repeat(faults, minutes=2, every=8)
    database.move(2 * HOUR - database.offset)  # Leases and backoffs from the latest time end only when it returns.
    system.check()
