"""Servers and SQL clients go through PgBouncer in transaction mode, with two sessions for each login."""

import signal
import time

import pytest
from psycopg.conninfo import make_conninfo

from servers import AS_POSTGRES
from shell.support import wait_until
from tools import find

pytestmark = [pytest.mark.stress, pytest.mark.timeout(0), pytest.mark.needs("PgBouncer")]

CONFIGURATION = """
[databases]
* = host={folder}
[pgbouncer]
unix_socket_dir = {folder}
auth_type = trust
auth_file = users.txt
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
"""
SESSIONS = "from pg_stat_activity where usename in ('client', 'server')"


def test_pgbouncer(system):
    postgres, folder = system.postgres, system.postgres.folder
    (folder / "pgbouncer.ini").write_text(CONFIGURATION.format(folder=folder))
    (folder / "users.txt").write_text('"client" ""\n"server" ""\n')
    pooler = system.add_process("pgbouncer", [find("PgBouncer"), "pgbouncer.ini"], cwd=folder, **AS_POSTGRES)
    system.url_for_clients = system.url_for_servers = make_conninfo(postgres.url, port=6432)

    def end_sessions():
        assert 2 <= sum(postgres.column(f"select pg_terminate_backend(pid) {SESSIONS}")) <= 4

    def pause():
        pooler.popen.send_signal(signal.SIGUSR1)
        wait_until(lambda: not postgres.column(f"select pid {SESSIONS}"))
        time.sleep(4)
        pooler.popen.send_signal(signal.SIGUSR2)

    def kill():
        new_calls = system.journals.follow()
        pooler.kill()
        wait_until(lambda: {"disconnected", "unavailable"} <= {call.outcome for call in new_calls()})
        pooler.start()

    system.start()
    system.repeat({"sessions ended": end_sessions, "paused": pause, "killed": kill}, minutes=1, every=10)
    system.check()
