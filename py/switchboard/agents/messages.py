"""The requests and results of the MCP SDK, as tools and tasks use them."""

from typing import Any

import mcp_types as types
from mcp.server import ServerRequestContext
from starlette.requests import Request

from switchboard.agents.size import fit_response, to_text
from switchboard.operations import Json

Context = ServerRequestContext[Any, Request]


def http_request(context: Context) -> Request:
    assert context.request is not None
    return context.request


def tool_result(response: Json) -> types.CallToolResult:
    fit_response(response)
    text = to_text(response)
    return types.CallToolResult(
        content=[types.TextContent(text=text)], structured_content=response, is_error="error" in response
    )
