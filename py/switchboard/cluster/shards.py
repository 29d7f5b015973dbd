"""Adding, removing and upgrading the shards of a cluster."""

import logging
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from uuid import UUID

import psycopg
from psycopg import Connection
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from switchboard.cluster.proxy import drop_foreign_tables, generate_schema, install_routing
from switchboard.database import IS_PROXY, connection_parameters, shard_url
from switchboard.errors import ApiError
from switchboard.migrations import (
    CATALOG_RACES,
    DB,
    LOCK_ERRORS,
    accepts_session_options,
    installed_checksum,
    migrate,
    retry,
    schema_checksum,
)
from switchboard.operations import Json

log = logging.getLogger(__name__)

# PL/Proxy ignores connect_timeout. With these, it notices within seconds that a shard's machine is gone.
ADDRESS_DEFAULTS = {"tcp_user_timeout": 3000, "keepalives_idle": 5, "keepalives_interval": 1}
SESSION_SETTINGS = """
    set search_path = switchboard_private, pg_temp;
    set standard_conforming_strings = on;
    set datestyle = 'ISO';
    set intervalstyle = 'postgres';
    set default_transaction_isolation = 'read committed';
    set synchronous_commit = on;
    set tcp_keepalives_idle = 10;  -- frees the locks of a command whose machine is gone
    set tcp_keepalives_interval = 2;
    set lock_timeout = '10s';
    set statement_timeout = 0;
    set idle_in_transaction_session_timeout = 0;
    set idle_session_timeout = 0"""
UNIQUE_NAMES = """
    select 'person', name, id from humans
    union all select 'endpoint', slug, human_id from endpoints
    union all select 'login', b.login::text, e.human_id from bound_logins b join endpoints e on e.id = b.endpoint_id
    union all select 'identity', array[issuer, subject]::text, human_id from identities"""
RECORD_MOVE = """
    insert into moves values (%s, %s, %s, clock_timestamp())
    on conflict (human_id) do update
    set shard = excluded.shard, copy_on = excluded.copy_on, changed_at = excluded.changed_at"""
# When a person's data was last used. Ignores changes by maintenance, which also runs on an unused copy.
LAST_USED = """
    select coalesce(max(used_at) at time zone 'UTC' || ' UTC', 'never')
    from (select e.human_id, greatest(t.created_at, t.claimed_at, case when t.status = 'done' then t.finished_at end)
          from todos t join endpoints e on e.id = t.endpoint_id
          union all
          select e.human_id, case when a.outcome in ('expired', 'revoked') then a.claimed_at else a.ended_at end
          from attempts a join endpoints e on e.id = a.endpoint_id
          union all
          select human_id, created_at from audit_log) uses (human_id, used_at)
    where human_id = %s"""


def connect(url: str) -> Connection:
    connection = psycopg.connect(**connection_parameters(url))
    connection.execute(SESSION_SETTINGS)
    return connection


def is_proxy(url: str) -> bool:
    with psycopg.connect(**connection_parameters(url)) as connection:
        return connection.execute(IS_PROXY).fetchone() == (True,)


@dataclass
class Duplicate:
    """A person who is on two shards, after an interrupted move or a restore."""

    id: UUID
    name: str
    shards: tuple[str, str]


@dataclass
class Cluster:
    url: str
    proxy: Connection

    def addresses(self) -> dict[str, str]:
        return dict(self.proxy.execute("select name, address from shards order by name").fetchall())

    def connect_to(self, name: str) -> Connection:
        if name not in (addresses := self.addresses()):
            raise ApiError("not_found", "No shard has this name. See `switchboard cluster list`.")
        return connect(shard_url(self.url, addresses[name]))

    def record_move(self, person: UUID, shard: str, copy_on: str | None) -> None:
        self.proxy.execute(RECORD_MOVE, [person, shard, copy_on])

    def update_proxy(self, change: Callable[[], None] = lambda: None) -> None:
        """Make a change and generate the schema again, in one transaction. Calls wait behind its locks only briefly."""

        def attempt() -> None:
            with self.proxy.transaction():
                self.proxy.execute("set local lock_timeout = '200ms'")
                install_routing(self.proxy)
                self.proxy.execute("select lock_names()")
                change()
                with self.connect_to(min(self.addresses())) as shard:
                    generate_schema(self.proxy, shard)
                self.proxy.execute("notify switchboard_internal, 'shards'")

        retry(attempt, LOCK_ERRORS)


@contextmanager
def open_cluster(url: str, create: bool = False) -> Iterator[Cluster]:
    """Connect to the proxy. Commands that change the cluster run one at a time."""
    if not accepts_session_options(url):
        raise ApiError("invalid_argument", "Connect directly to the proxy, without a connection pooler.")
    with connect(url) as proxy:
        if proxy.info.parameter_status("is_superuser") != "on":
            raise ApiError("forbidden", "Changing a cluster needs a superuser of the proxy.")
        proxy.execute("set lock_timeout = 0; set idle_in_transaction_session_timeout = '30s'")
        if proxy.execute("select pg_try_advisory_lock(hashtext('commands'), 0)").fetchone() == (False,):
            log.warning("Waiting for another command that is changing the cluster.")
            proxy.execute("select pg_advisory_lock(hashtext('commands'), 0)")
        if create:
            if proxy.execute("select to_regclass('switchboard.todos')").fetchone() != (None,):
                raise ApiError("conflict", "This database is in use. Set SWITCHBOARD_DATABASE_URL to an empty one.")
            retry(lambda: proxy.execute((DB / "bootstrap.sql").read_bytes()), CATALOG_RACES)
        else:
            check_proxy(url)
        yield Cluster(url, proxy)


def check_proxy(url: str) -> None:
    if not is_proxy(url):
        raise ApiError("conflict", "SWITCHBOARD_DATABASE_URL is not a proxy. See `switchboard cluster init --help`.")


def check_version(database: Connection) -> None:
    """Refuse a database of another Switchboard version. A new proxy has no version yet, and is accepted."""
    if installed_checksum(database) not in (None, schema_checksum()):
        raise ApiError("conflict", "The cluster has another version. Use that version, or run `switchboard migrate`.")


def add_shard(cluster: Cluster, name: str, url: str, keep: dict[str, str] | None = None) -> None:
    """Add a database, or change the address of a shard. For a person who is on two shards, `keep` says which to use."""
    check_version(cluster.proxy)
    if not re.fullmatch(r"[a-z0-9][a-z0-9_-]{0,39}", name):
        raise ApiError("invalid_argument", "A shard's name has up to 40 lowercase letters, digits, _ and -.")
    address = parse_address(url)
    url = shard_url(cluster.url, address)
    is_new = not is_proxy(cluster.url) or name not in cluster.addresses()

    def register() -> None:
        duplicates = add_routes(cluster, name, shard) if is_new else []
        query = "insert into shards values (%s, %s) on conflict (name) do update set address = excluded.address"
        cluster.proxy.execute(query, [name, address])
        check_reachable(cluster, name)
        for person in duplicates:
            choose_copy(cluster, person, (keep or {}).get(person.name))
        shard.execute(f"comment on schema switchboard_shard is '{name}'")

    with connect(url) as shard:
        check_shard_name(cluster, shard, name, is_new)
        migrate_shard(url)
        cluster.update_proxy(register)


def parse_address(url: str) -> str:
    try:
        parameters = conninfo_to_dict(url)
    except psycopg.ProgrammingError:  # its message quotes the URL
        parameters = {}
    if {"user", "password", "sslpassword"} & parameters.keys() or not {"host", "dbname"} <= parameters.keys():
        raise ApiError("invalid_argument", "Give a host and a database, without a login: postgresql://host/database")
    return make_conninfo("", **ADDRESS_DEFAULTS | parameters)


def check_shard_name(cluster: Cluster, shard: Connection, name: str, is_new: bool) -> None:
    """A shard stores its own name, so that a wrong address cannot replace it or add it twice."""
    query = "select current_database(), pg_postmaster_start_time()"
    is_same_database = shard.execute(query).fetchone() == cluster.proxy.execute(query).fetchone()
    if is_same_database or shard.execute(IS_PROXY).fetchone() == (True,):
        raise ApiError("conflict", "A proxy cannot be a shard. Give the address of another database.")
    [(stored_name,)] = shard.execute("select obj_description(to_regnamespace('switchboard_shard'), 'pg_namespace')")
    if stored_name not in (None, name):
        raise ApiError("conflict", f"This database is already the shard {stored_name}. Check the address.")
    if stored_name is None and not is_new:
        raise ApiError("conflict", f"The shard {name} is another database. Check the address, or choose a new name.")


def check_reachable(cluster: Cluster, name: str) -> None:
    try:
        cluster.proxy.execute("select ping(%s)", [name])
    except psycopg.errors.InternalError_ as error:
        reason = str(error).splitlines()[0].rpartition(": ")[2].strip()
        message = f"The proxy cannot connect to this shard ({reason}). Check the address and the proxy's .pgpass."
        raise ApiError("unavailable", message) from None


def add_routes(cluster: Cluster, name: str, shard: Connection) -> list[Duplicate]:
    """Check that the names on a new shard are free, and cache their routes. Return the people who exist twice."""
    duplicates = []
    for kind, key, human_id in shard.execute(UNIQUE_NAMES):
        [(other, other_id)] = cluster.proxy.execute("select shard, human_id from ask_shards(%s, %s)", [kind, key])
        if other and other_id != human_id:
            raise ApiError("conflict", f"The shard {other} also has the {kind} {key}. Add an empty database instead.")
        if other and kind == "person":
            duplicates.append(Duplicate(human_id, key, (other, name)))
        cluster.proxy.execute("select remember_route((%s, %s, %s, %s, now(), null))", [kind, key, human_id, name])
    return duplicates


def choose_copy(cluster: Cluster, person: Duplicate, kept: str | None) -> None:
    """Record which copy the administrator keeps. A rebuilt proxy cannot know which one was in use."""
    if kept not in person.shards:
        copies = " and ".join(f"{name} (last used {last_used(cluster, name, person.id)})" for name in person.shards)
        raise ApiError("conflict", f"{person.name} is on {copies}. Choose one with `--keep {person.name} SHARD`.")
    [unused] = set(person.shards) - {kept}
    cluster.record_move(person.id, kept, copy_on=unused)


def last_used(cluster: Cluster, name: str, person: UUID) -> str:
    with cluster.connect_to(name) as shard:
        [(time,)] = shard.execute(LAST_USED, [person])
    return str(time)


def remove_shard(cluster: Cluster, name: str) -> None:
    def unregister() -> None:
        if len(cluster.addresses()) == 1:
            raise ApiError("conflict", "The last shard cannot be removed. To stop using the proxy, connect directly.")
        if cluster.proxy.execute("select from moves where copy_on = %s", [name]).rowcount:
            raise ApiError("conflict", "A move to or from this shard is not finished. See `switchboard doctor`.")
        if shard.execute("select from humans").rowcount:
            raise ApiError("conflict", "This shard has people. Move them to another shard first.")
        cluster.proxy.execute("delete from shards where name = %s", [name])
        drop_foreign_tables(cluster.proxy, name)

    check_version(cluster.proxy)
    with cluster.connect_to(name) as shard:
        cluster.update_proxy(unregister)
        shard.execute("comment on schema switchboard_shard is null")


def list_shards(url: str) -> Iterator[Json]:
    """Yield each shard with its people, or with None instead if it cannot be reached."""
    check_proxy(url)
    with psycopg.connect(**connection_parameters(url)) as proxy:
        shards = proxy.execute("select name, address from switchboard.shards order by name").fetchall()
    for name, address in shards:
        try:
            with psycopg.connect(**connection_parameters(shard_url(url, address))) as shard:
                people = list(read_people(shard))
        except psycopg.OperationalError:
            people = None
        shown = {key: value for key, value in conninfo_to_dict(address).items() if key not in ADDRESS_DEFAULTS}
        yield {"name": name, "address": make_conninfo("", **shown), "people": people}


def read_people(shard: Connection) -> Iterator[str]:
    query, page = "select switchboard.run('list_humans', jsonb_build_object('before', %s::text))", {"next_before": ""}
    while "next_before" in page:
        [(response,)] = shard.execute(query, [page["next_before"]])
        yield from (human["name"] for human in response["humans"])
        page = response


def migrate_cluster(url: str) -> None:
    with open_cluster(url) as cluster:
        retry(lambda: cluster.proxy.execute((DB / "bootstrap.sql").read_bytes()), CATALOG_RACES)
        for address in cluster.addresses().values():
            migrate_shard(shard_url(url, address))
        cluster.update_proxy()


def migrate_shard(url: str) -> None:
    migrate(url)
    with connect(url) as shard, shard.transaction():
        shard.execute((DB / "cluster/shard.sql").read_bytes())
