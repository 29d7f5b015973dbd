"""The SQL examples in the documentation run without errors, and its links lead somewhere."""

import re
import subprocess

import pytest

from servers import ROOT, Server


@pytest.mark.parametrize("page", ["docs/sql.md", "docs/budgets.md", "docs/flow-control.md"])
def test_sql_examples_run_after_those_of_the_readme(page: str, postgres: Server, database_url: str) -> None:
    text = (ROOT / "README.md").read_text() + (ROOT / page).read_text()
    script = "select switchboard.create_human('me');" + "".join(re.findall(r"```sql\n(.*?)```", text, re.DOTALL))
    command = [postgres.programs / "psql", "--no-psqlrc", "--set=ON_ERROR_STOP=on", database_url]
    result = subprocess.run(command, input=script, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert re.search(r"Review the release notes +\| done", result.stdout)


def test_links_lead_to_existing_files_and_headings() -> None:
    for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]:
        for path, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", page.read_text()):
            target = page.parent / (path or page.name)
            assert target.exists(), f"{page.name} links to {path}"
            if anchor:
                headings = re.findall(r"^#+ (.*)", target.read_text().lower(), re.MULTILINE)
                anchors = [re.sub(r"[^\w -]", "", heading).replace(" ", "-") for heading in headings]
                assert anchor in anchors, f"{page.name} links to {path}#{anchor}"
