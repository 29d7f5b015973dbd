"""The pages. Each function gets the parameters of its path and returns the variables of its template.

Live updates compare these variables, so they must not contain the current time.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from switchboard.board import overview
from switchboard.board.visit import Visit
from switchboard.operations import Json


@dataclass(frozen=True)
class Page:
    path: str
    template: str
    function: Callable[..., Awaitable[Json]]

    async def load(self, visit: Visit) -> Json:
        """Every template also gets the operator's endpoints, their slugs by id, and the number of problems."""
        common = await visit.call("list_endpoints")
        slugs = {endpoint["id"]: endpoint["slug"] for endpoint in common["endpoints"]}
        data = await self.function(visit, **visit.request.path_params)
        if "problem_count" not in data:
            common["problem_count"] = (await overview.top_problems(visit, max_age=5))["total"]
        return common | {"slugs": slugs} | data


async def todos(visit: Visit) -> Json:
    return await visit.call_with_query("list_todos", "search", "endpoint", "queue", "state", "status", "before")


async def todo(visit: Visit, id: str) -> Json:
    return await visit.call("get_todo", id=id) | await visit.call("todo_history", id=id)


async def endpoints(_: Visit) -> Json:
    return {}


async def endpoint(visit: Visit, slug: str) -> Json:
    return (
        await visit.call("get_endpoint", endpoint=slug)
        | await visit.call("list_webhooks", endpoint=slug)
        | await visit.call("list_notify_hooks", endpoint=slug)
    )


async def webhooks(visit: Visit) -> Json:
    return await visit.call("list_webhooks")


async def deliveries(visit: Visit) -> Json:
    return await visit.call_with_query("list_events", "endpoint", "webhook", "before")


async def refused_deliveries(visit: Visit) -> Json:
    return await visit.call_with_query("list_refused_deliveries", "endpoint", "before")


async def delivery(visit: Visit, id: str) -> Json:
    return await visit.call_with_query("read_event", "offset", id=id) | await visit.call("get_event", id=id)


async def hooks(visit: Visit) -> Json:
    return await visit.call("list_notify_hooks")


async def audit(visit: Visit) -> Json:
    return await visit.call_with_query("list_audit", "endpoint", "subject", "before")


async def health(visit: Visit) -> Json:
    return await visit.call("get_health")


async def sessions(visit: Visit) -> Json:
    return await visit.call("list_sessions")


PAGES = [
    Page("/", "overview.html", overview.overview),
    Page("/problems", "problems.html", overview.problems),
    Page("/queues", "queues.html", overview.queues),
    Page("/queues/{slug}/{name}", "queue.html", overview.queue),
    Page("/todos", "todos.html", todos),
    Page("/todos/{id}", "todo.html", todo),
    Page("/endpoints", "endpoints.html", endpoints),
    Page("/endpoints/{slug}", "endpoint.html", endpoint),
    Page("/webhooks", "webhooks.html", webhooks),
    Page("/deliveries", "deliveries.html", deliveries),
    Page("/deliveries/refused", "refused_deliveries.html", refused_deliveries),
    Page("/deliveries/{id}", "delivery.html", delivery),
    Page("/hooks", "hooks.html", hooks),
    Page("/audit", "audit.html", audit),
    Page("/health", "health.html", health),
    Page("/sessions", "sessions.html", sessions),
]
