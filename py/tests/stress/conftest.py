from contextlib import ExitStack

import pytest

from stress.system import System


@pytest.fixture
def system(tmp_path, pytestconfig):
    with ExitStack() as cleanup:
        yield System(tmp_path, cleanup, pytestconfig.getoption("minutes"))
