"""The OpenAPI document is valid, and every operation in it behaves as described."""

import json
import subprocess
import sys
import uuid
from unittest.mock import AsyncMock

import pytest
from jsonschema import Draft202012Validator, FormatChecker

from shell.rest import Operator, argument_schemas, create_sample, list_operations
from shell.support import http

pytestmark = pytest.mark.slow

VALUES = {
    "slug": "new",
    "title": "A todo",
    "question": "Merge?",
    "answer": "Yes",
    "source_type": "github",
    "max_in_flight": 0,
    "claim_next": True,
    "include_payload": True,
}


@pytest.fixture
def operator(admin, start_server):
    return Operator(admin, start_server(rate_limit=100_000))


@pytest.fixture
def document(operator):
    return http.get(f"{operator.base_url}/api/v1/openapi.json").raise_for_status().json()


def check_document(document, folder, module, *arguments):
    (folder / "openapi.json").write_text(json.dumps(document))
    command = [sys.executable, "-m", module, *arguments, "openapi.json"]
    assert subprocess.run(command, cwd=folder).returncode == 0


def test_the_document_is_valid_and_has_every_operation_of_an_operator(admin, document, tmp_path):
    check_document(document, tmp_path, "openapi_spec_validator")
    names = admin.column("select name from switchboard.operations where access <> 'administrator'")
    assert {operation["operationId"] for operation in list_operations(document)} == set(names)


def test_real_answers_have_exactly_the_described_fields(operator, document):
    for schema in document["components"]["schemas"].values():
        schema["additionalProperties"] = False
    problems = []
    for operation in list_operations(document):
        schema = operation["responses"]["200"]["content"]["application/json"]["schema"]
        answer = operator.call(operation, VALUES | create_sample(operator, operation)).json()
        assert "error" not in answer, operation["operationId"]
        schema |= {"additionalProperties": False, "components": document["components"]}
        errors = Draft202012Validator(schema, format_checker=FormatChecker()).iter_errors(answer)
        problems += [f"{operation['operationId']} {error.json_path}: {error.message}" for error in errors]
    assert not problems, "Update the files in py/switchboard/register:\n" + "\n".join(problems)


def test_foreign_unknown_and_malformed_ids_get_the_same_answer(admin, operator, document):
    stranger = Operator(admin, operator.base_url, "bob")
    for operation in list_operations(document):
        names = {name for schemas in argument_schemas(operation).values() for name in schemas}
        for name in names & {"id", "endpoint"}:
            values = VALUES | create_sample(operator, operation)
            ids = [values[name], str(uuid.uuid4()), "' or ü%00%0A%2F%FF"]
            responses = [stranger.call(operation, values | {name: value}) for value in ids]
            answers = {(response.status_code, response.text) for response in responses}
            assert answers == {(404, responses[0].text)}, operation["operationId"]


SHORT_RUN = ["--phases=fuzzing", "--max-examples=3", "--generation-deterministic"]
LONG_RUN = ["--phases=coverage,fuzzing", "--max-examples=100"]


@pytest.mark.parametrize(
    "options",
    [
        pytest.param(SHORT_RUN, id="short"),
        pytest.param(LONG_RUN, id="long", marks=[pytest.mark.stress, pytest.mark.timeout(3600)]),
    ],
)
def test_schemathesis_finds_no_failure(operator, document, options, tmp_path, monkeypatch):
    monkeypatch.setattr("switchboard.waiting.MAX_WAIT_SECONDS", 0)
    monkeypatch.setattr("switchboard.http.rates.RateLimits.count_failure", AsyncMock())  # it sends many wrong tokens
    for operation in list_operations(document):
        use_real_values(operation, create_sample(operator, operation))
    common = [
        f"--url={operator.base_url}",
        f"--header=Authorization: Bearer {operator.token}",
        "--suppress-health-check=all",
        # The schemas cannot say that a time must be in the future, or that null, "" and [] count as left out.
        "--exclude-checks=positive_data_acceptance,negative_data_rejection",
    ]
    check_document(document, tmp_path, "schemathesis.cli", "run", *common, *options)


def use_real_values(operation, values):
    """With random ids, the fuzzer would get nothing but not_found."""
    for schemas in argument_schemas(operation).values():
        for name in schemas.keys() & values.keys():
            schemas[name]["enum"] = [values[name]]
