"""A REST client for the tests, and sample data for any operation of the OpenAPI document."""

import secrets
from dataclasses import dataclass

from psycopg.types.json import Jsonb

from shell.support import Admin, http

HOOK_URL = "https://hooks.invalid/ready"


@dataclass
class Operator:
    admin: Admin
    base_url: str
    name: str = "ada"

    def __post_init__(self):
        self.admin.column("select switchboard.create_human(%s)", self.name)
        self.token = self.run("create_token")["token"]

    def run(self, operation, **arguments):
        """Run an operation in SQL as this person."""
        query = "select switchboard.run(%s, %s, 'a secret', %s)"
        return self.admin.column(query, operation, Jsonb(arguments), self.name)[0]

    def send(self, method, path, json=None, **options):
        headers = {"Authorization": f"Bearer {self.token}"}
        return http.request(method, f"{self.base_url}/api/v1{path}", json=json, headers=headers, **options)

    def call(self, operation, values):
        """Call an operation of the document with those of the values that it accepts."""
        arguments = {
            location: {name: values[name] for name in schemas if name in values}
            for location, schemas in argument_schemas(operation).items()
        }
        path = operation["path"].format(**arguments["path"])
        return self.send(operation["method"], path, arguments["body"] or None, params=arguments["query"])


def list_operations(document):
    return [
        operation | {"method": method, "path": path.removeprefix("/api/v1")}
        for path, methods in document["paths"].items()
        for method, operation in methods.items()
    ]


def argument_schemas(operation):
    schemas = {"path": {}, "query": {}, "body": {}}
    for parameter in operation["parameters"]:
        schemas[parameter["in"]][parameter["name"]] = parameter["schema"]
    if "requestBody" in operation:
        schemas["body"] = operation["requestBody"]["content"]["application/json"]["schema"]["properties"]
    return schemas


def create_sample(operator, operation):
    """Create an endpoint with what the operation needs to succeed, and return the arguments that refer to it."""
    slug = secrets.token_hex(6)
    operator.run("vend_endpoint", slug=slug, queues=["work"])
    queue = {"endpoint": slug, "queue": "work"}
    operator.run("set_admission_policy", **queue, policy={"max_claims_per_window": 99, "window": {"period": "day"}})
    values = queue | {"queues": ["work"], "url": HOOK_URL, "human": operator.name}
    name, resource = operation["operationId"], operation["path"].split("/")[1]
    if resource in ("webhooks", "events", "refused-deliveries") or name == "release_quarantined":
        return values | create_delivery(operator, queue, resource)
    if resource == "hooks":  # It is never called, because the endpoint has no todos.
        return values | {"id": operator.run("create_notify_hook", endpoint=slug, url=HOOK_URL)["hook"]["id"]}
    if resource == "schedules":  # paused, so that the server does not run it
        schedule = {"name": "nightly", "cron": "@daily"}
        operator.run("set_schedule", **queue, **schedule, title="A todo", instructions="Do it.")
        operator.run("pause_schedule", endpoint=slug, name="nightly")
        return values | schedule
    if resource == "sessions":
        operator.admin.column("select switchboard_server.sign_in(%s)", operator.token)
        return values | {"id": operator.run("list_sessions")["sessions"][0]["id"]}
    if resource == "tokens":
        return values | {"id": operator.send("POST", "/tokens").json()["id"]}
    return values | create_todo(operator, queue, name)


def create_todo(operator, queue, operation_name):
    todo = {
        "id": operator.run("create_todo", **queue, title="A todo", kind="review", concurrency_key="k")["todo"]["id"]
    }
    operator.run("claim", **todo)
    operator.run("fail", **todo, result={"error": "timeout"})
    if operation_name != "retry":
        operator.run("retry", **todo)
    if operation_name in ("heartbeat", "complete", "fail", "release", "ask", "answer", "list_questions"):
        todo["lease_token"] = operator.run("claim", **todo)["todo"]["lease_token"]
    if operation_name in ("answer", "list_questions"):
        operator.run("ask", **todo, question="Merge?", choices=["Yes", "No"])
    return todo | {"action": "cancel", "ids": [todo["id"]], "concurrency_key": "k", "priority": "high"}


def create_delivery(operator, queue, resource):
    created = operator.run("create_webhook", **queue, source_type="generic")
    webhook, target = created["webhook"]["id"], f"target-{queue['endpoint']}"
    operator.run("vend_endpoint", slug=target, queues=["work"])
    operator.run("add_webhook_route", id=webhook, target=target)
    operator.run("update_webhook", id=webhook, quarantine=True)
    http.post(operator.base_url + created["path"], json={}).raise_for_status()
    http.post(operator.base_url + created["path"], json={}, headers={"Authorization": "Bearer wrong"})
    [event] = operator.run("list_events", endpoint=queue["endpoint"])["events"]
    ids = {"webhooks": webhook, "events": event["id"], "todos": event["todo_id"]}
    return {"id": ids.get(resource), "webhook": webhook, "target": target}
