"""What every page must satisfy, checked in Chromium with examples/sample_data.sql."""

from urllib.parse import urlsplit

import pytest
from axe_playwright_python.sync_playwright import Axe
from starlette.routing import compile_path

from servers import ROOT
from shell.board.support import run
from shell.support import http
from switchboard.board.pages import PAGES

pytestmark = pytest.mark.slow

VIEWS = {"light": {"width": 1440, "height": 900}, "dark": {"width": 390, "height": 800}}
RUN_AXE = """async () => {
    const {violations} = await axe.run({resultTypes: ["violations"], preload: false});
    return violations.map(violation => `${violation.id}: ${violation.nodes[0].html}`);
}"""


@pytest.fixture
def sample_page(page, admin):
    """Starts from the person, queue and webhook that `switchboard up` creates."""
    admin.connection.execute("update switchboard_private.humans set name = 'me'")
    run(admin, "update_endpoint", endpoint="agent", queues=["github"])
    run(admin, "create_webhook", endpoint="agent", queue="github", source_type="github")
    admin.connection.execute((ROOT / "examples/sample_data.sql").read_text())
    run(admin, "create_todo", endpoint="agent", queue="github", title="W" * 500)
    return page


def find_problems(page, base_url):
    """The fixture open_page checks for script errors and violations of the Content Security Policy."""
    page.wait_for_load_state()
    urls = set(page.evaluate("performance.getEntriesByType('resource').map(entry => entry.name)"))
    problems = [f"loads {url}" for url in urls if not url.startswith(f"{base_url}/")]
    size = page.evaluate("performance.getEntriesByType('navigation')[0].decodedBodySize")
    # The browser reports no size for what it has cached.
    size += sum(len(http.get(url).content) for url in urls if url.startswith(f"{base_url}/static/"))
    print(page.url, size, "bytes")
    if size >= 100_000:
        problems.append(f"weighs {size} bytes")
    page.evaluate(Axe().axe_script)
    for theme, viewport in VIEWS.items():
        page.emulate_media(color_scheme=theme)
        page.set_viewport_size(viewport)
        if page.evaluate("document.documentElement.scrollWidth") > viewport["width"]:
            problems.append(f"scrolls sideways at {viewport['width']} pixels")
        problems += [f"({theme}) {violation}" for violation in page.evaluate(RUN_AXE)]
    return [f"{urlsplit(page.url).path} {problem}" for problem in problems]


def find_route(path):
    return next((row.path for row in PAGES if compile_path(row.path)[0].match(path)), None)


@pytest.mark.timeout(300)
def test_every_page_is_accessible_small_and_fits_a_phone(sample_page, base_url):
    page, paths, problems = sample_page, ["/"], []
    unvisited = {row.path for row in PAGES}
    for path in paths:
        if find_route(path) in unvisited:
            unvisited.remove(find_route(path))
            assert page.goto(path).ok, path
            paths += page.evaluate("[...document.links].map(link => link.pathname)")
            problems += find_problems(page, base_url)
    assert not unvisited
    assert not problems, "\n".join(problems)


def test_the_pages_for_secrets_confirmations_errors_and_signing_in(page, base_url):
    page.goto("/endpoints")
    page.get_by_label("Slug").fill("w" * 60)
    page.get_by_role("button", name="Create endpoint").click()
    page.get_by_text("Codex", exact=True).click()
    problems = find_problems(page, base_url)
    page.goto("/endpoints/agent")
    page.get_by_role("button", name="Revoke endpoint").click()
    page.get_by_role("link", name="Go back").wait_for()
    problems += find_problems(page, base_url)
    for path in "/endpoints/unknown", "/sign-in":
        page.goto(path)
        problems += find_problems(page, base_url)
    assert not problems, "\n".join(problems)
