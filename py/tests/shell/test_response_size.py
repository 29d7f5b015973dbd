"""Every response is bounded or paged. Those to agents stay under 32 KiB, and say what was cut."""

import json
from dataclasses import replace

import psycopg
import pytest
from psycopg.types.json import Jsonb

from cluster.test_routing import SAMPLE, SMALL_PAGES
from shell.support import Admin, lease
from shell.test_tasks import TASKS, open_task, poll
from switchboard.register import OBJECTS, OPERATIONS

LARGE = 'é"\\😀\x01' * 5000
LONG = "\x01" * 2000  # a control character takes six bytes in JSON
INSTRUCTIONS = '"\n' * 4096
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
        fields |= {"concurrency_key": key, "instructions": INSTRUCTIONS}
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
    assert todo["instructions"] == following["instructions"] == INSTRUCTIONS
    assert call(agent, "get_todo", id=todo["id"])["todo"]["result_truncated"]
    assert run(admin, "get_todo", id=todo["id"])["todo"]["payload"] == LARGE


@pytest.mark.parametrize(("count", "payload"), [(5, LARGE[:8000]), (101, LARGE[:500])], ids=["few", "many"])
def test_merged_todos_are_cut_and_can_be_read_in_pieces(admin, agent, count, payload):
    titles, instructions = [f"Push {number}" * 9 for number in range(count)], "\x01" * 8192
    todo = {"endpoint": "agent", "queue": "work", "concurrency_key": "pr", "debounce_seconds": 0}
    for title in titles:
        run(admin, "create_todo", **todo, title=title, payload=payload, instructions=instructions)
    todo = call(agent, "claim_next")["todo"]
    assert todo["merged_truncated"] is todo["instructions_truncated"] is True
    assert count > 5 or [part["title"] for part in todo["merged"]] == titles[:-1]
    merged = json.loads(read_pieces(agent, "get_todo", id=todo["id"], field="merged"))
    assert merged == [{"title": title, "payload": payload} for title in titles[:-1]]
    assert json.loads(read_pieces(agent, "get_todo", id=todo["id"], field="instructions")) == instructions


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


def test_long_lists_of_schedules_have_pages_and_omit_titles(admin, base_url):
    agent = admin.vend(base_url, tools=["list_schedules"])
    run(admin, "update_endpoint", endpoint="agent", queues=QUEUES)
    fields = {"cron": "0," * 95 + "10 * * * *", "tz": "America/Argentina/Buenos_Aires", "title": LONG[:500]}
    for name in QUEUES:
        run(admin, "set_schedule", endpoint="agent", name=name, queue=name, payload=LARGE, **fields)
        run(admin, "run_schedule", endpoint="agent", name=name)
    first = call(agent, "list_schedules")
    second = call(agent, "list_schedules", before=first["next_before"])
    assert first["omitted_fields"] == ["title"]
    assert [schedule["name"] for schedule in first["schedules"] + second["schedules"]] == sorted(QUEUES)


# The lists that have no pages, and what limits each.
BOUNDED = {
    "deferred": "32 queues",
    "routes": "31 routes",
    "windows": "the last 30",
    "get_admission_policy.audit": "the last 20; list_audit has the others",
    "credentials": "100 old ones",
    "jobs": "9 jobs",
    "next_times": "the next 5",
    "intervals": "60 intervals",
    "stalled_queues": "first_items",
    "self_feeding_queues": "first_items",
    "throughput": "first_items",
    "problems": "100 kB of each kind",
    "after": "the first 50",
    "blocked_by": "the first 20",
    "conversation": "8,000 bytes",
    "merged": "100 todos or 256 KiB",
    "choices": "10 choices",
    "errors": "the first 3",
    "reasons": "the reasons for refusing a delivery",
    "by_interval": "60 intervals",
    "credential_ids": "a chain of 20 tokens",
    "assignees": "the logins that an administrator has bound",
    "Endpoint.queues": "32 queues",
    "NotifyHook.queues": "32 queues",
    **dict.fromkeys(["operations", "types", "webhook_source_types"], "the possible values"),
    **dict.fromkeys(["ignore_actors", "ignore_events", "ignore_fields"], "20 rules"),
}
PAGED = [name for name, entry in OPERATIONS.items() if "before" in entry.optional and name != "change_todos"]


def test_every_list_in_the_register_has_pages_or_a_limit():
    schemas = OBJECTS | {name: entry.response for name, entry in OPERATIONS.items() if name not in PAGED}
    for owner, schema in schemas.items():
        assert schema or not owner.startswith("list_"), owner  # an administrator's operation has no schema
        for name, field in schema.get("properties", {}).items():
            assert "items" not in field or BOUNDED.keys() & {name, f"{owner}.{name}"}, f"{owner}.{name}"


def test_pages_end_at_their_size_and_have_every_row_once(helpers_database_url):
    with psycopg.connect(helpers_database_url, autocommit=True) as connection:
        admin = Admin(connection)
        connection.execute(SAMPLE)
        hook = run(admin, "list_notify_hooks", endpoint="other")["hooks"][0]["id"]
        run(admin, "test_notify_hook", id=hook)
        run(admin, "create_todo", endpoint="other", queue="reviews", title="Calls the hook")
        for queue in "inbox", "reviews":
            run(admin, "set_admission_policy", endpoint="agent", queue=queue, policy={"max_in_flight": 9})
        calls = {name: {"id": hook} if name == "list_hook_calls" else {} for name in PAGED if name != "todo_history"}
        whole = {name: run(admin, name, **arguments) for name, arguments in calls.items()}
        connection.execute(SMALL_PAGES)
        for name, arguments in calls.items():
            pages = [run(admin, name, **arguments)]
            while before := pages[-1].get("next_before"):
                pages.append(run(admin, name, **arguments, before=before))
            [key] = whole[name].keys() - {"total"}
            assert len(pages) > 1, name
            assert [page[key] for page in pages] == [[item] for item in whole[name][key]], name


def test_a_history_of_large_attempts_is_read_in_pages(admin, agent):
    todo_id, result = admin.create_todo(), "x" * 200_000
    for _ in range(5):
        run(admin, "claim", id=todo_id)
        run(admin, "fail", id=todo_id, result=result)
        run(admin, "retry", id=todo_id)
    pages = [run(admin, "todo_history", id=todo_id)]
    while before := pages[-1].get("next_before"):
        pages.append(run(admin, "todo_history", id=todo_id, before=before))
    assert [[attempt["number"] for attempt in page["attempts"]] for page in pages] == [[4, 5], [2, 3], [1]]
    assert pages[-1]["attempts"][0]["result"] == result


def test_reports_say_that_they_have_left_something_out(admin, agent):
    for _ in range(15):
        todo_id = admin.create_todo(LONG[:500])
        run(admin, "claim", id=todo_id)
        run(admin, "ask", id=todo_id, question="x" * 2000, choices=[LONG[:100]] * 10)
    problems = run(admin, "list_problems", queue="work")
    assert len(problems["problems"]) < problems["total"] == 15
    admin.connection.execute("""
        insert into switchboard_private.queue_statistics (endpoint_id, minute, queue)
        select id, now(), n from switchboard_private.endpoints, generate_series(1, 1001) n""")
    statistics = run(admin, "get_statistics")
    assert (len(statistics["throughput"]), statistics["truncated"]) == (1000, True)
