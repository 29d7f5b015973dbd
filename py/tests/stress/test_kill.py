"""SIGKILL for every kind of process, one at a time and all at once."""

import os
import random
import signal
import time
from functools import partial

import pytest

from shell.support import wait_until
from stress.load import PRODUCERS, WORKERS
from stress.system import SERVERS

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0)]

RECOVERY = "automatic recovery in progress"


def kill_some(system, names, count=1):
    processes = [system.processes[name] for name in random.sample(names, count)]
    for process in processes:
        process.kill()
    time.sleep(random.uniform(0, 3))
    for process in processes:
        process.start()


def kill_backend(postgres):
    query = "select pid from pg_stat_activity where usename = 'client' or query like 'listen %'"
    os.kill(random.choice(postgres.column(query)), signal.SIGKILL)


def crash(postgres, kill):
    recoveries = postgres.count_in_log(RECOVERY)
    kill()
    postgres.ensure_running()
    wait_until(lambda: postgres.count_in_log(RECOVERY) > recoveries, 120)


def kill_everything(system):
    system.postgres.kill_all_processes()
    kill_some(system, list(system.processes), len(system.processes))


@pytest.mark.long
def test_sigkill(system):
    postgres = system.postgres
    faults = {
        "worker": partial(kill_some, system, WORKERS),
        "producer": partial(kill_some, system, PRODUCERS),
        "backend": partial(crash, postgres, partial(kill_backend, postgres)),
        "server": partial(kill_some, system, SERVERS),
        "receiver": partial(kill_some, system, ["receiver"]),
        "postmaster": partial(crash, postgres, postgres.kill),
        "all workers": partial(kill_some, system, WORKERS, len(WORKERS)),
        "both servers": partial(kill_some, system, SERVERS, len(SERVERS)),
        "everything": partial(crash, postgres, partial(kill_everything, system)),
    }
    system.start()
    system.repeat(faults, minutes=20, every=7)
    judge = system.check()
    assert any(claim.outcome == "expired" and not claim.later_calls for claim in judge.claims), "No holder was killed."
