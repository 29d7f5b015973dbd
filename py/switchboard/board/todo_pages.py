"""The list of todos, and the pages of one todo."""

from contextlib import suppress

from switchboard.board.json_view import fitting_prefix
from switchboard.board.visit import Visit
from switchboard.errors import ApiError
from switchboard.operations import Json

FILTERS = "search", "endpoint", "queue", "state", "status"


async def todos(visit: Visit) -> Json:
    query = visit.request.query_params
    filters = {name: value for name in FILTERS if (value := query.get(name, "").strip())}
    arguments = filters | {"sort": query.get("sort"), "before": query.get("before")}
    max_age = 5 if "search" in filters else 0  # a search costs too much to repeat every second
    return await visit.call_cached(max_age, "list_todos", **arguments) | {"filters": filters}


async def todo(visit: Visit, id: str) -> Json:
    page = await visit.call("get_todo", id=id) | await visit.call("todo_history", id=id, limit=12)
    page["endpoint"] = (await visit.call("get_endpoint", endpoint=page["todo"]["endpoint"]))["endpoint"]
    if event_id := page["todo"].get("event_id"):
        with suppress(ApiError):  # a delivery can be deleted before its todo
            page |= await visit.call("get_event", id=event_id)
    titles: Json = {}
    for blocking in page["todo"].get("blocked_by", []):
        if blocking["status"] != "deleted" and page["todo"].get("blocked_on") != "key":
            found = await visit.call_cached(30, "list_todos", search=blocking["id"])  # without the payload
            titles |= {other["id"]: other["title"] for other in found["todos"]}
    return page | {"titles": titles}


async def todo_field(visit: Visit, id: str, field: str) -> Json:
    """A long field, such as the payload, as JSON text in pieces."""
    piece = await visit.call_with_query("get_todo", "offset", id=id, field=field)
    start = (piece["next_offset"] or piece["length"]) - len(piece["text"])
    text = fitting_prefix(piece["text"], 40_000)
    return {"id": id, "field": field, "text": text, "start": start, "end": start + len(text), "length": piece["length"]}
