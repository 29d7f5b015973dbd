"""A small input cannot make PostgreSQL use much memory. 1e131000 takes 8 bytes to send, and 131 kB as text."""

import json

import psycopg
import pytest
from psycopg.types.json import Jsonb

from .support import Session, peak_megabytes

pytestmark = pytest.mark.needs("/proc")

FIELDS = ["action", "actor", "challenge", "event", "id", "label", "ref", "subject", "title", "type"]
NESTED_FIELDS = ["event.channel", "event.text", "issue.number", "issue.title", "repository.full_name", "sender.login"]
LONG_AS_TEXT = {
    "large": "[" + ",".join(["1e131000"] * 500) + "]",
    "small": "[" + ",".join(["1e-16000"] * 5000) + "]",
    "zero": "[" + ",".join(["0e-16000"] * 5000) + "]",
    "too small to store": "[" + ",".join(["1e-131000"] * 500) + "]",
    "nested": '{"a":1e131000,"b":' * 500 + "1" + "}" * 500,
    "many": "[" + ",".join(["1e999"] * 43_000) + "]",
    "one": "1e131000",
}
each_value = pytest.mark.parametrize("value", LONG_AS_TEXT.values(), ids=LONG_AS_TEXT)


def add_webhook(db: Session, sender: str) -> str:
    rules = {"ignore_actors": ["bot"], "ignore_events": ["issues.closed"], "ignore_fields": ["label=spam"]}
    webhook = {"endpoint": "agent", "queue": "inbox", "source_type": sender} | rules
    return db.value("select run('create_webhook', %s, 'secret')", Jsonb(webhook))["path"].split("/")[-1]


def deliver(db: Session, token: str, body: str, headers: str = "{}", form_json: str | None = None) -> str:
    answer = db.value("select receive_delivery(%s, %s, %s, %s)", token, body.encode(), headers, form_json)
    return answer["todos"][0]["id"]


@each_value
def test_a_delivery_with_long_numbers_is_stored_in_little_memory(db: Session, value: str) -> None:
    # Each delivery of "many" takes a second, and the other values try every field.
    paths = ["title", "issue.title", "event.text"] if value == LONG_AS_TEXT["many"] else FIELDS + NESTED_FIELDS
    for token in add_webhook(db, "github"), add_webhook(db, "slack"), add_webhook(db, "generic"):
        for path in paths:
            body = "".join(f'{{"{name}":' for name in path.split(".")) + value + "}" * len(path.split("."))
            deliver(db, token, body, '{"x-github-event": "issues"}')
        deliver(db, token, "payload=", form_json=f'{{"event": {{"channel": {value}}}}}')
        if "1e-131000" not in value:  # jsonb cannot hold it
            deliver(db, token, "{}", f'{{"x-github-event": {value}, "content-type": {value}, "other": {value}}}')
    for operation in "replay_event", "read_event", "get_event":
        db.rows("select run(%s, jsonb_build_object('id', id))::text from events", operation)
    assert peak_megabytes(db) < 100


@pytest.mark.parametrize("value", [json.dumps([1.5] * 100_000), LONG_AS_TEXT["large"]], ids=["long", "long as text"])
def test_a_body_that_is_too_large_for_a_payload_keeps_its_title_id_and_actor(db: Session, value: str) -> None:
    body = f'{{"id": "evt_1", "type": "paid", "title": "Large", "actor": "ada", "amounts": {value}}}'
    id = deliver(db, add_webhook(db, "stripe"), body)
    assert "too large" in db.value("select payload->>'reason' from todos where id = %s", id)
    (event,) = db.value("select run('list_events')")["events"]
    assert (event["title"], event["delivery_id"], event["actor"]) == ("stripe paid: Large", "evt_1", "ada")


@pytest.mark.parametrize("name", ["large", "zero", "nested", "many"])
def test_arguments_with_long_numbers_are_refused_in_little_memory(db: Session, name: str) -> None:
    value = LONG_AS_TEXT[name]
    (id,) = db.create_todos(1)
    db.rows("select claim_next('agent', 'w')")
    calls = [
        ("create_todo('agent', 'inbox', 'a', %s)", value),
        (f"complete('agent', '{id}', 'w', %s)", value),
        (f"fail('agent', '{id}', 'w', %s)", f'{{"error": {value}}}'),
        (f"complete_batch('agent', 'w', '{{{id}}}', p_results => array[%s::jsonb])", value),
        ("set_admission_policy('agent', 'inbox', %s)", f'{{"max_in_flight": {value}}}'),
        ("set_admission_policy('agent', 'inbox', %s)", f'{{"max_claims_per_window": 1, "window": {{"tz": {value}}}}}'),
    ]
    for field in "payload", "title", "queue", "idempotency_key", "kind", "max_attempts", "available_at", "after":
        fields = f'"queue": "inbox", "title": "a", "{field}": {value}'
        calls.append(("create_todos('agent', %s)", f"[{{{fields}}}]"))
        calls.append(("run('create_todo', %s)", f'{{"endpoint": "agent", {fields}}}'))
    for call, argument in calls:
        with pytest.raises(psycopg.Error) as error:
            db.rows(f"select {call}", argument)
        assert error.value.sqlstate in ("SB400", "SB413"), (call, argument[:60])
        assert peak_megabytes(db) < 100, (call, argument[:60])
