"""The process that installs PostgreSQL from a conda channel. If it fails, it prints the reason in one line."""

import asyncio
import re
import shutil
import signal
import sys
from pathlib import Path

import httpx2
from rattler import Channel, Client, Gateway, VirtualPackage, install, solve
from rattler.install import InstallerReporter
from rich.console import Console
from rich.progress import BarColumn, DownloadColumn, Progress, TimeRemainingColumn

ANSWER_SECONDS = 5
PACKAGE_SECONDS = 600


class ProgressBar(InstallerReporter):
    def __init__(self, progress: Progress, total_bytes: int) -> None:
        self._progress = progress
        self._task = progress.add_task("", total=total_bytes)
        self._bytes: dict[int, int] = {}

    def on_populate_cache_start(self, operation: int, package_name: str) -> int:
        return operation

    def on_download_start(self, cache_entry: int) -> int:
        return cache_entry

    def on_download_progress(self, download_idx: int, progress: int, total: int | None) -> None:
        self._bytes[download_idx] = progress
        self._progress.update(self._task, completed=sum(self._bytes.copy().values()))


async def install_postgres(channel: Channel, major: str, prefix: Path) -> None:
    if channel.base_url.startswith("http"):  # rattler would wait for minutes if a firewall drops its requests
        async with httpx2.AsyncClient(timeout=ANSWER_SECONDS) as http:
            await http.head(f"{channel.base_url}noarch/repodata.json")
    if sys.stderr.isatty():
        print(f"Looking for PostgreSQL {major} in the conda channel", file=sys.stderr)
    cache = prefix / "downloads"
    client = Client.default_client(timeout=PACKAGE_SECONDS)
    gateway = Gateway(cache / "index", client=client)
    records = await solve([channel], [f"postgresql {major}.*"], gateway, virtual_packages=VirtualPackage.detect())
    print(f"Downloading PostgreSQL {major} into {prefix}", file=sys.stderr)
    console = Console(stderr=True)
    columns = BarColumn(), DownloadColumn(), TimeRemainingColumn()
    with Progress(*columns, console=console, transient=True, disable=not console.is_terminal) as progress:
        console.show_cursor()  # Ctrl-C would leave it hidden
        size = sum(record.size or 0 for record in records)
        bar = ProgressBar(progress, size)  # type: ignore[abstract]  # the other methods do nothing by default
        await install(records, prefix, cache / "packages", client=client, reporter=bar)
    shutil.rmtree(cache)


def describe(error: Exception) -> str:
    if isinstance(error, httpx2.TimeoutException):
        return f"no answer within {ANSWER_SECONDS} seconds"
    cause = (str(error).strip() or type(error).__name__).splitlines()[-1].removeprefix("Caused by: ")
    return re.sub(r"\w+://[^\s)]+", "the channel", cause).rstrip(".")  # a URL may contain a password


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    try:
        asyncio.run(install_postgres(Channel(sys.stdin.read()), sys.argv[1], Path(sys.argv[2])))
    except Exception as error:  # rattler's errors have no common base class
        print(describe(error))
        sys.exit(1)
