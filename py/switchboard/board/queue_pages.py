"""The overview and the pages about queues."""

from switchboard.board.visit import Visit
from switchboard.operations import Json

QUEUES_ON_OVERVIEW = 10
QUEUES_PER_PAGE = 30


async def overview(visit: Visit) -> Json:
    data = await top_problems(visit) | await read_queues(visit) | await visit.call("list_claims", limit=6)
    rows = data["queues"]
    busiest = sorted(rows, key=lambda row: -row["pending"] - row["claimed"] - row["completed"])[:QUEUES_ON_OVERVIEW]
    shown = [row for row in rows if row in busiest]
    return data | {"queues": shown, "all_queues": rows, "problem_count": data["total"]}


async def problems(visit: Visit) -> Json:
    return await visit.call_with_query("list_problems", "endpoint", "queue", limit=10)


async def queues(visit: Visit) -> Json:
    data = await read_queues(visit)
    after = visit.request.query_params.get("after", "").split("/")
    rows = [row for row in data["queues"] if [row["endpoint"], row["queue"]] > after]
    return data | {"queues": rows[:QUEUES_PER_PAGE], "has_more": len(rows) > QUEUES_PER_PAGE}


async def queue(visit: Visit, slug: str, name: str) -> Json:
    scope = {"endpoint": slug, "queue": name}
    return (
        await visit.call("get_admission_policy", **scope)
        | await visit.call("list_problems", **scope, limit=3)
        | await visit.call("list_claims", **scope, limit=6)
        | await read_queues(visit, slug, name)
        | {"slug": slug, "name": name}
    )


async def top_problems(visit: Visit, max_age: float = 0) -> Json:
    return await visit.call_cached(max_age, "list_problems", limit=3)


async def read_queues(visit: Visit, slug: str | None = None, name: str | None = None) -> Json:
    """The statistics of the chosen period, and the queues with their throughput in it."""
    period = visit.request.query_params.get("period")
    statistics = await visit.call_cached(30, "get_statistics", endpoint=slug, queue=name, period=period)
    throughput = {(row["endpoint"], row["queue"]): row for row in statistics["throughput"]}
    page = await visit.call_with_query("list_queues", "before", endpoint=slug, queue=name)
    rows = [row | throughput.get((row["endpoint"], row["queue"]), {"completed": 0}) for row in page["queues"]]
    return statistics | page | {"queues": rows}
