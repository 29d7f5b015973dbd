"""The tasks extension of MCP: claim_next responds with a task, and the client polls it. See api/tasks.sql."""

from datetime import datetime, timedelta
from typing import Any

import mcp_types as types
from mcp import MCPError
from mcp.server import Server
from mcp_types.version import HANDSHAKE_PROTOCOL_VERSIONS
from psycopg.types.json import Jsonb

from switchboard.agents.messages import Context, http_request, tool_result
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.operations import Caller, Json, order_keys

EXTENSION = "io.modelcontextprotocol/tasks"
POLL_MILLISECONDS = 2000


class TaskParams(types.RequestParams):
    task_id: str


class Tasks:
    def __init__(self, database: Database) -> None:
        self._database = database

    def register(self, server: Server[Any]) -> None:
        server.extensions[EXTENSION] = {}
        for method in "tasks/get", "tasks/cancel", "tasks/update":
            server.add_request_handler(method, TaskParams, self._handle)

    async def open(self, caller: Caller, arguments: Json) -> Json | None:
        """Return the result that starts a task, or None if the task cannot be stored."""
        query = "select switchboard_server.open_task(%s, %s)"
        try:
            task = await self._database.value(query, caller.credential, Jsonb(arguments), share=caller.share)
        except ApiError:
            return None
        return format_task(task) | {"resultType": "task"} if task else None

    async def _handle(self, context: Context, params: TaskParams) -> Json:
        check_request(context, params)
        caller = http_request(context).state.caller
        query = "select switchboard_server.call_task(%s, %s, %s)"
        try:
            task = await self._database.value(
                query, caller.credential, context.method, params.task_id, share=caller.share
            )
        except ApiError as error:
            code = types.INVALID_PARAMS if error.code == "not_found" else types.INTERNAL_ERROR
            raise MCPError(code, str(error), error.body()) from None
        result = format_task(task) if context.method == "tasks/get" else {}
        return result | {"resultType": "complete"}


def supports_tasks(context: Context) -> bool:
    """A client declares the extension in each request."""
    if context.protocol_version in HANDSHAKE_PROTOCOL_VERSIONS:
        return False
    return context.session.check_client_capability(types.ClientCapabilities(extensions={EXTENSION: {}}))


def check_request(context: Context, params: TaskParams) -> None:
    if not supports_tasks(context):
        details: Json = {"requiredCapabilities": {"extensions": {EXTENSION: {}}}}
        raise MCPError(types.MISSING_REQUIRED_CLIENT_CAPABILITY, f"Declare the extension {EXTENSION}.", details)
    if http_request(context).headers.get("mcp-name") != params.task_id:
        raise MCPError(types.HEADER_MISMATCH, "Send the taskId in the header Mcp-Name.")


def format_task(row: Json) -> Json:
    kept_for = datetime.fromisoformat(row["keep_until"]) - datetime.fromisoformat(row["created_at"])
    task = {
        "taskId": row["id"],
        "status": row["status"],
        "createdAt": row["created_at"],
        "lastUpdatedAt": row["ended_at"] or row["created_at"],
        "ttlMs": kept_for // timedelta(milliseconds=1),
        "pollIntervalMs": POLL_MILLISECONDS,
    }
    if response := row["response"]:
        task["result"] = tool_result(order_keys(response)).model_dump(mode="json", by_alias=True, exclude_none=True)
    return task
