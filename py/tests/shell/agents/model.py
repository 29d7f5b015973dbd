"""A scripted model on loopback, with the streaming APIs of Anthropic, OpenAI and Google.

A script is a function that gets a Conversation and returns a ToolCall, or the text that ends the turn.
"""

import json
import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from uuid import uuid4


@dataclass
class Conversation:
    tools: dict[str, str]  # For each tool of Switchboard, the name under which the agent offers it.
    results: list[str]  # The results of all tool calls so far.
    request: dict  # The whole request, in the format of the API.


@dataclass
class ToolCall:
    name: str
    arguments: dict = field(default_factory=dict)


def switchboard_tools(names):
    return {name.partition("switchboard")[2].lstrip("_."): name for name in names if "switchboard" in name}


def text_of(content):
    return content if isinstance(content, str) else "\n".join(block.get("text", "") for block in content)


class Anthropic:
    def read(self, request):
        contents = [message["content"] for message in request["messages"]]
        blocks = [block for content in contents if isinstance(content, list) for block in content]
        results = [text_of(block["content"]) for block in blocks if block["type"] == "tool_result"]
        return Conversation(switchboard_tools(tool["name"] for tool in request.get("tools", [])), results, request)

    def events(self, reply):
        if isinstance(reply, ToolCall):
            block = {"type": "tool_use", "id": f"toolu_{uuid4().hex}", "name": reply.name, "input": {}}
            delta = {"type": "input_json_delta", "partial_json": json.dumps(reply.arguments)}
            reason = "tool_use"
        else:
            block = {"type": "text", "text": ""}
            delta = {"type": "text_delta", "text": reply}
            reason = "end_turn"
        usage = {"input_tokens": 1, "output_tokens": 1}
        message = {"id": f"msg_{uuid4().hex}", "type": "message", "role": "assistant", "model": "scripted"}
        yield {"type": "message_start", "message": message | {"content": [], "usage": usage}}
        yield {"type": "content_block_start", "index": 0, "content_block": block}
        yield {"type": "content_block_delta", "index": 0, "delta": delta}
        yield {"type": "content_block_stop", "index": 0}
        yield {"type": "message_delta", "delta": {"stop_reason": reason}, "usage": usage}
        yield {"type": "message_stop"}


class OpenAI:
    def read(self, request):
        namespaces = [tool for tool in request.get("tools", []) if tool["type"] == "namespace"]
        names = [f"{namespace['name']}.{tool['name']}" for namespace in namespaces for tool in namespace["tools"]]
        results = [text_of(item["output"]) for item in request["input"] if item["type"] == "function_call_output"]
        return Conversation(switchboard_tools(names), results, request)

    def events(self, reply):
        if isinstance(reply, ToolCall):
            namespace, name = reply.name.split(".")
            item = {"type": "function_call", "call_id": uuid4().hex, "namespace": namespace, "name": name}
            item["arguments"] = json.dumps(reply.arguments)
        else:
            item = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": reply}]}
        yield {"type": "response.output_item.done", "item": item}
        yield {"type": "response.completed", "response": {"id": uuid4().hex}}


class Google:
    def read(self, request):
        names = [tool["name"] for group in request.get("tools", []) for tool in group["functionDeclarations"]]
        parts = [part for content in request["contents"] for part in content["parts"]]
        responses = [part["functionResponse"]["response"] for part in parts if "functionResponse" in part]
        results = [response.get("output") or response["error"] for response in responses]
        return Conversation(switchboard_tools(names), results, request)

    def events(self, reply):
        if isinstance(reply, ToolCall):
            part = {"functionCall": {"name": reply.name, "args": reply.arguments}}
        else:
            part = {"text": reply}
        yield {"candidates": [{"content": {"role": "model", "parts": [part]}, "finishReason": "STOP"}]}


APIS = {"/messages": Anthropic(), "/responses": OpenAI(), ":streamGenerateContent": Google()}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        for suffix, api in APIS.items():
            if self.path.partition("?")[0].endswith(suffix):
                return self.send_events(api.events(self.server.reply(api.read(json.loads(body)))))
        return self.send_error(404)

    def send_events(self, events):
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        for event in events:
            name = f"event: {event['type']}\n" if "type" in event else ""
            self.wfile.write(f"{name}data: {json.dumps(event)}\n\n".encode())


class Model(ThreadingHTTPServer):
    def __init__(self, script):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script = script
        self.conversations = []

    def reply(self, conversation):
        if not conversation.tools and not conversation.results and "still connecting" in str(conversation.request):
            return ToolCall("ToolSearch", {"query": "switchboard"})  # An interactive Claude Code asks for this.
        if not conversation.tools:  # Agents also ask for other things, such as a title for the session.
            return "No Switchboard tools were offered."
        self.conversations.append(conversation)
        return self.script(conversation)


@contextmanager
def scripted_model(script):
    with Model(script) as model:
        threading.Thread(target=model.serve_forever, daemon=True).start()
        try:
            yield model
        finally:
            model.shutdown()
