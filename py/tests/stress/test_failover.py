"""The primary loses its connection to the replica and is then killed. Clients have both hosts in their URL."""

import time

import pytest

from shell.support import wait_until
from stress.network import network_fault

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0)]


class Replication:
    def __init__(self, system, mode):
        self.system, self.mode = system, mode
        self.replica = system.add_postgres("replica")
        self.proxy = system.add_proxy(system.postgres.socket)
        url = f"host={system.postgres.folder},{self.replica.folder} dbname=postgres target_session_attrs=read-write"
        system.url_for_clients = system.url_for_servers = url
        system.postgres.ensure_running()
        if mode == "sync":  # Replicas inherit this. So after a promotion, commits wait for the next replica.
            system.postgres.column("alter system set synchronous_standby_names = '*'")
            system.postgres.column("select pg_reload_conf()")
        self.create_replica()

    def create_replica(self):
        primary = self.system.postgres
        self.proxy.addresses[0] = primary.socket
        self.replica.run("pg_basebackup", f"--dbname={primary.url}", "--checkpoint=fast", "--no-sync", "--no-manifest")
        (self.replica.data / "standby.signal").touch()
        with (self.replica.data / "postgresql.conf").open("a") as file:
            file.write(f"primary_conninfo = 'host=127.0.0.1 port={self.proxy.port} user=postgres'\n")
        self.replica.ensure_running()
        query = "select sync_state from pg_stat_replication where state = 'streaming'"
        wait_until(lambda: primary.column(query) == [self.mode])

    def timeline(self):
        [file_name] = self.system.postgres.column("select pg_walfile_name(pg_current_wal_lsn())")
        return int(file_name[:8], 16)

    def fail_over(self):
        time.sleep(10)  # undisturbed work, however long the last failover took
        old, new, timeline = self.system.postgres, self.replica, self.timeline()
        with network_fault(self.proxy, "silence"):
            time.sleep(1)
            wait_until(lambda: old.column("select 1 from pg_stat_replication where flush_lsn < sent_lsn"))
            old.kill_all_processes()
            assert new.column("select pg_promote()") == [True]
        self.system.postgres, self.replica = new, old
        assert self.timeline() == timeline + 1
        old.remove_killed_server()
        self.create_replica()


@pytest.mark.long
def test_synchronous_failover(system):
    replication = Replication(system, "sync")
    system.start()
    system.repeat({"failover": replication.fail_over}, minutes=20)
    system.check()


def test_an_asynchronous_replica_loses_todos(system):
    replication = Replication(system, "async")
    system.start()
    replication.fail_over()
    system.wait_for_work()
    assert system.finish().violations()["lost"]
