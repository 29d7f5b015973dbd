"""Each kind of network fault on each connection between the parts."""

import random
import time
from functools import partial

import pytest

from shell.support import wait_until
from stress.network import network_fault

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0)]

KINDS = ["lost answer", "reset", "delay", "silence"]
LONG_SECONDS = 35  # longer than the timeouts of the server and of its HTTP clients


def disturb(proxy, kind, seconds=None):
    with network_fault(proxy, kind) as fault:
        time.sleep(seconds or random.uniform(2, 7))
        wait_until(lambda: fault.hits, 120)


@pytest.mark.long
def test_network_faults(system):
    from_clients, from_servers = system.add_proxy(system.postgres.socket), system.add_proxy(system.postgres.socket)
    system.url_for_clients = f"postgresql://127.0.0.1:{from_clients.port}/postgres"
    system.url_for_servers = f"postgresql://127.0.0.1:{from_servers.port}/postgres"
    proxies = {
        "client-database": from_clients,
        "client-server": system.balancer,
        "server-database": from_servers,
        "server-receiver": system.hook_proxy,
    }
    faults = {f"{name} {kind}": partial(disturb, proxy, kind) for kind in KINDS for name, proxy in proxies.items()}
    for name in "client-server", "server-database":
        faults[f"{name} long silence"] = partial(disturb, proxies[name], "silence", LONG_SECONDS)
    system.start()
    system.repeat(faults, minutes=20)
    judge = system.check()

    assert judge.unanswered_claims()
    outcomes = {(call.client.split("-")[0], call.outcome) for call in judge.calls}
    assert outcomes >= {("sql", "disconnected"), ("mcp", "disconnected"), ("mcp", "unavailable")}
    assert system.postgres.column("select 1 from switchboard_private.outbox where error is not null")
