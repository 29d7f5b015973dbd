"""Installing and restoring without a superuser, as on a managed service. Each server starts without our roles."""

import subprocess

import psycopg
import pytest

from servers import Server
from switchboard.migrations import migrate

pytestmark = pytest.mark.slow


@pytest.fixture
def server(postgres):
    server = Server(f"managed-{postgres.version}", postgres.version)
    server.remove()
    yield server
    server.remove()


def start_empty(server):
    server.start({"fsync": "off"})
    with psycopg.connect(server.url(), autocommit=True) as connection:
        connection.execute("create role installer login createrole")
        connection.execute("create database queue owner installer")
    return server.url("queue", "installer")


def test_a_login_with_createrole_installs_backs_up_and_restores_on_a_new_server(server):
    url = start_empty(server)
    migrate(url)
    with psycopg.connect(url) as connection:
        connection.execute("select switchboard.create_human('me')")
        [(credential,)] = connection.execute("select credential from switchboard.vend_endpoint('me', 'agent', '{a}')")
        connection.execute("select switchboard.create_todo('agent', 'a', 'Restored')")
    dump = subprocess.check_output([server.programs / "pg_dump", "--format=custom", "--schema=switchboard*", url])

    server.remove()
    url = start_empty(server)
    migrate(url)
    with psycopg.connect(url) as connection:
        connection.execute(
            "drop schema switchboard, switchboard_server, switchboard_private, switchboard_migrations cascade"
        )
        connection.execute("create role server login in role switchboard_server")
    subprocess.run([server.programs / "pg_restore", "--single-transaction", "--dbname", url], input=dump, check=True)
    migrate(url)
    with psycopg.connect(url, user="server") as connection:
        [(answer,)] = connection.execute("select switchboard_server.call(%s, 'claim_next', '{}')", [credential])
    assert answer["todo"]["title"] == "Restored"
