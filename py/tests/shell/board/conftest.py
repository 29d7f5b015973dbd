"""The owner of the endpoint "agent", signed in over HTTP (visitor) or in Chromium (page)."""

import pytest
from playwright.sync_api import expect, sync_playwright

from shell.board.support import Visitor, link_path
from tools import find

expect.set_options(timeout=8000)  # less than the 10 seconds after which a page is refreshed in any case


@pytest.fixture
def visitor(admin, agent, base_url):
    return Visitor.from_link(base_url + link_path(admin))


@pytest.fixture(scope="module")  # Playwright's event loop must end before other tests start theirs
def browser():
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=find("Chromium"), args=["--no-proxy-server"])


@pytest.fixture
def open_page(browser, admin, agent, base_url):
    """Takes the options of Browser.new_page. A script error or a violation of the CSP fails the test."""
    errors, messages = [], []

    def open_with(**options):
        page = browser.new_page(base_url=base_url, **options)
        page.on("pageerror", lambda error: errors.append(error))
        page.on("console", lambda message: messages.append(message.text))
        page.goto(link_path(admin))
        page.get_by_role("button", name="Sign in").click()
        page.wait_for_url("/")
        return page

    yield open_with
    for context in browser.contexts:
        context.close()
    assert errors + [text for text in messages if "Content Security Policy" in text] == []


@pytest.fixture
def page(open_page):
    return open_page()
