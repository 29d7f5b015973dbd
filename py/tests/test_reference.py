"""The pages in docs/reference match the catalog and the register."""

import runpy

from servers import ROOT


def test_the_reference_pages_are_up_to_date(database_url: str) -> None:
    pages = runpy.run_path(str(ROOT / "docs/reference/generate.py"))["generate_pages"](database_url)
    stale = [path.name for path, text in pages.items() if path.read_text(encoding="utf-8") != text]
    assert not stale, "Run `make docs` and commit the result."
