"""The register: its files, the checks of arguments in the shell, and their agreement with those in SQL."""

import json
import subprocess
import sys
from collections import Counter
from dataclasses import replace

import psycopg
import pytest
from jsonschema import Draft202012Validator

from shell.rest import Operator, create_sample
from shell.support import TOOLS
from shell.test_openapi import VALUES
from switchboard.board.audit import SENTENCES
from switchboard.errors import ApiError
from switchboard.migrations import schema_checksum
from switchboard.register import ARGUMENTS, OBJECTS, OPERATIONS
from switchboard.register.validation import check_arguments


def has_limits(schema):
    if schema.get("type") == "array":
        return list(schema).index("maxItems") < list(schema).index("items") and has_limits(schema["items"])
    if schema.get("type") == "string":
        return "maxLength" in schema or "enum" in schema
    return all(map(has_limits, schema.get("properties", {}).values()))


def test_the_files_are_consistent():
    for schema in *ARGUMENTS.values(), *OBJECTS.values(), *(operation.response for operation in OPERATIONS.values()):
        Draft202012Validator.check_schema(schema)
    for name, schema in ARGUMENTS.items():
        assert schema["description"], name
        Draft202012Validator(schema).validate(schema["examples"][0])
        assert has_limits(schema), name
    for operation in OPERATIONS.values():
        assert all(part.split("}")[0] in operation.required for part in operation.route.split("{")[1:]), operation.name
        assert operation.access == "administrator" or (operation.route and operation.response), operation.name
    operations = OPERATIONS.values()
    assert {name for operation in operations for name in operation.input_schema["properties"]} == set(ARGUMENTS)
    assert len({operation.command for operation in operations}) == len(operations)
    assert len({operation.route or operation.name for operation in operations}) == len(operations)


def test_the_register_imports_no_interface():
    code = "import sys, switchboard.register.validation; print(*(m for m in sys.modules if 'switchboard.' in m))"
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert {name.split(".")[1] for name in modules} == {"register", "errors"}


def test_the_checksum_of_migrate_covers_the_register(monkeypatch):
    before = schema_checksum()
    monkeypatch.setitem(OPERATIONS, "retry", replace(OPERATIONS["retry"], access="default"))
    assert schema_checksum() != before


def test_the_default_tools_are_short_and_need_no_approval(admin, base_url):
    tools = admin.vend(base_url, tools=["default"]).send("tools/list").json()["result"]["tools"]
    assert len(json.dumps(tools, separators=(",", ":"))) < 5500
    assert not any(tool["annotations"]["destructiveHint"] for tool in tools)
    read_only = {tool["name"] for tool in tools if tool["annotations"]["readOnlyHint"]}
    assert read_only == {"list_todos", "get_todo", "read_event", "admission_status"}


def test_tools_use_only_what_every_model_provider_accepts(admin, base_url):
    def check(schema):
        assert isinstance(schema["type"], str)
        assert not schema.keys() & {"additionalProperties", "anyOf", "oneOf", "allOf", "$ref", "x-agents"}
        for child in [schema["items"]] if schema["type"] == "array" else schema.get("properties", {}).values():
            check(child)

    names = [name for name, operation in OPERATIONS.items() if operation.can_be_granted]
    tools = admin.vend(base_url, tools=names).send("tools/list").json()["result"]["tools"]
    assert [tool["name"] for tool in tools] == sorted(names)
    for tool in tools:
        check(tool["inputSchema"])
        assert "endpoint" not in tool["inputSchema"]["properties"]


def test_bad_arguments_are_refused_without_calling_the_database(admin, base_url):
    agent, operator = admin.vend(base_url, tools=[*TOOLS, "set_admission_policy"]), Operator(admin, base_url)
    admin.replace_function("call", "raise 'called'")
    deep = json.loads("[" * 150 + "]" * 150)
    for tool, arguments, field in [
        ("claim", {"id": ""}, "id"),
        ("claim", {"id": ["confidential"]}, "id"),
        ("claim", {"id": deep}, "id"),
        ("complete", {"id": "x"}, "lease_token"),
        ("complete", {"id": "x", "force": True}, "force"),
        ("claim_next", {"queues": ["q"] * 200_000}, "queues"),
        ("claim_next", {"queues": [None]}, "queues[]"),
        ("claim_next", {"wait_seconds": True}, "wait_seconds"),
        ("claim_next", {"a\nb" + "c" * 999: None}, "a b" + "c" * 47),
        ("list_todos", {"state": "confidential"}, "state"),
        ("set_admission_policy", {"queue": "work", "policy": {"window": {"period": "", "tz": None}}}, "period"),
    ]:
        error = agent.call(tool, **arguments)["error"]
        assert (error["code"], error["field"]) == ("invalid_argument", field)
        assert "confidential" not in error["message"]
    assert agent.call("retry", colour=1) == agent.call("unknown", colour=1) == agent.call("retry", id="x")
    assert agent.call("retry")["error"]["code"] == "forbidden"
    response = operator.send("POST", "/todos/claim", {"endpoint": "agent", "wait_seconds": 86401})
    assert response.json()["error"]["field"] == "wait_seconds"


def test_a_payload_is_any_json_and_only_null_leaves_it_out():
    schema, todo = OPERATIONS["create_todo"].agent_schema, {"queue": "work", "title": "x"}
    for payload in "", [], False, 0, {"a": None}:
        assert check_arguments(schema, todo | {"payload": payload, "kind": ""}) == todo | {"payload": payload}
    assert check_arguments(schema, todo | {"payload": None}) == todo


def values_at_the_limits(schema):
    """Values just within and just beyond each limit of a schema."""
    if "minimum" in schema:
        yield from (schema["minimum"], schema["minimum"] - 1, -(10**30))
    if schema.get("type") == "integer":
        yield from (schema.get("maximum", 0), schema.get("maximum", 0) + 1, 10**30)
    if "maxLength" in schema:
        text = schema.get("examples", [""])[0]
        yield from (text.ljust(schema["maxLength"], "x"), text.ljust(schema["maxLength"] + 1, "x"))
    if "enum" in schema:
        yield from (*schema["enum"], "open", "unknown")
    if "maxItems" in schema:
        yield [f"x{number}" for number in range(schema["maxItems"] + 1)]
        yield from ([item] for item in values_at_the_limits(schema["items"]))
    for name in schema.get("properties", {}):
        example = schema.get("examples", [{}])[0]
        for value in values_at_the_limits(schema["properties"][name]):
            yield example | {name: value} | ({"weekday": "Mon"} if value == "week" else {})


def refused_in_the_shell(operation, arguments):
    try:
        check_arguments(operation.input_schema, arguments)
    except ApiError:
        return True
    return False


def run_and_undo(operator, operation, arguments):
    """Return the error of an operation, and the operations that it wrote to the audit log."""
    person = None if operation.access == "administrator" else operator.name
    column, query = operator.admin.column, "select operation from switchboard_private.audit_log"
    try:
        with operator.admin.connection.transaction(force_rollback=True):
            before = Counter(column(query))
            column("select switchboard.run(%s, %s, 'a secret', %s)", operation.name, json.dumps(arguments), person)
            return None, list((Counter(column(query)) - before).elements())
    except psycopg.Error as error:
        return error, []


def valid_arguments(operator, operation, login):
    path = operation.route.partition(" ")[2] or "/todos"
    sample = {name: operation.example[name] for name in operation.required} | VALUES
    sample |= create_sample(operator, {"operationId": operation.name, "path": path})
    sample |= {"to_queue": "work", "all_matching": True, "login": login}
    if operation.name == "retry_failed":
        operator.run("claim", id=sample["id"])
        operator.run("fail", id=sample["id"], retry=False)
    if operation.name == "add_webhook_route":
        operator.run("remove_webhook_route", id=sample["id"], target=sample["target"])
    if operation.name == "unbind_login":
        operator.admin.column("select switchboard.bind_login(%s, %s)", sample["endpoint"], login)
    if operation.name == "remove_identity":
        identity = json.dumps({"human": operator.name, "issuer": "a", "account": "b"})
        [sample["id"]] = operator.admin.column("select switchboard.run('add_identity', %s)->'identity'->'id'", identity)
    return {name: sample[name] for name in operation.input_schema["properties"] if name in sample}


def check_limits(operator, operation, valid):
    for name, schema in operation.input_schema["properties"].items():
        for value in values_at_the_limits(schema):
            arguments = valid | {name: value}
            error, _ = run_and_undo(operator, operation, arguments)
            if refused_in_the_shell(operation, arguments):
                # Other checks would also refuse a long name or id, but only after they have worked on it.
                agrees = error and error.sqlstate == "SB400" and ("maxLength" not in schema or is_too_long(error))
            elif "x" * 50 in str(value):  # a padded text is rarely valid
                agrees = not error or (error.sqlstate.startswith("SB") and not is_too_long(error))
            else:
                agrees = not error or error.sqlstate == "SB409"
            assert agrees, f"{operation.name} {name} {str(value)[:50]}: {error}"


def is_too_long(error):
    return "characters long" in error.diag.message_primary


# The loop of a worker. Without a lease token, the last five are logged.
NOT_LOGGED = {"claim_next", "heartbeat", "complete", "fail", "release", "ask"}


@pytest.mark.slow
def test_sql_has_the_limits_of_the_register_and_logs_every_change(admin, start_server, create_login):
    operator, login = Operator(admin, start_server()), create_login("switchboard_worker")
    for operation in OPERATIONS.values():
        valid = valid_arguments(operator, operation, login)
        error, logged = run_and_undo(operator, operation, valid)
        assert error is None, operation.name
        if operation.http_method == "GET" or operation.name.startswith("list_"):
            assert logged == [], operation.name
        elif operation.name in NOT_LOGGED:
            assert logged == [], operation.name
            if valid.get("lease_token"):
                assert run_and_undo(operator, operation, valid | {"lease_token": None})[1] == [operation.name]
        else:
            name = valid["action"] if operation.name == "change_todos" else operation.name
            assert logged == [name], operation.name
        assert all(name in SENTENCES for name in logged), operation.name
        check_limits(operator, operation, valid)
