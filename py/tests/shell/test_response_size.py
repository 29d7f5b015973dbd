"""Responses to agents stay under 32 KiB, say what was cut, and can be read in pieces."""

import json
from dataclasses import replace

import pytest
from psycopg.types.json import Jsonb

from shell.support import lease
from shell.test_tasks import TASKS, open_task, poll

LARGE = 'é"\\😀\x01' * 5000
LONG = "\x01" * 2000  # a control character takes six bytes in JSON
QUEUES = [str(number).rjust(63, "q") for number in range(32)]


@pytest.fixture
def agent(admin, base_url):
    return admin.vend(base_url, tools=["default", "list_webhooks", "list_notify_hooks"])


def measured(result):
    text = result["content"][0]["text"]
    assert not result["isError"], text
    assert len(text.encode()) < 32 * 1024
    assert json.loads(text) == result["structuredContent"]
    return result["structuredContent"]


def call(agent, tool, **arguments):
    return measured(agent.result(tool, **arguments))


def read_pieces(agent, tool, **arguments):
    text, offset = "", 0
    while offset is not None:
        piece = call(agent, tool, offset=offset, **arguments)
        text, offset = text + piece["text"], piece["next_offset"]
    return text


def run(admin, operation, **arguments):
    return admin.column("select switchboard.run(%s, %s, 'secret')", operation, Jsonb(arguments))[0]


def create_largest_todos(admin, count):
    """Pending todos in which every field is as long as it can be."""
    after = [admin.create_todo() for _ in range(51)]
    admin.column("select switchboard.complete('agent', id, 'w') from switchboard.claim_next('agent', 'w', null, 9, 51)")
    ids = []
    for number in range(count):
        fields = {"title": LONG[:500], "kind": LONG[:128], "source": LONG[:128], "payload": LARGE, "after": after}
        key = f"{LONG[:511]}{number}"
        todo_id = run(admin, "create_todo", endpoint="agent", queue="work", idempotency_key=key, **fields)["todo"]["id"]
        for _ in range(2):
            run(admin, "claim", id=todo_id)
            run(admin, "ask", id=todo_id, question="x" * 1950)
            run(admin, "answer", id=todo_id, answer="x" * 1950)
        run(admin, "claim", id=todo_id)
        run(admin, "heartbeat", id=todo_id, progress=LONG[:1000])
        run(admin, "fail", id=todo_id, result=LARGE)
        run(admin, "retry", id=todo_id)
        ids.append(todo_id)
    return ids


def test_a_todo_is_cut_and_can_be_read_in_pieces(admin, agent):
    create_largest_todos(admin, 2)
    todo = call(agent, "claim_next")["todo"]
    assert todo["payload_truncated"]
    assert todo["previous"]["result_truncated"]
    assert todo["previous"]["progress_truncated"]
    for field in "payload", "result":
        assert json.loads(read_pieces(agent, "get_todo", id=todo["id"], field=field)) == LARGE
    call(agent, "heartbeat", progress=LONG[:1000], **lease(todo))
    following = call(agent, "complete", result=LARGE, claim_next=True, **lease(todo))["next"]["todo"]
    assert following["conversation_truncated"]
    assert call(agent, "get_todo", id=todo["id"])["todo"]["result_truncated"]
    assert run(admin, "get_todo", id=todo["id"])["todo"]["payload"] == LARGE


def test_the_result_of_a_task_is_cut(admin, agent):
    agent = replace(agent, extensions=(TASKS,))
    task = open_task(agent)
    admin.create_todo(payload=LARGE)
    assert measured(poll(agent, task)["result"])["todo"]["payload_truncated"]


def test_pages_have_each_todo_once(admin, agent):
    ids = create_largest_todos(admin, 6)
    for arguments in {}, {"limit": 2}, {"include_payload": True}:
        pages = [call(agent, "list_todos", state="pending", **arguments)]
        while before := pages[-1].get("next_before"):
            pages.append(call(agent, "list_todos", state="pending", before=before, **arguments))
        assert [todo["id"] for page in pages for todo in page["todos"]] == ids[::-1]


def test_the_database_ends_a_page_after_a_megabyte(admin, agent):
    ids = [admin.create_todo(payload="x" * 250_000) for _ in range(6)]
    first = run(admin, "list_todos", include_payload=True)
    second = run(admin, "list_todos", include_payload=True, before=first["next_before"])
    assert [[todo["id"] for todo in page["todos"]] for page in (first, second)] == [ids[:1:-1], ids[1::-1]]


def test_an_event_can_be_read_in_pieces(admin, agent):
    token = admin.create_open_webhook("").url.split("/")[-1]
    query = "select switchboard_server.receive_delivery(%s, %s, %s)"
    admin.column(query, token, LARGE.encode(), Jsonb({"x-large": LARGE}))
    [event_id] = admin.column("select id::text from switchboard.events")
    assert read_pieces(agent, "read_event", id=event_id) == LARGE


def test_long_pause_reasons_of_many_queues_are_shortened(admin, agent):
    run(admin, "update_endpoint", endpoint="agent", queues=QUEUES)
    run(admin, "create_todo", endpoint="agent", queue=QUEUES[0], title=LONG[:500], idempotency_key=LONG[:512])
    todo = call(agent, "claim_next")["todo"]
    call(agent, "heartbeat", progress=LONG[:1000], **lease(todo))
    window = {"period": "week", "weekday": "Mon", "tz": "America/Argentina/Buenos_Aires"}
    policy = {"max_in_flight": 10_000, "max_claims_per_window": 1_000_000, "window": window}
    for queue in QUEUES:
        run(admin, "create_todo", endpoint="agent", queue=queue, title="x")
        run(admin, "pause_queue", endpoint="agent", queue=queue, until="2999-01-01T00:00:00Z", reason="😀" * 200)
        run(admin, "set_admission_policy", endpoint="agent", queue=queue, policy=policy)
    for tool in "claim_next", "admission_status", "list_todos":
        call(agent, tool)
    assert len(call(agent, "complete", claim_next=True, **lease(todo))["next"]["deferred"]) == 32
    assert call(agent, "admission_status", queue=QUEUES[0])["queues"][0]["pause_reason"] == "😀" * 200


def test_long_lists_of_webhooks_and_hooks_omit_fields(admin, agent):
    run(admin, "update_endpoint", endpoint="agent", queues=QUEUES, max_webhooks=50)
    webhook = {"queue": QUEUES[0], "source_type": "generic", "ignore_fields": [LONG[:200]]}
    for _ in range(50):
        run(admin, "create_webhook", endpoint="agent", **webhook)
    for _ in range(5):
        run(admin, "create_notify_hook", endpoint="agent", url="https://a/".ljust(2000, '"'), queues=QUEUES)
    for tool in "list_webhooks", "list_notify_hooks":
        assert "omitted_fields" in call(agent, tool)
        assert "omitted_fields" not in run(admin, tool)
