"""Options for pytest, the choice of the server for each test, and skips for missing tools.

A plugin, because conftest.py is loaded too late for `--postgres 18`.
"""

import os
from collections import Counter
from collections.abc import Iterator

import pytest

import tools
from servers import NEWEST, OLDEST, main_version, remove_all

IN_CI = os.getenv("CI") == "true"
EXTENSIONS = {"pg_cron", "plpgsql_check", "PL/Proxy"}  # only the main server has them
NEEDS_OF_FIXTURES = {
    "browser": ["Chromium"],
    "cluster_runs": ["PL/Proxy"],
    "cron_database_url": ["pg_cron"],
    "old_code": ["git history"],
    "pooler_url": ["PgBouncer"],
    "system": ["pg_cron", "pgrep"],
}


def pytest_addoption(parser: pytest.Parser) -> None:
    versions = range(OLDEST, NEWEST + 1)
    parser.addoption("--postgres", type=int, choices=versions, help="the version (default: the newest installed)")
    parser.addoption("--also-newest", action="store_true", help=f"repeat the database tests on PostgreSQL {NEWEST}")
    parser.addoption("--minutes", type=float, help="how long each scenario in py/tests/stress runs")
    parser.addoption("--update-expected", action="store_true", help="rewrite the .out files of the isolation specs")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "needs(*tools): skipped without these tools of tools.py; fails with CI=true")
    config.addinivalue_line("markers", "long: a stress scenario that runs for 20 minutes")
    config.option.postgres = config.option.postgres or main_version()


def needs(test: pytest.Function) -> list[str]:
    of_fixtures = [name for fixture in test.fixturenames for name in NEEDS_OF_FIXTURES.get(fixture, [])]
    return of_fixtures + [name for marker in test.iter_markers("needs") for name in marker.args]


def missing(test: pytest.Function) -> list[str]:
    return [name for name in needs(test) if not tools.find(name)]


def uses_image(test: pytest.Function) -> bool:
    names = set(missing(test))
    return "postgres" in test.fixturenames and bool(names and names <= tools.IN_IMAGE and tools.find("Docker"))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Tells the fixture postgres which server to start."""
    if "postgres" not in metafunc.fixturenames:
        return
    test, version = metafunc.definition, metafunc.config.option.postgres
    servers = [pytest.param(version, id=pytest.HIDDEN_PARAM)]
    if uses_image(test):
        servers = [pytest.param("image")]
    elif EXTENSIONS.intersection(needs(test)):
        servers = [pytest.param(main_version(), id=pytest.HIDDEN_PARAM)]
    elif metafunc.config.option.also_newest and version != NEWEST and not test.nodeid.startswith("py/tests/shell/"):
        servers.append(pytest.param(NEWEST, id=f"postgres{NEWEST}"))
    metafunc.parametrize("postgres", servers, indirect=True, scope="session")


def chosen_server(test: pytest.Function) -> str:
    return str(test.callspec.params["postgres"] if "postgres" in test.fixturenames else test.config.option.postgres)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Function]) -> Iterator[None]:
    for item in items:
        if "cluster_runs" in item.fixturenames:
            item.add_marker("slow")  # before -m selects by markers
    yield
    items.sort(key=chosen_server)  # It takes seconds to change to another server.


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Function) -> None:
    if (names := missing(item)) and not uses_image(item):
        reason = f"{names[0]} is missing: {tools.how_to_get(names[0])}"
        if IN_CI:
            pytest.fail(reason, pytrace=False)
        pytest.skip(reason)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    reasons = Counter(report.longrepr[2] for report in terminalreporter.stats.get("skipped", []))
    if reasons:
        terminalreporter.section("skipped tests", yellow=True)
    for reason, count in reasons.most_common():
        terminalreporter.line(f"{count:4}  {reason.removeprefix('Skipped: ')}")


def pytest_unconfigure(config: pytest.Config) -> None:
    if IN_CI and not hasattr(config, "workerinput"):
        remove_all()
