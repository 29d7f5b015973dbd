from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from .support import Connect, Session


@pytest.fixture
def connect(helpers_database_url: str) -> Iterator[Connect]:
    """Opens a session that is closed after the test."""
    with ExitStack() as stack:
        yield lambda: stack.enter_context(Session.open(helpers_database_url))


@pytest.fixture
def db(connect: Connect) -> Session:
    """A session in a database that has the endpoint "agent", with the queues inbox and other."""
    session = connect()
    session.execute("select create_endpoint('agent', '{inbox,other}')")
    return session


@pytest.fixture
def check_invariants(db: Session) -> Iterator[None]:
    yield
    assert db.rows("select * from switchboard_private.violations") == []
