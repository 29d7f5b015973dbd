"""Schedules on the board."""

import pytest

from shell.board.support import parse, rows, run
from shell.support import wait_until

PAGE = "/schedules/agent/yearly"
SCHEDULE = {"endpoint": "agent", "name": "yearly", "cron": "@yearly", "queue": "work", "title": "Tidy up"}


def test_a_schedule_from_create_to_delete(visitor, admin):
    refused = visitor.press("/schedules", "Save schedule", **SCHEDULE | {"cron": "0 0 30 2 *"})
    assert "never matches" in parse(refused).select_one("[role=alert]").text
    [row] = rows(visitor.press(refused, "Save schedule", cron="@yearly", tz="Asia/Tokyo"))
    assert row.startswith("yearly Tidy up active @yearly Asia/Tokyo in ")
    assert visitor.get(PAGE).text.count("-01-01 00:00:00 JST") == 5

    listed = visitor.press("/schedules", "Run now")
    todo = visitor.get(parse(listed).select_one("td a[href^='/todos/']")["href"])
    assert parse(todo).find("a", string="yearly")["href"] == PAGE
    assert "has not ended" in parse(visitor.press(PAGE, "Run now")).select_one("[role=alert]").text

    assert "Next times" not in visitor.press(PAGE, "Pause").text
    assert "Next times" in visitor.press(PAGE, "Resume").text
    assert rows(visitor.confirm(PAGE, "Delete")) == []
    assert "deleted the schedule yearly." in rows(visitor.get("/audit"))[0]


@pytest.mark.parametrize("payload", [{}, {"a": ["</textarea>", "ü"]}, "text"])
def test_the_form_keeps_what_was_not_changed(visitor, admin, payload):
    run(admin, "set_schedule", **SCHEDULE, tz="Asia/Tokyo", payload=payload, instructions="Do <it>.", priority="low")
    before = run(admin, "get_schedule", endpoint="agent", name="yearly")["schedule"]
    visitor.press(PAGE, "Save schedule", title="New")
    assert run(admin, "get_schedule", endpoint="agent", name="yearly")["schedule"] == before | {"title": "New"}


def test_there_is_no_form_if_it_would_change_the_payload(visitor, admin):
    for payload in 1, "[text", ["x" * 70_000]:
        run(admin, "set_schedule", **SCHEDULE, payload=payload)
        assert "The form cannot hold the payload" in visitor.get(PAGE).text


def test_the_server_runs_schedules_and_the_overview_shows_a_broken_one(visitor, admin):
    for name in "yearly", "broken":
        run(admin, "set_schedule", **SCHEDULE | {"name": name})
    admin.connection.execute("""
        update switchboard_private.schedules set next_run_at = now(), tz = case name when 'broken' then 'X' else tz end;
        update switchboard_private.maintenance_jobs set last_run_at = null where name = 'run_schedules'""")
    wait_until(lambda: admin.column("select source from switchboard.todos") == ["schedule:yearly"])
    link = parse(visitor.get("/")).find("a", string="Show schedule")
    assert "Its time zone no longer exists." in visitor.get(link["href"]).text
