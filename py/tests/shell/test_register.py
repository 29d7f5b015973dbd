"""The register: its files, the checks of arguments in the shell, and their agreement with those in SQL."""

import json
import subprocess
import sys
from dataclasses import replace

import psycopg
import pytest
from jsonschema import Draft202012Validator

from shell.rest import Operator, create_sample
from shell.support import TOOLS
from shell.test_openapi import VALUES
from switchboard.cli.migrate import schema_checksum
from switchboard.errors import ApiError
from switchboard.register import ARGUMENTS, OBJECTS, OPERATIONS
from switchboard.register.validation import check_arguments


def test_the_files_are_consistent():
    for schema in *ARGUMENTS.values(), *OBJECTS.values(), *(operation.response for operation in OPERATIONS.values()):
        Draft202012Validator.check_schema(schema)
    for name, schema in ARGUMENTS.items():
        assert schema["description"], name
        Draft202012Validator(schema).validate(schema["examples"][0])
        if schema.get("type") == "array":
            assert list(schema).index("maxItems") < list(schema).index("items"), name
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


def sqlstate_of(operator, operation, arguments):
    person = None if operation.access == "administrator" else operator.name
    query = "select switchboard.run(%s, %s, 'a secret', %s)"
    try:
        with operator.admin.connection.transaction(force_rollback=True):
            operator.admin.column(query, operation.name, json.dumps(arguments), person)
    except psycopg.Error as error:
        return error.sqlstate
    return None


@pytest.mark.slow
def test_the_register_and_sql_have_the_same_limits(admin, start_server):
    operator, differences = Operator(admin, start_server()), []
    for operation in OPERATIONS.values():
        properties = operation.input_schema["properties"]
        cases = [{name: value} for name in properties for value in values_at_the_limits(properties[name])]
        if not cases:
            continue
        path = operation.route.partition(" ")[2] or "/todos"
        sample = {name: operation.example[name] for name in operation.required} | VALUES
        sample |= create_sample(operator, {"operationId": operation.name, "path": path})
        sample |= {"to_queue": "work", "all_matching": True}
        valid = {name: sample[name] for name in properties if name in sample}
        assert sqlstate_of(operator, operation, valid) is None, operation.name
        for case in cases:
            expected = ["SB400"] if refused_in_the_shell(operation, valid | case) else [None, "SB409"]
            if "queues" in case:
                expected.append("SB403")  # no endpoint has so many queues
            if sqlstate_of(operator, operation, valid | case) not in expected:
                differences.append(f"{operation.name} {case}"[:100])
    assert not differences, "\n".join(differences)
