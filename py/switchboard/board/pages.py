"""The pages. Each is a function and a template with the same name.

The function gets the parameters of the path and returns the variables of the template.
Live updates compare these variables, so they must not contain the current time.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from switchboard.board.queue_pages import overview, problems, queue, queues, top_problems
from switchboard.board.todo_pages import todo, todo_field, todos
from switchboard.board.visit import Visit
from switchboard.errors import ApiError
from switchboard.operations import Json


@dataclass(frozen=True)
class Page:
    path: str
    function: Callable[..., Awaitable[Json]]

    @property
    def template(self) -> str:
        return f"{self.function.__name__}.html"

    async def load(self, visit: Visit) -> Json:
        """Every template also gets the operator's endpoints, their slugs by id, and the number of problems."""
        common = {"endpoints": (await visit.call("list_endpoints"))["endpoints"]}  # only the first page
        slugs = {endpoint["id"]: endpoint["slug"] for endpoint in common["endpoints"]}
        data = await self.function(visit, **visit.request.path_params)
        if "problem_count" not in data:
            common["problem_count"] = (await top_problems(visit, max_age=10))["total"]
        return common | {"slugs": slugs} | data


async def endpoints(visit: Visit) -> Json:
    return await visit.call_with_query("list_endpoints", "before")


async def endpoint(visit: Visit, slug: str) -> Json:
    return (
        await visit.call("get_endpoint", endpoint=slug)
        | await visit.call("list_webhooks", endpoint=slug)
        | await visit.call("list_notify_hooks", endpoint=slug)
        | await visit.call("list_queues", endpoint=slug)
        | await visit.call("list_claims", endpoint=slug, limit=6)
        | {"next_before": None}  # it would be that of any of these lists
    )


async def endpoint_settings(visit: Visit, slug: str) -> Json:
    return await visit.call("get_endpoint", endpoint=slug)


async def schedules(visit: Visit) -> Json:
    return await visit.call_with_query("list_schedules", "before")


async def schedule(visit: Visit, slug: str, name: str) -> Json:
    return await visit.call("get_schedule", endpoint=slug, name=name)


async def webhooks(visit: Visit) -> Json:
    return await visit.call_with_query("list_webhooks", "before")


async def webhook(visit: Visit, id: str) -> Json:
    response = await visit.call("get_webhook", id=id)
    receiving = [row["endpoint"] for row in (response["webhook"], *response["routes"])]
    candidates = await endpoints_with_queue(visit, response["webhook"]["queue"])
    return (
        response
        | await visit.call("list_events", webhook=id, limit=10)
        | await visit.call("list_refused_deliveries", webhook=id, limit=3)
        | {"targets": [slug for slug in candidates if slug not in receiving]}
    )


async def endpoints_with_queue(visit: Visit, name: str) -> list[str]:
    response = await visit.call("list_endpoints")
    return [row["slug"] for row in response["endpoints"] if row["active"] and name in row["queues"]]


async def deliveries(visit: Visit) -> Json:
    return await visit.call_with_query("list_events", "endpoint", "webhook", "before")


async def refused_deliveries(visit: Visit) -> Json:
    refused = await visit.call_with_query("list_refused_deliveries", "endpoint", "webhook", "before")
    return refused | {"webhooks": (await visit.call("list_webhooks"))["webhooks"]}


async def quarantine(visit: Visit) -> Json:
    return await visit.call_with_query(
        "list_todos", "endpoint", "before", queue="quarantine", state="pending", limit=25
    )


async def delivery(visit: Visit, id: str) -> Json:
    response = await visit.call_with_query("read_event", "offset", id=id) | await visit.call("get_event", id=id)
    targets = await endpoints_with_queue(visit, response["event"]["queue"])
    return response | await visit.call("list_webhooks") | {"targets": targets}


async def hooks(visit: Visit) -> Json:
    return await visit.call_with_query("list_notify_hooks", "before")


async def hook(visit: Visit, id: str) -> Json:
    page: Json = {"next_before": None}
    while "next_before" in page:
        page = await visit.call("list_notify_hooks", before=page["next_before"])
        for row in page["hooks"]:
            if row["id"] == id:
                return {"hook": row} | await visit.call_with_query("list_hook_calls", "before", id=id)
    raise ApiError("not_found", "You have no notify hook with this id.")


async def audit(visit: Visit) -> Json:
    query = visit.request.query_params
    filters = {name: query.get(name, "").strip() for name in ("endpoint", "subject", "credential", "operation")}
    max_age = 10 if filters["credential"] or filters["operation"] else 0  # these filters may read the whole log
    return await visit.call_cached(max_age, "list_audit", **filters, before=query.get("before"))


async def health(visit: Visit) -> Json:
    return await visit.call("get_health")


async def sessions(visit: Visit) -> Json:
    return await visit.call("list_sessions") | await visit.call_with_query("list_tokens", "before")


PAGES = [
    Page("/", overview),
    Page("/problems", problems),
    Page("/queues", queues),
    Page("/queues/{slug}/{name}", queue),
    Page("/todos", todos),
    Page("/todos/{id}", todo),
    Page("/todos/{id}/{field}", todo_field),
    Page("/schedules", schedules),
    Page("/schedules/{slug}/{name}", schedule),
    Page("/endpoints", endpoints),
    Page("/endpoints/{slug}", endpoint),
    Page("/endpoints/{slug}/settings", endpoint_settings),
    Page("/webhooks", webhooks),
    Page("/webhooks/{id}", webhook),
    Page("/deliveries", deliveries),
    Page("/deliveries/refused", refused_deliveries),
    Page("/deliveries/quarantine", quarantine),
    Page("/deliveries/{id}", delivery),
    Page("/hooks", hooks),
    Page("/hooks/{id}", hook),
    Page("/audit", audit),
    Page("/health", health),
    Page("/sessions", sessions),
]
