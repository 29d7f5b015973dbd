"""Runs the maintenance jobs that are late. Without pg_cron, that is all of them."""

import asyncio
import logging
from contextlib import suppress

from psycopg import sql

from switchboard.database import Database
from switchboard.errors import ApiError

log = logging.getLogger(__name__)

INTERVAL_SECONDS = 2


async def run_maintenance(database_url: str) -> None:
    # A separate pool with room for every job: a slow job delays neither requests nor other jobs.
    database = Database(database_url, pool_size=10, timeout_seconds=60)
    jobs: dict[str, asyncio.Task[None]] = {}
    async with database.pool, asyncio.TaskGroup() as tasks:
        while True:
            with suppress(ApiError):  # already logged
                for (name,) in await database.rows("select switchboard_server.due_jobs()"):
                    if name not in jobs or jobs[name].done():
                        jobs[name] = tasks.create_task(run_job(database, name))
            await asyncio.sleep(INTERVAL_SECONDS)


async def run_job(database: Database, name: str) -> None:
    try:
        await database.rows(sql.SQL("select switchboard.{}()").format(sql.Identifier(name)))
    except ApiError as error:
        log.error("Maintenance job %s failed: %s", name, error.code)
