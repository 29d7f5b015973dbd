"""An operator without JavaScript, who submits the forms that the pages contain."""

import json
from contextlib import contextmanager
from urllib.parse import urlsplit

import httpx2
from bs4 import BeautifulSoup
from psycopg.types.json import Jsonb

OPERATOR = "owner-of-agent"


def run(admin, operation, **arguments):
    return admin.column("select switchboard.run(%s, %s, 'secret')", operation, Jsonb(arguments))[0]


def link_path(admin, human=OPERATOR):
    return run(admin, "create_sign_in_link", human=human)["path"]


def parse(response):
    return BeautifulSoup(response.text, "html.parser")


def rows(response):
    return [" ".join(row.get_text(" ").split()) for row in parse(response).select("tbody tr")]


def secrets(response):
    return [element.text for element in parse(response).select(".secret")]


def form_values(form):
    """What a browser would submit."""
    values = {}
    for field in form.select("input:not([type=checkbox]), input[checked], textarea, select"):
        source = field.select_one("[selected]") or field.option or field
        values.setdefault(field["name"], []).append(source.get("value", source.text))
    return values


class Visitor(httpx2.Client):
    def __init__(self, base_url):
        limits = httpx2.Limits(max_keepalive_connections=0)
        super().__init__(base_url=base_url, follow_redirects=True, trust_env=False, timeout=30, limits=limits)
        self.headers["Origin"] = base_url

    @classmethod
    def from_link(cls, link):
        visitor = cls(f"http://{urlsplit(link).netloc}")
        visitor.press(link, "Sign in").raise_for_status()
        return visitor

    def press(self, page, label, /, **typed):
        """Submit the form with this button. The page is an address or an earlier response."""
        page = self.get(page) if isinstance(page, str) else page
        form = parse(page).find("button", string=label).find_parent("form")
        values = form_values(form)
        assert set(typed) <= set(values)
        return self.post(page.url.join(form.get("action", "")), data=values | typed)

    def confirm(self, page, label):
        return self.press(self.press(page, label), label)

    def is_signed_in(self):
        return self.get("/").url.path == "/"

    @contextmanager
    def watch(self, path):
        """The HTML in each event of a page's stream, after the first one."""
        with self.stream("GET", f"/live{path}") as response:
            events = (json.loads(line.removeprefix("data:")) for line in response.iter_lines() if line)
            assert "<main" in next(events)
            yield events
