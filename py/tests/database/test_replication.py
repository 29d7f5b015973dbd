"""Logical replication of all tables to a second database."""

import os
from pathlib import Path

import pytest

from servers import Server
from switchboard.migrations import migrate

from .support import JOBS, Session

pytestmark = pytest.mark.slow

TABLES = "select format('%I.%I', schemaname, tablename) from pg_publication_tables order by 1"
WORK = """
    select set_admission_policy('idle', 'work',
                                '{"max_in_flight": 5, "max_claims_per_window": 100, "window": {"period": "hour"}}');
    select complete('idle', id, 'worker') from todos where title = 'claimed';
    select fail('idle', id, 'worker') from claim_next('idle', 'worker');
    select update_endpoint('idle', p_retention_rows => 1, p_expires_at => now() + '1 day');"""


@pytest.fixture
def server(postgres):
    server = Server(f"replication-{os.getpid()}", postgres.version)
    server.start({"fsync": "off", "wal_level": "logical", "wal_retrieve_retry_interval": "50ms"})
    yield server
    server.remove()


def test_a_subscriber_gets_the_same_rows(server):
    with Session.open(server.url()) as source:
        source.execute("create database target")
        migrate(server.url())
        migrate(server.url("target"))
        source.execute("create publication everything for all tables")
        # On the same server, CREATE SUBSCRIPTION would wait for itself if it created the slot.
        source.execute("select pg_create_logical_replication_slot('everything', 'pgoutput')")
        tables = source.column(TABLES)

        with Session.open(server.url("target")) as target:
            target.execute(f"truncate {', '.join(tables)}")
            target.execute(f"""create subscription everything connection '{server.url()}' publication everything
                               with (create_slot = false, disable_on_error = true)""")
            wait_for(target, "select bool_and(srsubstate = 'r') from pg_subscription_rel")

            source.execute((Path(__file__).parents[1] / "shell/upgrades/fill.sql").read_bytes())
            source.execute(WORK)
            for job in JOBS:
                source.rows(f"select {job}()")
            source.rows("select create_human('last')")
            wait_for(target, "select exists (select from switchboard_private.humans where name = 'last')")

            for table in tables:
                query = f"select t::text from {table} t order by 1"
                assert target.column(query) == source.column(query)


def wait_for(target, query):
    target.wait_until(f"select ({query}) or not subenabled from pg_subscription")
    assert target.value("select subenabled from pg_subscription"), "Replication failed. See the server's log."
