"""The board in Chromium."""

import pytest
from playwright.sync_api import expect

from shell.board.support import OPERATOR, run
from shell.support import lease

pytestmark = pytest.mark.slow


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


def test_on_a_phone_without_javascript(open_page, admin):
    admin.create_todo("Long" * 100)
    page = open_page(java_script_enabled=False, viewport={"width": 390, "height": 800})
    for link in "Todos", "Long":
        page.get_by_role("link", name=link).click()
        page.wait_for_load_state()
        assert page.evaluate("document.documentElement.scrollWidth") == 390
    page.get_by_role("button", name="Claim").click()
    expect(page.get_by_role("status")).to_have_text("You have claimed the todo.")
