"""/healthz, /readyz and /metrics. The figures come from the database, so every server reports the same ones."""

import asyncio
import hmac
import logging
from dataclasses import dataclass
from importlib.metadata import version

from prometheus_client import CONTENT_TYPE_PLAIN_0_0_4, Metric, generate_latest
from prometheus_client.registry import Collector
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from switchboard.app.tasks import BackgroundTasks
from switchboard.database import Database, Share
from switchboard.errors import ApiError
from switchboard.http.bearer import bearer_token
from switchboard.http.rates import RateLimits

log = logging.getLogger(__name__)

Sample = tuple[str, dict[str, str], float]  # name, labels, value

VERSION = version("switchboard")
TIMEOUT_SECONDS = 5  # Prometheus gives up after ten
COLLECTORS = ["queues", "totals", "admission", "notifications", "maintenance"]
# A name that ends with _total is a counter. The others are gauges.
METRICS = {
    "queue_todos": "Todos that are not done.",
    "queue_oldest_pending_seconds": "How long the oldest todo has been pending.",
    "queue_stalled": "Endpoints on which the queue is stalled.",
    "queue_stall_nudges_total": "Nudges of stalled queues.",
    "queue_stall_ledger_rows": "Queues that were nudged and still have pending todos.",
    "todos_created_total": "Created todos.",
    "todos_claimed_total": "Claims, including retries.",
    "todos_completed_total": "Ended attempts, except those whose lease expired.",
    "todo_leases_expired_total": "Attempts whose lease expired.",
    "todo_attempts_total": "Claims by the number of their attempt.",
    "webhook_deliveries_total": "Deliveries to incoming webhooks.",
    "notify_hook_notifications_total": "Ended calls of notify hooks.",
    "notify_hooks_failing": "Notify hooks whose last call failed.",
    "admission_policies": "Budgets and pauses.",
    "admission_deferred_todos": "Pending todos that a budget or pause holds back.",
    "admission_charged_total": "Claims that were charged to a budget.",
    "admission_refusals_total": "Calls of claim_next that got nothing because of a budget.",
    "maintenance_late": "1 if the job has not run for three minutes.",
    "maintenance_age_seconds": "Time since the job last ran.",
    "metrics_collection_errors_total": "How often this server could not read a collector.",
    "build_info": "The version of this server.",
}


@dataclass
class Scrape(Collector):
    samples: list[Sample]

    def collect(self) -> list[Metric]:
        metrics = {}
        for name, description in METRICS.items():
            kind = "counter" if name.endswith("_total") else "gauge"
            metrics[name] = Metric(f"switchboard_{name.removesuffix('_total')}", description, kind)
        for name, labels, value in self.samples:
            if name in metrics:  # during an upgrade, the database may have more
                metrics[name].add_sample(f"switchboard_{name}", labels, value)
        return list(metrics.values())


class Monitoring:
    def __init__(self, database: Database, tasks: BackgroundTasks, limits: RateLimits, metrics_token: str) -> None:
        self._tasks = tasks
        self._database = database
        self._limits = limits
        self._token = metrics_token
        self._errors = dict.fromkeys(COLLECTORS, 0)
        self.routes = [Route("/healthz", self.health), Route("/readyz", self.ready), Route("/metrics", self.metrics)]

    async def health(self, _: Request) -> Response:
        if failing := self._tasks.failing():
            return JSONResponse({"status": "unavailable", "failing_tasks": failing}, 503)
        return JSONResponse({"status": "ok"})

    async def ready(self, _: Request) -> Response:
        """Late maintenance does not fail the check, because that would take all servers out of service at once."""
        query = """select case when has_function_privilege('switchboard_server.call'::regproc, 'execute')
                          then array(select name from switchboard.jobs where late order by name) end"""
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                late_jobs = await self._database.value(query, share=Share("readyz"))  # anybody can call this
        except (ApiError, TimeoutError):
            late_jobs = None
        if late_jobs is None:
            return JSONResponse({"status": "unavailable"}, 503)
        return JSONResponse({"status": "ok", "late_jobs": late_jobs})

    async def metrics(self, request: Request) -> Response:
        await self._authenticate(request)
        samples: list[Sample] = [("build_info", {"version": VERSION}, 1)]
        for collected in await asyncio.gather(*map(self._collect, COLLECTORS)):
            samples += collected
        for collector, count in self._errors.items():
            samples.append(("metrics_collection_errors_total", {"collector": collector}, count))
        return Response(generate_latest(Scrape(samples)), media_type=CONTENT_TYPE_PLAIN_0_0_4)

    async def _authenticate(self, request: Request) -> None:
        if not self._token:
            raise ApiError("not_found", "Metrics are turned off. Set SWITCHBOARD_METRICS_TOKEN.")
        token = bearer_token(request.headers)
        if not hmac.compare_digest(token.encode("latin-1"), self._token.encode()):
            await self._limits.count_failure(request)
            raise ApiError("unauthenticated", "Send SWITCHBOARD_METRICS_TOKEN as a bearer token.")

    async def _collect(self, collector: str) -> list[Sample]:
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                return await self._database.rows("select name, labels, value from switchboard.metrics(%s)", collector)
        except (ApiError, TimeoutError):
            log.warning("The metrics collector %s failed or took too long.", collector)
            self._errors[collector] += 1
            return []
