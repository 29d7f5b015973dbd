"""What boards and people read about queues does not grow with the number of todos. It is counted in buffers."""

from pathlib import Path

import pytest

from .support import Session

pytestmark = pytest.mark.slow


@pytest.fixture
def loadable(db: Session) -> Session:
    db.execute(Path(__file__).with_name("load.sql").read_text())
    return db


def load(db: Session, count: int, status: str, queue: str = "inbox", assignee: str = "") -> None:
    db.rows("select load_todos(%s, %s, %s, '1 day', null, %s)", count, status, [queue], assignee)


def buffers(db: Session, source: str) -> int:
    plans = [db.value(f"explain (analyze, buffers, format json) select * from {source}")[0]["Plan"] for _ in range(3)]
    return min(plan["Shared Hit Blocks"] + plan["Shared Read Blocks"] for plan in plans)


@pytest.mark.parametrize("pending", [100, 10_000])
def test_the_view_queues_does_not_read_done_todos(loadable: Session, pending: int) -> None:
    load(loadable, 40_000, "done")  # 2,500 pages
    load(loadable, pending, "pending")
    loadable.execute("vacuum analyze")
    assert loadable.value("select sum(pending) from queues") == pending
    assert buffers(loadable, "queues") < 300 + pending / 10


def test_the_problems_do_not_read_more_when_the_queues_grow(loadable: Session) -> None:
    def grow(count: int) -> int:
        for status in "done", "canceled", "dead_letter", "pending":
            load(loadable, count, status)
        load(loadable, count, "pending", assignee="ada")
        load(loadable, count, "pending", assignee="unbound")
        load(loadable, count, "pending", queue="quarantine")
        loadable.execute("vacuum analyze")
        return buffers(loadable, "run('list_problems')")

    assert grow(2000) * 1.5 > grow(10_000)
    assert "unknown_assignee" in str(loadable.value("select run('list_problems')"))
