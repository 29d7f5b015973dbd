"""claim_next with wait_seconds."""

import socket
import time

import pytest

from shell.support import REVISIONS, start_request, wait_until
from switchboard import waiting

LISTENER = "state = 'idle' and query like 'listen %'"


@pytest.fixture(autouse=True)
def no_polling(monkeypatch):
    """Polling would hide a notification that does not arrive."""
    monkeypatch.setattr(waiting, "POLL_SECONDS", 60)


def wait_for_first_claim(admin):
    wait_until(lambda: admin.sessions("state = 'idle' and query like '%switchboard_server.call(%'"))


def start_waiting(admin, agent, threads):
    wait_until(lambda: admin.sessions(LISTENER))
    answer = threads.submit(agent.call, "claim_next", wait_seconds=50)
    wait_for_first_claim(admin)
    return answer


def start_waits(admin, agent, threads, arguments):
    """Start one call for each item, each after the first claim of the one before."""
    claims = admin.count_calls("op_claim_next")
    wait_until(lambda: admin.sessions(LISTENER))
    calls = []
    for item in arguments:
        calls.append(threads.submit(agent.call, "claim_next", wait_seconds=50, **item))
        wait_until(lambda: claims() >= len(calls) and not admin.sessions("state = 'active' and query like '%.call(%'"))
    return calls, claims


def test_the_newest_wait_gets_the_todo_and_older_ones_do_not_claim(admin, agent, threads):
    calls, claims = start_waits(admin, agent, threads, [{}] * 10)
    before = claims()
    for call in calls[-1], calls[-2]:
        assert admin.create_todo() == call.result(10)["todo"]["id"]
    assert claims() - before <= 4  # after each todo, the next call checks for another


def test_one_notification_for_many_todos_reaches_as_many_waits(admin, agent, threads):
    calls, _ = start_waits(admin, agent, threads, [{}] * 5)
    with admin.connection.transaction():
        created = {admin.create_todo() for _ in calls}
    assert {call.result(10)["todo"]["id"] for call in calls} == created


def test_a_newer_wait_for_another_queue_delays_no_todo(admin, base_url, threads):
    agent = admin.vend(base_url, queues=["work", "other"])
    (older, _), claims = start_waits(admin, agent, threads, [{"queues": ["work"]}, {"queues": ["other"]}])
    before = claims()
    assert admin.create_todo() == older.result(10)["todo"]["id"]
    assert claims() == before + 1


def test_waits_are_limited_and_other_calls_still_work(admin, start_server, threads, monkeypatch):
    monkeypatch.setitem(waiting.MAX_WAITS, "per_person", 1)
    agent = admin.vend(start_server())
    start_waiting(admin, agent, threads)
    assert agent.call("claim_next", wait_seconds=50)["error"]["code"] == "rate_limited"
    assert agent.call("claim_next")["empty"]


def test_a_new_todo_ends_the_wait_and_waiting_holds_no_connection(admin, start_server, threads):
    agent = admin.vend(start_server(pool_size=1))
    answer = start_waiting(admin, agent, threads)
    [created] = agent.create_webhook().deliver().json()["todos"]
    assert answer.result(10)["todo"]["id"] == created["id"]


def test_an_endpoint_without_notify_finds_a_todo_by_polling(admin, agent, threads, monkeypatch):
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.2)
    admin.column("select switchboard.update_endpoint('agent', p_notify => false)")
    answer = start_waiting(admin, agent, threads)
    todo_id = admin.create_todo()
    assert answer.result(10)["todo"]["id"] == todo_id


def test_a_todo_without_a_notification_is_found_by_polling(admin, agent, threads, monkeypatch):
    monkeypatch.setattr(waiting, "POLL_SECONDS", 0.2)
    answer = start_waiting(admin, agent, threads)
    admin.column("""
        select switchboard.create_todo(endpoint, queue, 'Later', p_available_at => clock_timestamp() + '0.5 seconds')
        from switchboard.queues""")
    assert not answer.result(10)["empty"]


def test_a_long_wait_is_cut_to_the_maximum(agent, monkeypatch):
    monkeypatch.setattr(waiting, "MAX_WAIT_SECONDS", 0.3)
    started = time.monotonic()
    assert agent.call("claim_next", wait_seconds=86400)["empty"]
    assert time.monotonic() - started >= 0.3


def test_a_todo_created_while_the_listener_is_disconnected_is_found(admin, agent, threads):
    answer = start_waiting(admin, agent, threads)
    admin.column("select pg_terminate_backend(%s, 5000)", *admin.sessions(LISTENER))
    todo_id = admin.create_todo()
    assert answer.result(10)["todo"]["id"] == todo_id


def test_revoking_the_endpoint_ends_its_waits(admin, agent, threads):
    calls, _ = start_waits(admin, agent, threads, [{}] * 3)
    admin.column("select switchboard.revoke_endpoint('agent')")
    assert {call.result(10)["error"]["code"] for call in calls} == {"unauthenticated"}


def test_cancelling_the_request_ends_the_wait(admin, agent, threads):
    agent.revision = "2025-11-25"
    answer = start_waiting(admin, agent, threads)
    agent.send("notifications/cancelled", {"requestId": 1}, request_id=None)
    assert answer.result(10)["empty"]


@pytest.mark.parametrize("revision", REVISIONS[-2:])
def test_nothing_is_claimed_for_a_client_that_has_left(admin, agent, revision):
    agent.revision = revision
    wait_until(lambda: admin.sessions(LISTENER))
    request = agent.request("tools/call", {"name": "claim_next", "arguments": {"wait_seconds": 50}})
    with start_request(agent.url, dict(request.headers), request.content) as connection:
        wait_for_first_claim(admin)
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""
    todo_id = admin.create_todo()
    assert agent.call("get_todo", id=todo_id)["todo"]["state"] == "pending"
    assert agent.call("claim_next")["todo"]["id"] == todo_id


@pytest.mark.slow
def test_stopping_the_server_answers_waiting_claims(admin, start_process, threads):
    process, url = start_process()
    answer = start_waiting(admin, admin.vend(url), threads)
    process.terminate()
    assert answer.result(5)["empty"]
    assert process.wait(10) == 0


def test_a_waiting_claim_gets_the_highest_priority(admin, agent, threads):
    answer = start_waiting(admin, agent, threads)
    admin.column("""select switchboard.create_todos('agent', '[{"queue": "work", "title": "Routine"},
        {"queue": "work", "title": "Urgent", "priority": "high"}]')""")
    assert answer.result(30)["todo"]["title"] == "Urgent"
