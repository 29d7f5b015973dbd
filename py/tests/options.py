"""Options for pytest. A plugin, because conftest.py is loaded too late for `--postgres 18`."""

import pytest

from servers import PACKAGES


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--postgres", type=int, choices=range(15, 19), default=15, help="the PostgreSQL version")
    parser.addoption("--minutes", type=float, help="how long each scenario in py/tests/stress runs")
    parser.addoption("--update-expected", action="store_true", help="rewrite the .out files of the isolation specs")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "postgres15: needs an extension that the embedded PostgreSQL 18 lacks")
    config.addinivalue_line("markers", "long: a stress scenario that runs for 20 minutes")
    if missing := [package for package, file in PACKAGES.items() if not file.exists()]:
        raise pytest.UsageError(f"The tests need more packages. On Debian 12: apt-get install {' '.join(missing)}")


@pytest.hookimpl(tryfirst=True)  # before -m selects by markers
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    for item in items:
        if "cluster_runs" in item.fixturenames:
            item.add_marker("slow")
            item.add_marker("postgres15")
    if config.getoption("postgres") != 15:
        deselected = [i for i in items if i.get_closest_marker("postgres15") or "cron_database_url" in i.fixturenames]
        config.hook.pytest_deselected(items=deselected)
        items[:] = [item for item in items if item not in deselected]
