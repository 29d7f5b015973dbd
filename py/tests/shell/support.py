"""Clients for the tests: an administrator in SQL, an agent that sends raw MCP requests, and webhook senders."""

import base64
import hmac
import json
import os
import socket
import time
from contextlib import contextmanager
from dataclasses import dataclass

import httpx2
import psycopg
from psycopg.types.json import Jsonb

REVISIONS = ["2025-03-26", "2025-06-18", "2025-11-25", "2026-07-28"]
SIGNING_SENDERS = ["github", "gitea", "stripe", "slack", "standard", "cairn"]
TOOLS = ["claim_next", "claim", "heartbeat", "complete", "get_todo", "list_todos", "create_todo", "read_event"]
TOOLS += ["admission_status", "create_webhook", "rotate_webhook"]
KEY = base64.b64encode(b"k" * 32).decode()

http = httpx2.Client(trust_env=False, timeout=30, limits=httpx2.Limits(max_keepalive_connections=0))


def wait_until(condition, seconds=30):
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, "the expected state was not reached"
        time.sleep(0.02)
    return value


def environment(**settings):
    kept = "SWITCHBOARD_CACHE_DIR", "SWITCHBOARD_CONDA_CHANNEL"
    inherited = {name: text for name, text in os.environ.items() if name in kept or not name.startswith("SWITCHBOARD_")}
    return inherited | {f"SWITCHBOARD_{name.upper()}": str(value) for name, value in settings.items()}


def lease(todo):
    return {"id": todo["id"], "lease_token": todo["lease_token"]}


@contextmanager
def start_request(url, headers, body=b""):
    """Send a POST on a socket of its own, and read nothing. The body may be unfinished."""
    url = httpx2.URL(url)
    lines = [f"{name}: {value}" for name, value in ({"host": "localhost"} | headers).items()]
    with socket.create_connection((url.host, url.port), timeout=30) as connection:
        connection.sendall("\r\n".join([f"POST {url.raw_path.decode()} HTTP/1.1", *lines, "", ""]).encode())
        connection.sendall(body)
        yield connection


@dataclass
class Admin:
    connection: psycopg.Connection

    def column(self, query, *parameters):
        return [row[0] for row in self.connection.execute(query, parameters or None)]

    def vend(self, base_url, slug="agent", tools=TOOLS, channels=False, queues=("work",), person=None):
        """Unless an existing person is given, the endpoint gets a new one."""
        if person is None:
            self.column("select switchboard.create_human(%s)", person := f"owner-of-{slug}")
        query = "select credential from switchboard.vend_endpoint(%s, %s, %s, %s, p_channels => %s)"
        [credential] = self.column(query, person, slug, list(queues), tools, channels)
        return Agent(f"{base_url}/mcp/{slug}", credential)

    def create_todo(self, title="A todo", payload=None, slug="agent"):
        query = "select id::text from switchboard.create_todo(%s, 'work', %s, %s)"
        return self.column(query, slug, title, Jsonb(payload or {}))[0]

    def create_open_webhook(self, base_url):
        arguments = Jsonb({"endpoint": "agent", "queue": "work", "source_type": "open"})
        [path] = self.column("select switchboard.run('create_webhook', %s) ->> 'path'", arguments)
        return Sender(base_url + path, None, "open")

    def states(self):
        return self.column("select state::text from switchboard.todos order by 1")

    def sessions(self, condition):
        return self.column(
            f"""select pid from pg_stat_activity
                where datname = current_database() and pid <> pg_backend_pid() and {condition}"""
        )

    def count_calls(self, *names):
        """Make PL/pgSQL functions count their calls. Returns a function that reads the count."""
        self.connection.execute("create sequence public.calls; grant usage on public.calls to public")
        self.connection.execute("set check_function_bodies = off")
        for definition in self.column("select pg_get_functiondef(oid) from pg_proc where proname = any (%s)", [*names]):
            self.connection.execute(definition.replace("\nbegin\n", "\nbegin perform nextval('public.calls');\n", 1))
        return lambda: self.column("select case when is_called then last_value else 0 end from public.calls")[0]

    def replace_function(self, name, body):
        """Give a public function another body, to make it slow or broken."""
        [header] = self.column(
            "select split_part(pg_get_functiondef(oid), 'LANGUAGE', 1) from pg_proc where proname = %s", name
        )
        self.connection.execute(f"{header} language plpgsql as $$ begin {body}; end $$")


@dataclass
class Agent:
    url: str
    credential: str
    revision: str = REVISIONS[-1]
    extensions: tuple[str, ...] = ()

    def request(self, method, params=None, headers=None, request_id=1):
        params = dict(params or {})
        defaults = {
            "Authorization": f"Bearer {self.credential}",
            "Accept": "application/json, text/event-stream",
            "Content-Type": "application/json",
        }
        if self.revision != "2025-03-26" and method != "initialize":
            defaults["MCP-Protocol-Version"] = self.revision
        if self.revision == "2026-07-28":
            name = params.get("name", params.get("taskId"))
            defaults |= {"Mcp-Method": method} | ({} if name is None else {"Mcp-Name": name})
            params["_meta"] = {
                "io.modelcontextprotocol/protocolVersion": self.revision,
                "io.modelcontextprotocol/clientCapabilities": {"extensions": {key: {} for key in self.extensions}},
            }
        message = {"jsonrpc": "2.0", "method": method, "params": params} | ({"id": request_id} if request_id else {})
        return http.build_request("POST", self.url, content=json.dumps(message), headers=defaults | (headers or {}))

    def send(self, *arguments, **options):
        return http.send(self.request(*arguments, **options))

    def result(self, tool, **arguments):
        return self.send("tools/call", {"name": tool, "arguments": arguments}).raise_for_status().json()["result"]

    def call(self, tool, **arguments):
        result = self.result(tool, **arguments)
        answer = json.loads(result["content"][0]["text"])
        assert result["isError"] == ("error" in answer)
        return answer

    def create_webhook(self, source_type="github", **arguments):
        answer = self.call("create_webhook", queue="work", source_type=source_type, **arguments)
        return Sender(answer["url"], answer.get("signing_secret"), source_type, answer["webhook"]["id"])


@dataclass
class Sender:
    url: str
    secret: str | None
    source_type: str = "github"
    webhook_id: str | None = None

    def sign(self, body=None, delivery_id="d1", age=0):
        """Return a body and its headers. The signature is the first header."""
        now = str(int(time.time() - age))
        if body is None:
            body = json.dumps({"id": delivery_id, "event_id": delivery_id, "created_at": int(now)}).encode()

        def digest(prefix=""):
            return hmac.digest(self.secret.encode(), prefix.encode() + body, "sha256").hex()

        match self.source_type:
            case "github":
                headers = {"X-Hub-Signature-256": f"sha256={digest()}", "X-GitHub-Delivery": delivery_id}
            case "gitea":
                headers = {"X-Gitea-Signature": digest(), "X-Gitea-Delivery": delivery_id}
            case "stripe":
                headers = {"Stripe-Signature": f"t={now},v1={digest(f'{now}.')}"}
            case "slack":
                headers = {"X-Slack-Signature": f"v0={digest(f'v0:{now}:')}", "X-Slack-Request-Timestamp": now}
            case "standard":
                key = base64.b64decode(self.secret.removeprefix("whsec_"))
                signature = base64.b64encode(hmac.digest(key, f"{delivery_id}.{now}.".encode() + body, "sha256"))
                headers = {"Webhook-Signature": f"v1,{signature.decode()}"}
                headers |= {"Webhook-Id": delivery_id, "Webhook-Timestamp": now}
            case "cairn":
                headers = {"X-Cairn-Signature": f"sha256={digest()}"}
            case _:
                headers = {"X-Delivery-Id": delivery_id}
        return body, headers | {"Content-Type": "application/json"}

    def deliver(self, body=None, delivery_id="d1", age=0, headers=None):
        body, signed = self.sign(body, delivery_id, age)
        return http.post(self.url, content=body, headers=signed | (headers or {}))
