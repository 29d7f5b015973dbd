"""The requests and results of the MCP SDK, as tools and tasks use them."""

import json
from typing import Any

import mcp_types as types
from mcp.server import ServerRequestContext
from starlette.requests import Request

from switchboard.operations import Json

Context = ServerRequestContext[Any, Request]


def http_request(context: Context) -> Request:
    assert context.request is not None
    return context.request


def tool_result(answer: Json) -> types.CallToolResult:
    text = json.dumps(answer, ensure_ascii=False, separators=(",", ":"))
    return types.CallToolResult(
        content=[types.TextContent(text=text)], structured_content=answer, is_error="error" in answer
    )
