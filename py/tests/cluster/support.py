"""A proxy and four shards, each on a PostgreSQL server of its own."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

import psycopg

from servers import Server

SHARDS = ["s1", "s2", "s3", "s4"]  # Unknown keys go to the first.
SERVERS = {name: Server(f"cluster-{name}") for name in ["proxy", *SHARDS]}


@dataclass
class Databases:
    """One database on each server. The parameter `on` is "proxy" or the name of a shard."""

    names: dict[str, str]
    logins: list[str] = field(default_factory=list)

    def url(self, on: str = "proxy", user: str = "postgres") -> str:
        return SERVERS[on].url(self.names[on], user)

    def address(self, shard: str) -> str:
        """The URL for `switchboard cluster add`."""
        return self.url(shard).replace("postgres@", "")

    def connect(self, on: str = "proxy", user: str = "postgres") -> psycopg.Connection:
        options = "-c search_path=switchboard,switchboard_server,tests,tap,public"
        return psycopg.connect(self.url(on, user), autocommit=True, options=options)

    def query(self, query: str, *parameters: object, on: str = "proxy") -> list[tuple[Any, ...]]:
        with self.connect(on) as connection:
            cursor = connection.execute(query, parameters or None)
            return cursor.fetchall() if cursor.description else []

    def add_person(self, name: str, shard: str, slug: str) -> str:
        """Create a person on this shard, with one endpoint. Returns its credential."""
        self.query("select create_human(%s)", name, on=shard)
        return self.query("select credential from vend_endpoint(%s, %s, '{inbox,reviews}')", name, slug, on=shard)[0][0]

    def create_login(self, role: str) -> str:
        """Create a member of a role on all servers, and return its name."""
        login = f"login_{secrets.token_hex(6)}"
        self.logins.append(login)
        for server in SERVERS:
            self.query(f"create role {login} login in role {role}", on=server)
        return login

    @contextmanager
    def down(self, shard: str) -> Iterator[None]:
        """End all connections to a shard and refuse new ones. Its server keeps running for other tests."""
        name = self.names[shard]
        with psycopg.connect(SERVERS[shard].url(), autocommit=True) as connection:
            connection.execute(f"alter database {name} allow_connections false")
            terminate = "select pg_terminate_backend(pid) from pg_stat_activity where datname = %s"
            while connection.execute(terminate, [name]).rowcount:
                pass
            yield
            connection.execute(f"alter database {name} allow_connections true")
