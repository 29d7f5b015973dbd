"""Maintenance in pg_cron."""

import pytest

from servers import lock
from switchboard.migrations import migrate

from .support import JOBS, Session


@pytest.mark.slow
def test_each_maintenance_function_has_one_working_job(cron_database_url: str) -> None:
    with lock("roles"):
        migrate(cron_database_url)  # A second migration must not add jobs.
    with Session.open(cron_database_url) as db:
        jobs = db.rows("select jobname, schedule, command from cron.job where active and database = current_database()")
        frequent = [name for name, schedule, _ in jobs if schedule in ("30 seconds", "* * * * *")]
        assert sorted(frequent) == [f"switchboard {job}" for job in JOBS]

        for name, _, command in jobs:
            with db.transaction(force_rollback=True):
                # Makes all jobs late, and keeps pg_cron from running them meanwhile.
                db.execute("update switchboard_private.maintenance_jobs set last_run_at = null")
                db.execute(f"set local search_path = ''; {command}")
                late = db.column("select switchboard_server.due_jobs()")
                assert late == [job for job in JOBS if name != f"switchboard {job}"]
