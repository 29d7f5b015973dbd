"""The wheel, as `pip install .` builds it."""

import subprocess
import sys
from zipfile import ZipFile

import pytest

from servers import ROOT
from shell.support import environment


@pytest.mark.slow
def test_the_wheel_contains_the_whole_package_and_can_migrate(empty_database_url, tmp_path):
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", tmp_path], cwd=ROOT, check=True)
    with ZipFile(next(tmp_path.glob("*.whl"))) as wheel:
        wheel.extractall(tmp_path)
    files = [path.relative_to(ROOT / "py") for path in ROOT.glob("py/switchboard/**/[!.]*.*")]
    assert [file for file in files if "__pycache__" not in file.parts and not (tmp_path / file).exists()] == []

    command = [sys.executable, "-m", "switchboard", "migrate"]  # -m prefers the package in the current folder
    subprocess.run(command, cwd=tmp_path, env=environment(database_url=empty_database_url), check=True)
