"""Searching, selecting and watching todos in Chromium."""

import pytest
from playwright.sync_api import expect

from shell.board.support import OPERATOR, run
from shell.support import lease

pytestmark = pytest.mark.slow


def add_todos(admin, count):
    admin.column("select switchboard.create_todo('agent', 'work', 'Other') from generate_series(1, %s)", count)


def test_a_todo_is_found_with_the_keyboard_alone(page, admin):
    id = admin.create_todo("Fix the login")
    add_todos(admin, 3)
    for text in "LOGIN", id[24:32], id[:18]:
        page.keyboard.type(f"/{text}\n")
        page.wait_for_url(f"/todos?search={text}")
        expect(page.locator("td a")).to_have_text(["Fix the login"])
    page.keyboard.type("j\n")
    expect(page.get_by_role("heading", name="Fix the login")).to_be_visible()


def test_shortcuts_can_be_switched_off_and_on(page):
    page.goto("/sessions")
    for enabled in False, True:
        page.get_by_label("Use shortcuts").set_checked(enabled)
        page.reload()
        page.keyboard.press("/")
        expect(page.locator("#search:focus")).to_have_count(int(enabled))


def test_bulk_actions_without_javascript(open_page, admin):
    add_todos(admin, 55)
    page = open_page(java_script_enabled=False)
    page.goto("/todos")
    page.get_by_label("Select all matching").check()
    page.get_by_role("button", name="Cancel", exact=True).click()
    page.get_by_role("button", name="Cancel all matching todos").click()
    expect(page.get_by_role("status")).to_have_text("55 changed, 0 skipped.")
    page.locator("td input").first.check()
    page.get_by_role("button", name="Retry").click()
    expect(page.get_by_role("status")).to_have_text("1 changed, 0 skipped.")
    assert admin.states() == ["failed"] * 54 + ["pending"]


def test_a_slow_bulk_action_is_continued(page, admin):
    add_todos(admin, 2)
    admin.connection.execute("""
        create function delay() returns trigger language plpgsql as 'begin perform pg_sleep(2); return null; end';
        create trigger delay after insert on switchboard_private.audit_log execute function delay()""")
    page.goto("/todos")
    page.get_by_label("Select page").check()
    page.get_by_role("button", name="Cancel", exact=True).click()
    page.get_by_role("button", name="Cancel 2 selected").click()
    expect(page.get_by_role("status")).to_have_text("1 changed, 0 skipped, 1 remaining.")
    admin.connection.execute("drop function delay cascade")
    page.get_by_role("button", name="Continue").click()
    expect(page.get_by_role("status")).to_have_text("1 changed, 0 skipped.")


def test_new_rows_wait_while_a_row_is_under_the_pointer_or_selected(page, admin):
    id = admin.create_todo("First")
    page.goto("/todos")
    row = page.get_by_role("row", name="First")
    row.hover()
    top = row.bounding_box()["y"]
    add_todos(admin, 12)
    expect(page.get_by_role("button", name="12 new")).to_be_visible()

    page.keyboard.type("jx")
    page.mouse.move(0, 0)
    run(admin, "claim", id=id)
    expect(row).to_contain_text("claimed")
    assert row.bounding_box()["y"] == top
    expect(row.get_by_role("link")).to_be_focused()
    page.get_by_role("button", name="12 new").click()
    expect(page.locator("tbody tr")).to_have_count(13)
    expect(row.get_by_role("checkbox")).to_be_checked()


def test_an_update_keeps_json_unfolded(page, admin):
    id = admin.create_todo("Nested", {"outer": {"inner": ["Treasure"]}})
    page.goto(f"/todos/{id}")
    page.get_by_text("inner").click()
    run(admin, "claim", id=id)
    run(admin, "fail", id=id, result="Disk full")
    expect(page.locator("#data")).to_contain_text("Disk full")
    expect(page.get_by_text("Treasure")).to_be_visible()


def test_a_list_follows_changes_and_keeps_the_focus_until_the_session_ends(page, admin):
    admin.create_todo("First")
    page.goto("/todos")
    page.get_by_role("link", name="First").focus()
    admin.create_todo("Second")
    expect(page.get_by_role("link", name="Second")).to_be_visible()
    expect(page.get_by_role("link", name="First")).to_be_focused()
    run(admin, "revoke_sessions", human=OPERATOR)
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()


def test_an_update_keeps_what_was_typed(page, admin, agent):
    todo = agent.call("claim", id=admin.create_todo())["todo"]
    page.goto(f"/todos/{todo['id']}")
    page.get_by_text("Complete…").click()
    page.get_by_label("Result").fill("Half a sentence")
    agent.call("complete", **lease(todo))
    expect(page.locator("#facts")).to_contain_text("done")
    expect(page.get_by_label("Result")).to_have_value("Half a sentence")


def test_a_todo_is_claimed_on_a_phone_without_javascript(open_page, admin):
    admin.create_todo("Long" * 100)
    page = open_page(java_script_enabled=False, viewport={"width": 390, "height": 800})
    for link in "Todos", "Long":
        page.get_by_role("link", name=link).click()
        page.wait_for_load_state()
        assert page.evaluate("document.documentElement.scrollWidth") == 390
    page.get_by_role("button", name="Claim").click()
    expect(page.get_by_role("status")).to_have_text("You have claimed the todo.")
