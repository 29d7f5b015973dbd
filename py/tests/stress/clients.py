"""The three ways to reach the queue: SQL, MCP and a signed webhook. Each `send` returns an outcome and an answer."""

import json
import time

import httpx2
import psycopg
from psycopg.types.json import Jsonb

from shell.support import Agent, Sender
from stress.journal import UNKNOWN

ENDPOINT = "agent"
JOURNAL_FIELDS = {"id", "lease_token", "claimed_at", "lease_expires_at", "attempt", "state", "created"}


class Client:
    def __init__(self, load, journal):
        self.load, self.journal = load, journal

    def call(self, operation, **arguments):
        """Repeat a call until its outcome is known. Return the answer, or None if there is none or it was refused."""
        while True:
            call_id = self.journal.begin(operation, arguments)
            try:
                outcome, answer = self.send(operation, arguments)
            except httpx2.TransportError:
                outcome, answer = "disconnected", None
            self.journal.end(call_id, outcome, answer and {key: answer[key] for key in JOURNAL_FIELDS & set(answer)})
            if outcome not in UNKNOWN:
                return answer if outcome == "ok" else None
            time.sleep(0.1)


class SqlClient(Client):
    connection = None

    def send(self, operation, arguments):
        if operation == "claim_next" or "lease_token" in arguments:
            arguments = arguments | {"owner": "worker"}  # One name for all, so only the lease token tells them apart.
        parameters = ", ".join(f"p_{name} => %s" for name in arguments)
        values = [Jsonb(value) if isinstance(value, dict) else value for value in arguments.values()]
        return self.query(f"select to_jsonb(f) from switchboard.{operation}('{ENDPOINT}', {parameters}) f", values)

    def query(self, query, values=None):
        try:
            if not self.connection or self.connection.closed:
                self.connection = psycopg.connect(self.load.database_url, autocommit=True, prepare_threshold=None)
            row = self.connection.execute(query, values).fetchone()
            return "ok", row and row[0]
        except psycopg.Error as error:
            if not self.connection or self.connection.closed:
                return "disconnected", None
            if isinstance(error, psycopg.errors.DiskFull):
                return "unavailable", None
            if (error.sqlstate or "").startswith("SB"):
                details = json.loads(error.diag.message_detail)
                return details["code"], details
            self.connection.close()
            return f"{error.sqlstate} ({error.diag.message_primary})" if error.sqlstate else "disconnected", None


class McpClient(Client):
    def send(self, operation, arguments):
        if operation == "claim_next":
            arguments = arguments | {"wait_seconds": self.load.wait_seconds}
        agent = Agent(self.load.mcp_url, self.load.credential)
        response = agent.send("tools/call", {"name": operation, "arguments": arguments})
        if not response.is_success or "result" not in response.json():
            return http_error(response), None
        answer = json.loads(response.json()["result"]["content"][0]["text"])
        if "error" in answer:
            return answer["error"]["code"], answer["error"]
        return "ok", answer.get("todo")


class WebhookClient(Client):
    def send(self, operation, arguments):
        sender = Sender(*self.load.webhooks[arguments["queue"]])
        response = sender.deliver(json.dumps(arguments["payload"]).encode(), arguments["idempotency_key"])
        if not response.is_success:
            return http_error(response), None
        return "ok", response.json()["todos"][0]


def http_error(response):
    return "unavailable" if response.status_code == 503 else f"HTTP {response.status_code}: {response.text}"
