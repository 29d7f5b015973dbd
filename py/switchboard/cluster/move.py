"""Moves a person with all their data to another shard.

1. Copy the large tables to the target, without committing. The person's calls continue.
2. Take the person's lock on the proxy. Running calls end, and new ones wait.
3. Copy what has changed and the small tables, and commit on the target.
4. Switch the route and release the lock.
5. Delete the data on the source.

Only step 4 decides where calls go. An interruption therefore loses nothing. At worst it leaves an unused copy, which
the next move of this person deletes.
"""

import time
from dataclasses import dataclass
from uuid import UUID

from psycopg import Connection, errors
from psycopg.rows import class_row

from switchboard.cluster.shards import Cluster, check_version
from switchboard.database import describe
from switchboard.errors import ApiError
from switchboard.migrations import LOCK_ERRORS, retry
from switchboard.paths import DOCS

# The tables with data of a person, in an order that satisfies their foreign keys.
TABLES = """
    select c.relname as name,
           string_agg(quote_ident(a.attname), ', ') filter (where a.attgenerated = '' and a.attidentity = '')
               as columns,
           string_agg(quote_ident(a.attname), ', ') filter (where a.attnum = any (k.conkey)) as key,
           bool_or(a.attname = 'human_id') as has_human_id
    from pg_class c
    join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
    left join pg_constraint k on k.conrelid = c.oid and k.contype = 'p'
    where c.relnamespace = 'switchboard_private'::regnamespace and c.relkind = 'r'
    group by c.relname having c.relname = 'humans' or bool_or(a.attname in ('human_id', 'endpoint_id'))
    order by array_position('{humans, identities, endpoints, queues}', c.relname), c.relname"""
# These have no foreign keys.
LARGE_TABLES = {"todos", "attempts", "dependencies", "events", "outbox", "queue_statistics", "audit_log"}
LARGE_TABLES |= {"concurrency_keys", "merged_idempotency_keys"}
# Waits for an earlier move that has lost its connection to the proxy, but can still commit on this shard.
LOCK_SHARD = "lock table switchboard_migrations.migration_lock in exclusive mode"


@dataclass(frozen=True)
class Table:
    name: str
    columns: str
    key: str
    has_human_id: bool

    def rows_of(self, person: UUID, shard: Connection) -> str:
        """What follows FROM in a query for the person's rows. The shard is asked for the person's endpoints."""
        if self.name == "humans":
            return f"humans where id = '{person}'"
        if self.has_human_id:
            return f"{self.name} where human_id = '{person}'"
        [(ids,)] = shard.execute("select array(select id from endpoints where human_id = %s)::text", [person])
        return f"{self.name} where endpoint_id = any ('{ids}')"


def move_person(cluster: Cluster, name: str, target_name: str, max_pause: int = 30) -> float | None:
    """Return for how many seconds the person's calls had to wait, or None if the person was already there."""
    query = "select human_id, route('person', %(name)s) from ask_shards('person', %(name)s)"
    [(person, source_name)] = cluster.proxy.execute(query, {"name": name})
    if person is None:
        raise ApiError("not_found", "No person has this name. See `switchboard cluster list`.")
    try:
        delete_unused_copy(cluster, person)
        if source_name == target_name:
            return None
        paused_seconds = copy_and_switch(cluster, person, source_name, target_name, max_pause)
        delete_unused_copy(cluster, person)
        return paused_seconds
    except errors.Error as error:
        raise ApiError("unavailable", f"The move is not finished: {explain(error)}. Run it again.") from None


def explain(error: errors.Error) -> str:
    if isinstance(error, errors.LockNotAvailable):
        return "an open transaction blocks it"
    if isinstance(error, errors.IdleInTransactionSessionTimeout):
        return "the pause was longer than --max-pause"
    return describe(error) if error.sqlstate else str(error).splitlines()[0]  # a server's message may quote a row


def copy_and_switch(cluster: Cluster, person: UUID, source_name: str, target_name: str, max_pause: int) -> float:
    with cluster.connect_to(source_name) as source, cluster.connect_to(target_name) as target:
        target.execute(f"begin; {LOCK_SHARD}")
        check_shards(source, target, person)
        source.execute("set default_transaction_isolation = 'repeatable read'")  # maintenance is not paused
        with source.transaction():
            copy_large_tables(source, target, person)
        cluster.record_move(person, source_name, copy_on=target_name)
        with cluster.proxy.transaction():
            # The proxy ends the pause by itself if this process or a shard stops responding.
            cluster.proxy.execute(f"set local idle_in_transaction_session_timeout = '{max_pause}s'")
            retry(lambda: lock_person(cluster.proxy, person), LOCK_ERRORS)
            locked_at = time.monotonic()
            with source.transaction():
                copy_remaining_rows(source, target, person)
            cluster.record_move(person, target_name, copy_on=source_name)  # takes effect when the proxy commits
            target.execute("commit")
        return time.monotonic() - locked_at


def check_shards(source: Connection, target: Connection, person: UUID) -> None:
    check_version(source)
    check_version(target)
    if not has_person(source, person) or has_person(target, person):
        raise outdated_proxy_error()
    query = "select b.login from bound_logins b join endpoints e on e.id = b.endpoint_id where e.human_id = %s"
    for (login,) in source.execute(query, [person]):
        if not target.execute("select from pg_roles where rolname = %s", [login]).rowcount:
            raise ApiError("conflict", f"The new shard does not have the login {login}. Create it there, or unbind it.")


def lock_person(proxy: Connection, person: UUID) -> None:
    with proxy.transaction():  # a savepoint, so that it can be tried again
        proxy.execute("set local lock_timeout = '500ms'")  # new calls wait behind this request
        proxy.execute("select pg_advisory_xact_lock(person_lock(%s))", [person])


def copy_large_tables(source: Connection, target: Connection, person: UUID) -> None:
    """Copy the rows and record the xmin of each, so that copy_remaining_rows can find those that have changed."""
    for table in read_tables(source):
        rows = table.rows_of(person, source)
        target.execute(f"delete from {rows}")  # a call that was cut off during an earlier move may have left rows
        if table.name in LARGE_TABLES:
            source.execute(f"create temp table copied_{table.name} as select {table.key}, xmin as version from {rows}")
            copy(source, f"select {table.columns} from {rows}", target, f"{table.name} ({table.columns})")


def copy_remaining_rows(source: Connection, target: Connection, person: UUID) -> None:
    for table in read_tables(source):
        rows = table.rows_of(person, source)
        if table.name in LARGE_TABLES:
            changed = f"changed_{table.name}"
            source.execute(f"""
                create temp table {changed} as select {table.key}
                from copied_{table.name} copied
                full join (select {table.key}, xmin as version from {rows}) latest using ({table.key})
                where copied.version is distinct from latest.version""")
            target.execute(f"create temp table {changed} as select {table.key} from {table.name} limit 0")
            copy(source, f"table {changed}", target, changed)
            rows = f"{table.name} where ({table.key}) in (table {changed})"
            target.execute(f"delete from {rows}")
        copy(source, f"select {table.columns} from {rows}", target, f"{table.name} ({table.columns})")


def copy(source: Connection, query: str, target: Connection, table: str) -> None:
    with (
        source.cursor().copy(f"copy ({query}) to stdout") as reader,
        target.cursor().copy(f"copy {table} from stdin") as writer,
    ):
        for row in reader:
            writer.write(row)


def delete_unused_copy(cluster: Cluster, person: UUID) -> None:
    query = "select shard, copy_on from moves where human_id = %s and copy_on is not null"
    if not (move := cluster.proxy.execute(query, [person]).fetchone()):
        return
    used_name, unused_name = move
    with cluster.connect_to(used_name) as used, cluster.connect_to(unused_name) as unused:
        if not has_person(used, person):
            raise outdated_proxy_error()
        retry(lambda: delete_person(cluster.proxy, unused, person), (errors.DeadlockDetected,))
    cluster.record_move(person, used_name, copy_on=None)


def delete_person(proxy: Connection, shard: Connection, person: UUID) -> None:
    with shard.transaction():
        shard.execute("set local idle_in_transaction_session_timeout = '30s'")  # maintenance is waiting
        shard.execute(LOCK_SHARD)
        shard.execute("select from maintenance_jobs for update")  # a running job could add rows for this person
        # If this fails, the lock of open_cluster is lost, and another command may have moved the person back here.
        proxy.execute("select")
        for table in reversed(read_tables(shard)):
            shard.execute(f"delete from {table.rows_of(person, shard)}")


def read_tables(shard: Connection) -> list[Table]:
    return shard.cursor(row_factory=class_row(Table)).execute(TABLES).fetchall()


def has_person(shard: Connection, person: UUID) -> bool:
    return shard.execute("select from humans where id = %s", [person]).rowcount == 1


def outdated_proxy_error() -> ApiError:
    return ApiError("conflict", f"The proxy and the shards disagree about where this person is. See {DOCS}/cluster.md.")
