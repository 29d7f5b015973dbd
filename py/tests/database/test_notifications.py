"""NOTIFY todo_ready and switchboard_control, as a listening session receives them."""

from collections.abc import Callable

import pytest
from psycopg.types.json import Jsonb

from .support import Connect, Session

Received = Callable[[], list[str]]
READY = ["todo_ready <id>:inbox"]
CLAIM = "claim_next('agent', 'worker', null, 86400)"


@pytest.fixture
def received(db: Session, connect: Connect) -> Received:
    """Returns the notifications since its last call."""
    db.execute("select set_clock('2030-01-01 12:00Z')")
    endpoint_id = db.value("select distinct endpoint_id::text from queues")
    listener = connect()
    listener.execute("listen todo_ready; listen switchboard_control; listen marker")

    def receive() -> list[str]:
        db.execute("notify marker")  # Notifications arrive in commit order, so this is the last.
        messages = []
        while "marker " not in messages:
            messages += [f"{n.channel} {n.payload}" for n in listener.notifies(stop_after=1)]
        return [message.replace(endpoint_id, "<id>") for message in messages[:-1]]

    return receive


def test_only_a_new_committed_todo_notifies(db: Session, received: Received) -> None:
    create = "select create_todo('agent', 'inbox', 'Work', p_idempotency_key => 'key')"
    db.execute(f"begin; {create}; rollback")
    assert received() == []
    db.execute(create)
    assert received() == READY
    db.execute(create)
    db.create_todos(1, idempotency_key="key")
    db.execute(f"select complete('agent', id, owner) from {CLAIM}")
    assert received() == []
    db.create_todos(100, "other")
    assert received() == ["todo_ready <id>:other"]


def test_an_endpoint_can_turn_notify_off(db: Session, received: Received) -> None:
    db.execute("""select run('update_endpoint', '{"endpoint": "agent", "notify": false}')""")
    db.execute("select create_todo('agent', 'inbox', 'Work')")
    db.execute(f"select release('agent', id, owner) from {CLAIM}")
    assert received() == ["switchboard_control <id>"]
    db.execute("select update_endpoint('agent', p_notify => true)")
    db.execute("select create_todo('agent', 'inbox', 'Work')")
    assert received() == ["switchboard_control <id>", *READY]


@pytest.mark.parametrize(
    ("before", "change"),
    [
        ("create_todo('agent', 'inbox', 'Later', p_available_at => '2030-01-02Z')", "requeue_due_retries()"),
        (f"release('agent', id, owner, null, '2030-01-02Z') from {CLAIM}", "requeue_due_retries()"),
        (f"fail('agent', id, owner) from {CLAIM}", "requeue_due_retries()"),
        (f"fail('agent', id, owner, p_retry => false) from {CLAIM}", "retry_failed('agent', 'inbox')"),
        (CLAIM, "release('agent', id, owner) from todos"),
        (CLAIM, "reap_expired()"),
    ],
    ids=["scheduled", "released for later", "retrying", "dead letter", "released", "expired"],
)
def test_a_todo_notifies_when_it_becomes_ready(db: Session, received: Received, before: str, change: str) -> None:
    db.create_todos(1)
    assert received() == READY
    db.execute(f"select {before}; select advance_clock('2 days')")
    assert received() == []
    db.execute(f"select {change}")
    assert received() == READY


def test_a_todo_in_quarantine_notifies_when_it_is_released(db: Session, received: Received) -> None:
    arguments = {"endpoint": "agent", "queue": "inbox", "source_type": "generic"}
    answer = db.value("select run('create_webhook', %s)", Jsonb(arguments))
    db.rows("select run('update_webhook', %s)", Jsonb({"id": answer["webhook"]["id"], "quarantine": True}))
    db.rows("select receive_delivery(%s, '{}', '{}')", answer["path"].split("/")[-1])
    assert received() == []
    db.execute("select run('release_quarantined', jsonb_build_object('id', id)) from todos")
    assert received() == READY


@pytest.mark.parametrize(
    ("policy", "change"),
    [
        ({"max_in_flight": 1}, "complete('agent', id, owner) from todos where state = 'claimed'"),
        ({"max_in_flight": 1}, "complete_batch('agent', owner, array[id]) from todos where state = 'claimed'"),
        ({"max_in_flight": 1}, "fail('agent', id, owner) from todos where state = 'claimed'"),
        ({"max_in_flight": 1}, "clear_admission_policy('agent', 'inbox')"),
        ({"max_claims_per_window": 1, "window": {"period": "hour"}}, "advance_clock('1h'); select reopen_admission()"),
        (None, "resume_queue('agent', 'inbox')"),
        (None, "advance_clock('1h'); select reopen_admission()"),
    ],
    ids=["completed", "batch completed", "failed", "cleared", "next window", "resumed", "pause ended"],
)
def test_a_queue_notifies_once_on_reopening(db: Session, received: Received, policy: dict | None, change: str) -> None:
    db.create_todos(2)
    assert received() == READY
    if policy:
        db.set_budget(policy)
    else:
        db.execute("select pause_queue('agent', 'inbox', '2030-01-01 12:30Z')")
    db.execute(f"select {CLAIM}; select create_todo('agent', 'inbox', 'Deferred'); select reopen_admission()")
    db.create_todos(2)
    assert received() == []
    db.execute(f"select {change}")
    assert received() == READY
    db.execute("select reopen_admission()")
    assert received() == []


def test_an_empty_queue_reopens_without_a_notification(db: Session, received: Received) -> None:
    db.execute("select pause_queue('agent', 'inbox'); select resume_queue('agent', 'inbox')")
    assert received() == []


def test_servers_are_told_when_access_changes(db: Session, received: Received) -> None:
    for call in "update_endpoint('agent', '{inbox}')", "rotate_credential('agent')", "revoke_endpoint('agent')":
        db.execute(f"select {call}")
        assert received() == ["switchboard_control <id>"], call


def test_a_todo_committed_below_the_hints_notifies_again(db: Session, connect: Connect, received: Received) -> None:
    slow = connect()
    slow.execute("begin; select create_todo('agent', 'inbox', 'Late')")
    db.execute("select advance_clock('1 minute'); select advance_hints()")
    slow.execute("commit")
    assert received() == READY
    db.execute("select advance_clock('1 second'); select refresh_scan_hints()")
    assert received() == READY


def test_resuming_a_queue_notifies_while_maintenance_runs(db: Session, connect: Connect, received: Received) -> None:
    db.execute("select pause_queue('agent', 'inbox')")
    db.create_todos(1)
    connect().execute("begin; select reopen_admission()")
    db.execute("select resume_queue('agent', 'inbox')")
    assert received() == READY
