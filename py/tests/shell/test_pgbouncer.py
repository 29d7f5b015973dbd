"""The server and the commands behind PgBouncer in transaction mode. All clients of a login share one session."""

import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from servers import AS_POSTGRES, give_to_postgres
from shell.support import environment, lease, wait_until
from switchboard.errors import ApiError
from switchboard.migrations import migrate
from tools import find

pytestmark = pytest.mark.slow

CONFIGURATION = """
[databases]
* = host={postgres}
[pgbouncer]
unix_socket_dir = {folder}
auth_type = trust
auth_file = users.txt
pool_mode = transaction
default_pool_size = 1
ignore_startup_parameters = {ignored}
"""


@pytest.fixture
def pooler_url(request, postgres, database_url, admin, login):
    admin.connection.execute(f"alter role {login} set default_transaction_isolation = serializable")
    admin.connection.execute(f"alter role {login} set statement_timeout = '1s'")
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        text = CONFIGURATION.format(postgres=postgres.folder, folder=folder, ignored=getattr(request, "param", ""))
        Path(folder, "pgbouncer.ini").write_text(text)
        Path(folder, "users.txt").write_text(f'"postgres" ""\n"{login}" ""\n')
        for path in folder, *Path(folder).iterdir():
            give_to_postgres(path)
        url = make_conninfo(database_url, host=folder, port=6432, user=login)
        with subprocess.Popen([find("PgBouncer"), "pgbouncer.ini"], cwd=folder, **AS_POSTGRES) as process:
            try:
                wait_until(lambda: psycopg.pq.PGconn.ping(url.encode()) == psycopg.pq.Ping.OK)
                yield url
            finally:
                process.kill()


def test_deliveries_are_completed_without_changing_the_session(admin, pooler_url, start_server, threads, caplog):
    agent = admin.vend(start_server(database_url=pooler_url))
    sender = agent.create_webhook()

    def deliver_and_complete(number):
        sender.deliver(delivery_id=f"d{number}").raise_for_status()
        assert agent.call("create_todo", queue="work", title="\0")["error"]["code"] == "invalid_argument"
        agent.call("complete", **lease(agent.call("claim_next")["todo"]))

    list(threads.map(deliver_and_complete, range(12)))
    assert admin.states() == ["done"] * 12
    assert "Set SWITCHBOARD_LISTEN_URL" in caplog.text
    with psycopg.connect(pooler_url) as other_client:
        state = other_client.execute("""
            select current_setting('transaction_isolation'), current_setting('statement_timeout'),
                   array(select pg_listening_channels()), array(select name from pg_prepared_statements)""")
        assert state.fetchone() == ("serializable", "1s", [], [])


def test_the_timeout_of_the_server_replaces_that_of_the_login(admin, pooler_url, start_server):
    agent = admin.vend(start_server(database_url=pooler_url))
    body = "perform pg_sleep(1.1); return jsonb_build_object('timeout', current_setting('statement_timeout'))"
    admin.replace_function("call", body)
    assert agent.call("list_todos") == {"timeout": "10s"}


def test_notifications_use_the_listen_url(admin, database_url, pooler_url, start_server):
    start_server(database_url=pooler_url, listen_url=make_conninfo(database_url, application_name="direct"))
    wait_until(lambda: admin.sessions("application_name = 'direct' and query like 'listen %'"))


def test_commands_work(admin, pooler_url):
    admin.vend("")
    variables = environment(database_url=make_conninfo(pooler_url, user="postgres"))
    command = [sys.executable, "-m", "switchboard", "endpoint", "list", "--json"]
    assert '"agent"' in subprocess.check_output(command, env=variables, text=True)


@pytest.mark.parametrize("pooler_url", ["", "options"], ids=["options refused", "options ignored"], indirect=True)
def test_migrate_asks_for_a_direct_connection(pooler_url):
    with pytest.raises(ApiError, match="Connect directly"):
        migrate(make_conninfo(pooler_url, user="postgres"))
