"""The SQL examples in the documentation run without errors."""

import re
import subprocess

import pytest

from servers import DEBIAN, ROOT


@pytest.mark.parametrize("page", ["docs/sql.md", "docs/budgets.md"])
def test_sql_examples_run_after_those_of_the_readme(page: str, database_url: str) -> None:
    text = (ROOT / "README.md").read_text() + (ROOT / page).read_text()
    script = "".join(re.findall(r"```sql\n(.*?)```", text, re.DOTALL))
    command = [str(DEBIAN / "bin/psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=on", database_url]
    result = subprocess.run(command, input=script, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert re.search(r"Review the release notes +\| done", result.stdout)
