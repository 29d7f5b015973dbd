"""Gives each test a cluster of its own. Like the other servers, these five stay up between runs."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import psycopg
import pytest

from cluster.support import SERVERS, SHARDS, Databases
from conftest import SETTINGS, Run, install_helpers
from servers import ROOT, lock
from switchboard.cluster.shards import add_shard, open_cluster


@pytest.fixture(scope="session")
def cluster_runs() -> Iterator[dict[str, Run]]:
    with ExitStack() as stack:
        runs = {}
        for name, server in SERVERS.items():
            server.start(SETTINGS | {"shared_buffers": "32MB"})
            runs[name] = Run(stack.enter_context(psycopg.connect(server.url(), autocommit=True)))
            with lock("cluster"):
                runs[name].drop_leftovers()
        yield runs


@contextmanager
def create_databases(runs: dict[str, Run], templates: dict[str, str]) -> Iterator[Databases]:
    with ExitStack() as stack:
        names = {name: stack.enter_context(run.database(templates[name])) for name, run in runs.items()}
        yield (databases := Databases(names))
    for login in databases.logins:
        for run in runs.values():
            run.connection.execute(f"drop role {login}")


@contextmanager
def copy_cluster(runs: dict[str, Run], template: Databases) -> Iterator[Databases]:
    with create_databases(runs, template.names) as copy:
        with copy.connect() as proxy:
            for shard in SHARDS:
                old, new = template.names[shard], copy.names[shard]
                proxy.execute("update switchboard_private.shards set address = replace(address, %s, %s)", [old, new])
                proxy.execute(f"alter server {shard} options (set dbname '{new}')")
        yield copy


@pytest.fixture(scope="session")
def cluster_template(cluster_runs: dict[str, Run]) -> Iterator[Databases]:
    with create_databases(cluster_runs, dict.fromkeys(SERVERS, "template0")) as databases:
        with lock("cluster"), open_cluster(databases.url(), create=True) as cluster:
            for shard in SHARDS:
                add_shard(cluster, shard, databases.address(shard))
        yield databases


@pytest.fixture
def empty_databases(cluster_runs: dict[str, Run]) -> Iterator[Databases]:
    """Five empty databases, for `switchboard cluster init` and `add`."""
    with create_databases(cluster_runs, dict.fromkeys(SERVERS, "template0")) as databases:
        yield databases


@pytest.fixture
def cluster(cluster_runs: dict[str, Run], cluster_template: Databases) -> Iterator[Databases]:
    """A proxy with the shards s1 to s4, and no people."""
    with copy_cluster(cluster_runs, cluster_template) as databases:
        yield databases


@pytest.fixture(scope="session")
def helpers_cluster_template(cluster_runs: dict[str, Run], cluster_template: Databases) -> Iterator[Databases]:
    with copy_cluster(cluster_runs, cluster_template) as databases:
        for server in SERVERS:
            install_helpers(databases.url(server))
        databases.query((ROOT / "py/tests/cluster/helpers.sql").read_text())
        yield databases


@pytest.fixture
def helpers_cluster(cluster_runs: dict[str, Run], helpers_cluster_template: Databases) -> Iterator[Databases]:
    """Like cluster, with pgTAP and the helpers. `call set_up()` places Ada on s2 and Bob on s3."""
    with copy_cluster(cluster_runs, helpers_cluster_template) as databases:
        yield databases
