"""Where db/ and docs/ are: inside the package in a wheel, and at the top of a checkout."""

from pathlib import Path

PACKAGE = Path(__file__).resolve().parent
ROOT = PACKAGE if (PACKAGE / "db").is_dir() else PACKAGE.parents[1]
DOCS = ROOT / "docs"
