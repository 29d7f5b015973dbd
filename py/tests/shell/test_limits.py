"""One caller cannot take what all share: the rate of requests, database connections and memory."""

import re
import secrets
import select
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

import pytest

from shell.rest import Operator
from shell.support import http, start_request, wait_until
from switchboard.http import bodies, rates

MIB = 1024 * 1024


@pytest.fixture
def long_window(monkeypatch):
    """A limit allows 5 requests or 50 failures, and does not begin again during the test."""
    limit = rates.RateLimitItemPerSecond
    monkeypatch.setattr(rates, "WINDOW_SECONDS", 600)
    monkeypatch.setattr(rates, "RateLimitItemPerSecond", lambda amount, seconds: limit(amount // 120, seconds))


def test_each_caller_has_its_own_rate_limit_and_a_refusal_costs_no_lookup(admin, start_server, long_window):
    url = start_server(rate_limit=1)
    agent, operator = admin.vend(url), Operator(admin, url)
    sender = admin.create_open_webhook(url)
    lookups = admin.count_calls("authenticate", "find_webhook")
    for send in lambda: agent.send("tools/list"), sender.deliver, lambda: operator.send("GET", "/todos"):
        before = lookups()
        responses = [send() for _ in range(15)]
        assert [response.is_success for response in responses] == [True] * 5 + [False] * 10
        assert (responses[-1].status_code, 500 < int(responses[-1].headers["retry-after"]) <= 600) == (429, True)
        assert lookups() - before == 5


def test_a_rate_limit_ends_also_when_the_clock_is_set_back(admin, start_server, monkeypatch):
    agent = admin.vend(start_server(rate_limit=1))
    wait_until(lambda: agent.send("tools/list").status_code == 429)
    real_time = time.time
    monkeypatch.setattr(time, "time", lambda: real_time() - 3600)
    assert agent.send("tools/list").status_code == 200


def test_guesses_cost_no_lookups_and_do_not_lock_out_valid_callers(admin, start_server, long_window):
    url = start_server()
    agent, new_agent = admin.vend(url), admin.vend(url, "other")
    sender, new_sender = agent.create_webhook(), agent.create_webhook()
    lookups = admin.count_calls("authenticate", "find_webhook", "sign_in")
    guesses = [
        lambda guess: replace(agent, credential=guess).send("tools/list"),
        lambda guess: replace(sender, secret=guess).deliver(headers={"X-Forwarded-For": f"10.0.0.{len(statuses)}"}),
        lambda guess: http.post(f"{url}/webhooks/w/{guess}"),
        lambda guess: http.get(f"{url}/api/v1/todos", headers={"Authorization": f"Bearer {guess}"}),
        lambda guess: http.post(f"{url}/sign-in", data={"secret": guess}, headers={"Origin": url}),
    ]
    statuses = []
    for guess in guesses * 10:
        statuses.append(guess(secrets.token_hex()).status_code)
    assert (set(statuses), lookups()) == ({401, 404}, 50)

    started = time.monotonic()
    assert {guess(secrets.token_hex()).status_code for guess in guesses * 10} == {429}
    assert lookups() - 50 <= time.monotonic() - started + 1  # the webhook, once a second
    assert [sender.deliver().status_code, new_sender.deliver().status_code] == [202, 202]
    assert agent.call("claim_next")["todo"]
    assert new_agent.call("claim_next")["empty"]


def test_blocked_calls_leave_connections_for_other_endpoints_and_other_people(admin, start_server, threads):
    url = start_server(pool_size=4)
    first, other = admin.vend(url), admin.vend(url, "other")
    second, third = (admin.vend(url, slug, person="owner-of-agent") for slug in ("second", "third"))

    def block(slug, agent, expected):
        admin.column("select switchboard.create_todo(%s, 'work', 'Open', p_idempotency_key => 'key')", slug)
        agent.send("tools/list")
        for _ in range(6):
            threads.submit(agent.call, "create_todo", queue="work", title="Same key", idempotency_key="key")
        wait_until(lambda: admin.column("select count(*) from pg_locks where not granted") >= [expected])

    with admin.connection.transaction():
        block("agent", first, 2)
        assert third.call("claim_next")["empty"]
        block("second", second, 3)
        assert other.call("claim_next")["empty"]


def test_unfinished_uploads_make_room_for_a_delivery(admin, start_server, monkeypatch):
    monkeypatch.setattr(bodies, "MAX_UNFINISHED_BYTES", 100_000)
    url = start_server()
    attacked, other = admin.vend(url).create_webhook(), admin.vend(url, "other").create_webhook()
    body, headers = other.sign(b"x" * 30_000)
    with ExitStack() as cleanup:
        slow = cleanup.enter_context(start_request(other.url, headers | {"Content-Length": len(body)}, body[:-1]))
        unfinished = (attacked.url, {"Content-Length": MIB}, b"x" * 40_000)
        uploads = [cleanup.enter_context(start_request(*unfinished)) for _ in range(10)]
        wait_until(lambda: len(select.select(uploads, [], [], 0)[0]) == 9)
        assert re.match(rb"(?s)HTTP/1.1 429.*retry-after", select.select(uploads, [], [], 0)[0][0].recv(1000))
        assert attacked.deliver(b"x" * 35_000).status_code == 202
        slow.sendall(body[-1:])
        assert slow.recv(12) == b"HTTP/1.1 202"


def test_a_burst_of_large_deliveries_takes_turns(admin, start_server, threads, monkeypatch):
    monkeypatch.setattr(bodies, "MAX_UNFINISHED_BYTES", 3 * MIB)
    monkeypatch.setattr(bodies, "TURN_SECONDS", 60)
    sender = admin.vend(start_server()).create_webhook()
    responses = threads.map(lambda number: sender.deliver(b"x" * 700_000, str(number)), range(20))
    assert [response.status_code for response in responses] == [202] * 20


def test_large_responses_are_limited_but_not_small_ones_or_claims(admin, start_server, long_window):
    agent = admin.vend(start_server())
    large, small = admin.create_todo(payload=[[]] * 60_000), admin.create_todo()
    assert any(agent.call("get_todo", id=large).get("error", {}).get("code") == "rate_limited" for _ in range(12))
    assert "todo" in agent.call("get_todo", id=small)
    assert "todo" in agent.call("claim", id=large)


def test_a_body_in_tiny_chunks_closes_its_connection(agent):
    sender, chunked = agent.create_webhook("generic"), {"Transfer-Encoding": "chunked"}
    with start_request(sender.url, chunked, b"400\r\n%b\r\n" % (b"x" * 1024) * 1000 + b"0\r\n\r\n") as connection:
        assert connection.recv(12) == b"HTTP/1.1 202"
    with (
        start_request(sender.url, chunked, b"1\r\nx\r\n" * 1000 + b"0\r\n\r\n") as connection,
        suppress(ConnectionError),
    ):
        assert connection.recv(12) == b""


@pytest.mark.slow
@pytest.mark.needs("/proc")
def test_a_flood_is_refused_while_another_persons_deliveries_are_accepted(admin, start_process):
    process, url = start_process()
    sender = admin.vend(url).create_webhook()
    admin.column("select switchboard.create_human('flooder')")
    flood = []
    for agent in [admin.vend(url, f"flood{number}", person="flooder") for number in range(10)]:
        webhook = agent.create_webhook()
        body, headers = webhook.sign(b'{"text": "%b"}' % (b"x" * (5 * MIB - 12)))
        flood.append((webhook.url, headers | {"Content-Length": len(body)}, body))
        for name, arguments in [
            ("claim_next", {"queues": ["q"] * 209_000}),
            ("create_todo", {"queue": "work", "title": "Large", "payload": [{}] * 262_000}),
        ]:
            request = agent.request("tools/call", {"name": name, "arguments": arguments})
            flood.append((agent.url, dict(request.headers), request.content))
    unfinished = (sender.url, {"Content-Length": 5 * MIB}, b"x" * (5 * MIB - 1))
    stop, responses = threading.Event(), Counter()

    def repeat(request, pause):
        while not stop.is_set():
            with suppress(OSError), start_request(*request) as connection:
                if head := connection.recv(1000):
                    responses[head[9:12].decode(), b"retry-after" in head] += 1
                stop.wait(pause)

    senders = [(request, 0.5) for request in flood] + [(unfinished, 30)] * 200
    threads = [threading.Thread(target=repeat, args=arguments) for arguments in senders]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: responses["429", True] > 250, seconds=60)
        with ThreadPoolExecutor(20) as pool:
            accepted = list(pool.map(lambda number: sender.deliver(b"x" * 20_000, str(number)).status_code, range(200)))
        status = Path(f"/proc/{process.pid}/status").read_text()
    finally:
        stop.set()
        process.kill()
        for thread in threads:
            thread.join()
    peak_mb = int(re.search(r"VmHWM:\s+(\d+)", status)[1]) * 1024 / 1e6
    print(f"Peak memory: {peak_mb:.0f} MB. Responses to the flood: {dict(responses)}")
    assert accepted == [202] * 200
    assert set(responses) <= {("200", False), ("202", False), ("400", False), ("429", True), ("503", True)}
    assert peak_mb < 300
