"""A connection pool that runs each statement in its own transaction and reports failures as ApiError."""

import asyncio
import json
import logging
import math
import re
import select
import sys
import time
from contextlib import AsyncExitStack
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet, WeakValueDictionary

import psycopg
from psycopg import AsyncConnection, AsyncCursor
from psycopg.abc import Params, QueryNoTemplate
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.sql import Identifier
from psycopg.types.json import set_json_loads
from psycopg_pool import AsyncConnectionPool

from switchboard.errors import CODE_BY_SQLSTATE, ApiError

log = logging.getLogger(__name__)

POOL_WAIT_SECONDS = 3
CONNECTION_DEFAULTS = {
    "application_name": "switchboard",
    "connect_timeout": 5,
    "keepalives_idle": 10,
    "keepalives_interval": 5,
    "keepalives_count": 3,
}
# PostgreSQL refuses \u0000 (22P05), and NaN or half a surrogate pair (22P02). psycopg refuses NUL without a SQLSTATE.
UNSTORABLE = {"22P05", "22P02", None}
IS_PROXY = "select to_regnamespace('switchboard_remote') is not null"
DIGITS_TO_ZERO = bytes.maketrans(b"123456789", b"0" * 9)

Row = tuple[Any, ...]


class Share(NamedTuple):
    """Whose part of the server's capacity a request uses."""

    person_id: str
    endpoint_id: str = ""  # empty for an operator


ANONYMOUS = Share("")


class Database:
    def __init__(self, url: str, pool_size: int, timeout_seconds: int = 10, listen_url: str = "") -> None:
        self._timeout_seconds = timeout_seconds
        self._shares: WeakValueDictionary[Share | str, asyncio.Semaphore] = WeakValueDictionary()
        self._behind_pooler: WeakSet[AsyncConnection] = WeakSet()
        self._used_at: WeakKeyDictionary[AsyncConnection, float] = WeakKeyDictionary()
        self._url = url
        self._listen_url = listen_url
        self.pool = AsyncConnectionPool(
            kwargs=connection_parameters(url),
            min_size=1,
            max_size=pool_size,
            timeout=POOL_WAIT_SECONDS,
            reconnect_timeout=1,  # no long backoff: the next statement starts a new attempt
            configure=self._configure,
            check=self._check,
            open=False,
        )

    async def rows(self, query: QueryNoTemplate, *parameters: object, share: Share | None = None) -> list[Row]:
        try:
            # statement_timeout comes first. This timeout is for a server that has stopped responding.
            async with asyncio.timeout(2 * self._timeout_seconds), AsyncExitStack() as stack:
                if share:
                    await self._wait_for_share(share, stack)
                connection = await stack.enter_async_context(self.pool.connection())
                cursor = await self._execute(connection, query, parameters)
                self._used_at[connection] = time.monotonic()
                return await cursor.fetchall()
        except psycopg.errors.InsufficientPrivilege:
            login = Identifier(connection.info.user).as_string()
            log.error("Permission denied. As an administrator, run: GRANT switchboard_server TO %s;", login)
            raise ApiError("unavailable", "The server lacks a privilege in the database. See its log.") from None
        except (psycopg.Error, TimeoutError) as error:
            raise to_api_error(error) from None

    async def value(self, query: QueryNoTemplate, *parameters: object, share: Share | None = None) -> Any:
        return (await self.rows(query, *parameters, share=share))[0][0]

    async def connect_for_listen(self, shard_address: str = "") -> AsyncConnection:
        """Open a connection for LISTEN, outside the pool."""
        url = self._listen_url or self._url
        if shard_address:
            url = shard_url(url, shard_address)
        return await AsyncConnection.connect(**connection_parameters(url))

    async def can_listen(self, connection: AsyncConnection) -> bool:
        """In transaction mode, a pooler would send the notifications to other clients. Its mode cannot be detected."""
        return bool(self._listen_url) or not await is_behind_pooler(connection)

    async def _wait_for_share(self, share: Share, stack: AsyncExitStack) -> None:
        """An endpoint gets at most half of the pool and a person three quarters, which leaves room for others."""
        async with asyncio.timeout(POOL_WAIT_SECONDS):
            for key, part in (share, 0.5), (share.person_id, 0.75):
                size = max(int(self.pool.max_size * part), 1)
                await stack.enter_async_context(self._shares.setdefault(key, asyncio.Semaphore(size)))

    async def _execute(self, connection: AsyncConnection, query: QueryNoTemplate, parameters: Params) -> AsyncCursor:
        if connection not in self._behind_pooler:
            return await connection.execute(query, parameters)
        # Other clients share the session, so the settings must end with the transaction.
        async with connection.pipeline():  # one transaction and one round trip
            await connection.execute("set transaction_isolation = 'read committed'")
            await connection.execute("select set_config('statement_timeout', %s, true)", [f"{self._timeout_seconds}s"])
            return await connection.execute(query, parameters)

    async def _configure(self, connection: AsyncConnection) -> None:
        set_json_loads(parse_json, connection)
        if await is_behind_pooler(connection):
            self._behind_pooler.add(connection)
            return
        await connection.execute("set default_transaction_isolation = 'read committed'")
        await connection.execute("select set_config('statement_timeout', %s, false)", [f"{self._timeout_seconds}s"])

    async def _check(self, connection: AsyncConnection) -> None:
        """Save the round trip if the connection has just worked, and PostgreSQL has not closed it since."""
        if time.monotonic() < self._used_at.get(connection, 0) + 1 and not has_input(connection):
            return
        try:
            await self.pool.check_connection(connection)
        except psycopg.Error:
            await self.pool.drain()  # after a restart of PostgreSQL, the other connections are broken too
            raise


def has_input(connection: AsyncConnection) -> bool:
    sockets = select.poll()
    sockets.register(connection, select.POLLIN)
    return bool(sockets.poll(0))


async def is_behind_pooler(connection: AsyncConnection) -> bool:
    """At login, a pooler such as PgBouncer reports a process id that differs from PostgreSQL's."""
    cursor = await connection.execute("select pg_backend_pid()")
    return await cursor.fetchone() != (connection.info.backend_pid,)


def connection_parameters(url: str) -> dict[str, Any]:
    return {
        **CONNECTION_DEFAULTS,
        **conninfo_to_dict(url, client_encoding="UTF8"),
        "autocommit": True,
        "prepare_threshold": None,  # prepared statements fail behind a pooler, and after some migrations
    }


def shard_url(proxy_url: str, address: str) -> str:
    """The address of a shard, with the login that is used for the proxy."""
    keys = ("user", "password", "passfile", "sslcert", "sslkey")
    return make_conninfo(address, **{key: value for key, value in conninfo_to_dict(proxy_url).items() if key in keys})


def parse_json(text: str | bytes) -> Any:
    """jsonb stores numbers that are too large for most JSON parsers. Pass those on as strings."""
    data = text.encode() if isinstance(text, str) else text
    if b"0" * sys.float_info.max_10_exp in data.translate(DIGITS_TO_ZERO):
        return json.loads(data, parse_int=parse_number, parse_float=parse_number)
    return json.loads(data)  # much faster


def parse_number(text: str) -> int | float | str:
    if math.isinf(float(text)):
        return text
    return float(text) if "." in text else int(text)


def describe(error: psycopg.Error | TimeoutError) -> str:
    """Say what failed and where. PostgreSQL's own message is left out, because it may quote a payload or secret."""
    if isinstance(error, psycopg.errors.InvalidSchemaName | psycopg.errors.UndefinedFunction):
        return "the schema is missing or out of date. Run `switchboard migrate`."
    if isinstance(error, psycopg.errors.InsufficientPrivilege):
        return "permission denied. Run `switchboard doctor`."
    if isinstance(error, psycopg.Error) and error.sqlstate:
        calls = re.findall(r"^PL/pgSQL function ([\w.]+)\(.*\) line (\d+)", error.diag.context or "", re.MULTILINE)
        return f"{type(error).__name__} ({error.sqlstate})" + "".join(f" in {name}:{line}" for name, line in calls)
    return type(error).__name__


def to_api_error(error: psycopg.Error | TimeoutError) -> ApiError:
    if isinstance(error, psycopg.Error) and error.sqlstate in CODE_BY_SQLSTATE:
        details = json.loads(error.diag.message_detail or "{}")
        return ApiError(CODE_BY_SQLSTATE[error.sqlstate], error.diag.message_primary or "", details)
    if isinstance(error, psycopg.DataError) and error.sqlstate in UNSTORABLE:
        return ApiError("invalid_argument", "A value cannot be stored. Remove NUL characters and non-finite numbers.")
    log.error("Database call failed: %s", describe(error))
    if isinstance(error, psycopg.OperationalError | psycopg.errors.ReadOnlySqlTransaction | TimeoutError):
        return ApiError("unavailable", "The database is busy or unavailable. Try again in a few seconds.")
    return ApiError("internal", "The request failed because of an internal error.")
