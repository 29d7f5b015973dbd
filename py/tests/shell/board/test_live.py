"""The streams that announce changes."""

import time
from contextlib import ExitStack

import pytest

from shell.board.support import OPERATOR, Visitor, link_path, parse, run
from shell.support import http, wait_until
from switchboard.board import live

pytestmark = pytest.mark.slow


def test_a_stream_reports_only_own_changes_and_ends_with_its_session(visitor, admin, base_url, monkeypatch):
    monkeypatch.setattr(live, "REFRESH_SECONDS", 1000)
    admin.vend(base_url, "other")
    stranger = Visitor.from_link(base_url + link_path(admin, "owner-of-other"))
    assert http.get(f"{base_url}/live/todos").status_code == 401
    with visitor.watch("/todos") as events, stranger.watch("/todos") as other_events:
        admin.create_todo("From plain SQL")
        assert any("From plain SQL" in html for html in events)
        for human in OPERATOR, "owner-of-other":
            run(admin, "revoke_sessions", human=human)
        assert not any("From plain SQL" in html for html in other_events)


def test_sessions_that_share_a_page_have_their_own_token_and_end_separately(visitor, admin, base_url):
    second = Visitor.from_link(base_url + link_path(admin))
    with visitor.watch("/") as events, second.watch("/") as second_events:
        run(admin, "pause_queue", endpoint="agent", queue="work")
        for client, stream in (visitor, events), (second, second_events):
            assert parse(client.get("/")).select_one("[name=_csrf]")["value"] in next(stream)
        second.press("/sessions", "Sign out")
        run(admin, "pause_queue", endpoint="agent", queue="work", reason="Confidential")
        assert any("Confidential" in html for html in events)
        assert not any("Confidential" in html for html in second_events)


def test_a_session_that_ends_before_its_first_event_gets_none(visitor, admin, base_url, threads):
    with ExitStack() as streams:  # many, so that one of them is the first to read the page again
        list(threads.map(lambda _: streams.enter_context(visitor.watch("/todos")), range(10)))
        second = Visitor.from_link(base_url + link_path(admin))
        with second.stream("GET", "/live/todos") as response:
            second.press("/sessions", "Sign out")
            admin.create_todo("Confidential")
            assert not any("Confidential" in line for line in response.iter_lines())


def test_streams_share_reads_hold_no_connection_and_are_limited(admin, start_server, threads, monkeypatch):
    monkeypatch.setitem(live.MAX_STREAMS, "per_person", 20)
    base_url = start_server(pool_size=2)
    agent = admin.vend(base_url)
    visitor = Visitor.from_link(base_url + link_path(admin))
    admin.connection.execute("""
        create sequence public.reads;
        create or replace function switchboard_private.op_get_health(p_request switchboard_private.request)
        returns jsonb language sql as $$ select nextval('public.reads'); select '{}'::jsonb $$;
        grant usage on public.reads to public""")

    def has_room():
        with visitor.stream("GET", "/live/") as response:
            return response.status_code != 429

    started = time.monotonic()
    with ExitStack() as streams:
        list(threads.map(lambda _: streams.enter_context(visitor.watch("/health")), range(20)))
        assert admin.column("select last_value from reads")[0] <= time.monotonic() - started + 2
        assert agent.call("claim_next") == {"empty": True}
        assert not has_room()
    wait_until(has_room)


def test_streams_end_at_shutdown_and_no_secret_is_logged(admin, start_process, tmp_path):
    process, base_url = start_process(log_level="debug")
    admin.vend(base_url)
    with Visitor.from_link(base_url + link_path(admin)).watch("/") as events:
        process.terminate()
        list(events)  # raises if the connection is cut instead
    process.wait(8)
    assert not any(word in (tmp_path / "server.log").read_text() for word in ("sbl_", "sbs_", "ERROR"))
