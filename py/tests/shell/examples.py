"""Reads and runs the examples of docs/clients.md."""

import os
import re
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from servers import ROOT, lock

DEFAULT_URL = "http://127.0.0.1:8460"


@dataclass
class Example:
    path: str
    text: str
    command: str | None = None

    @classmethod
    def read(cls, heading, base_url=DEFAULT_URL):
        """A section of the page has the name of a file, its text, and usually a command."""
        page = (ROOT / "docs/clients.md").read_text().replace(DEFAULT_URL, base_url)
        section = page.split(f"\n### {heading}\n")[1].split("\n##")[0]
        return cls(re.search(r"In `(.+)`:", section)[1], *re.findall(r"```\w+\n(.*?)```", section, re.DOTALL))

    def write(self, home):
        """Write the file into the home or the project folder, and return the project folder."""
        project = home / "project"
        project.mkdir(exist_ok=True)
        append(home / self.path[2:] if self.path.startswith("~/") else project / self.path, self.text)
        return project

    def run(self, home, **variables):
        """Write the file, run the command, and return its exit status and output."""
        with subprocess.Popen(
            ["sh", "-c", self.command],
            cwd=self.write(home),
            env=clean_environment(home) | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        ) as process:
            try:
                output, _ = process.communicate()
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        print(output)
        return process.returncode, output


def append(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        file.write(text)


def clean_environment(home):
    """Contains none of the developer's keys or settings. HTTPS requests go to a closed port on loopback."""
    return {
        "HOME": str(home),
        "TMPDIR": tempfile.mkdtemp(dir=home),
        "PATH": f"{home}/node_modules/.bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "HTTPS_PROXY": "http://127.0.0.1:1",
        "NO_PROXY": "127.0.0.1",
    }


def install_packages(name):
    """Run the setup script of name/package.json if the packages have changed, and return its node_modules."""
    folder = Path(__file__).parent / name
    installed = folder / "node_modules/.installed"
    changed_at = max(file.stat().st_mtime for file in folder.glob("package*.json"))
    with lock(f"npm-{name}"):
        if not installed.exists() or installed.stat().st_mtime < changed_at:
            subprocess.run(["npm", "run", "setup", "--prefer-offline", "--no-audit"], cwd=folder, check=True)
            installed.touch()
    return folder / "node_modules"
