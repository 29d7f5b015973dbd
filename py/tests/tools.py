"""What the tests need besides Python packages. Run this file to install what is missing, as far as this user can."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import NamedTuple

from servers import NEWEST, OLDEST, ROOT, find_programs, installed_versions, main_version

DOWNLOADS = ROOT / ".venv/tools"
IMAGE = "switchboard-test-database"
IN_IMAGE = {"pgTAP", "pg_cron"}
IS_ROOT = os.getuid() == 0
VERSION_1_0 = "d27e96b"


class Tool(NamedTuple):
    find: Callable[[], object]  # returns something false if the tool is missing
    packages: str = ""  # of Debian; {} is the major version of PostgreSQL
    hint: str = ""  # for a tool without a package


INSTALLED_FOR_MAKE_TEST = {
    "pgTAP": Tool(lambda: extension("pgtap.sql") or first(DOWNLOADS, "pgtap.sql"), "postgresql-{}-pgtap"),
    "pg_cron": Tool(lambda: extension("pg_cron.control"), "postgresql-{}-cron"),
    "plpgsql_check": Tool(lambda: extension("plpgsql_check.control"), "postgresql-{}-plpgsql-check"),
    "PL/Proxy": Tool(lambda: extension("plproxy.control"), "postgresql-{}-plproxy"),
    "PgBouncer": Tool(lambda: program("pgbouncer"), "pgbouncer"),
    "Chromium": Tool(lambda: program("chromium") or first(DOWNLOADS, "chromium-*/*/chrome"), "chromium"),
    "Node.js": Tool(lambda: program("npm") and program("node"), "nodejs npm"),
    "curl": Tool(lambda: program("curl"), "curl"),
}
TOOLS = INSTALLED_FOR_MAKE_TEST | {
    "isolationtester": Tool(
        lambda: postgres_file("--pkglibdir", "pgxs/src/test/isolation/isolationtester"),
        hint="install the development files of PostgreSQL",
    ),
    "git history": Tool(lambda: output("git", "cat-file", "-t", VERSION_1_0), hint="use a clone that is not shallow"),
    "/proc": Tool(lambda: first("/proc/self", "status"), hint="use Linux"),
    # Only `make stress` needs the rest.
    "Docker": Tool(lambda: output("docker", "info"), hint="start Docker, and allow this user to use it"),
    "root": Tool(lambda: IS_ROOT, hint="run them as root"),
    "gdb": Tool(lambda: program("gdb"), "gdb"),
    "pgrep": Tool(lambda: program("pgrep"), "procps"),
    "promtool": Tool(lambda: program("promtool"), "prometheus"),
    "libfaketime": Tool(lambda: first("/usr/lib", "*/faketime/libfaketimeMT.so.1"), "libfaketime"),
    "Go": Tool(
        lambda: program("go") and first("/usr/share/gocode", "*/*/lib/pq"), "golang-go golang-github-lib-pq-dev"
    ),
    "Java": Tool(
        lambda: program("javac") and first("/usr/share/java", "postgresql.jar"),
        "default-jdk-headless libpostgresql-jdbc-java",
    ),
}


@cache
def find(name: str) -> str | None:
    """The path of a tool, or None if it is missing."""
    return str(found) if (found := TOOLS[name].find()) else None


def how_to_get(name: str) -> str:
    tool = TOOLS[name]
    return tool.hint or f"on Debian, apt-get install {tool.packages.format(debian_version() or 'VERSION')}"


def program(name: str) -> str | None:
    return shutil.which(name) or shutil.which(name, path="/usr/sbin")


def first(folder: str | Path, pattern: str) -> Path | None:
    return next(Path(folder).glob(pattern), None)


def postgres_file(folder_option: str, name: str) -> Path | None:
    folder = output(find_programs(main_version()) / "pg_config", folder_option)
    return first(folder, name) if folder else None


def extension(file: str) -> Path | None:
    return postgres_file("--sharedir", f"extension/{file}") if installed_versions() else None


def output(*command: str | Path) -> str:
    """Empty if the program is missing or fails."""
    if not shutil.which(command[0]):
        return ""
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    return result.stdout.strip() if result.returncode == 0 else ""


def run(*command: str | Path, cwd: str | Path = ROOT, **variables: str) -> bool:
    """Shows the output only after a failure. The tests then run with what there is."""
    result = subprocess.run(
        command,
        cwd=cwd,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if result.returncode != 0:
        print("That failed:", *result.stdout.splitlines()[-10:], sep="\n  ")
    return result.returncode == 0


def apt(name: str) -> list[str]:
    """An ordinary user cannot update the package lists of the system, and gets private ones."""
    private = [] if IS_ROOT else [f"-oDir::State::Lists={DOWNLOADS}/lists", f"-oDir::Cache={DOWNLOADS}"]
    return [name, "-qq", "-oDPkg::Lock::Timeout=300", *private]


@cache
def debian_version() -> int | None:
    """The version of PostgreSQL in the names of packages."""
    offered = re.findall(r"^Depends: postgresql-(\d+)", output(*apt("apt-cache"), "show", "postgresql"), re.MULTILINE)
    return max(installed_versions() or map(int, offered), default=None)


def missing() -> list[str]:
    installed_versions.cache_clear()
    find.cache_clear()
    return [name for name in INSTALLED_FOR_MAKE_TEST if not find(name)]


def install_packages() -> None:
    print("Updating the package lists")
    run(*apt("apt-get"), "update")
    version = debian_version() or 0
    wanted = " ".join(TOOLS[name].packages.format(version) for name in missing()).split()
    # Ubuntu has no package chromium, and older systems have no PostgreSQL that we support.
    offered = re.findall(r"^Package: (.*)", output(*apt("apt-cache"), "show", *wanted), re.MULTILINE)
    packages = [name for name in wanted if name in offered and (version >= OLDEST or "postgresql" not in name)]
    if packages:
        print("Installing with apt-get:", *packages)
        no_cluster = Path("/etc/postgresql-common/createcluster.d/switchboard-tests.conf")
        no_cluster.parent.mkdir(parents=True, exist_ok=True)
        no_cluster.write_text("create_main_cluster = false\n")
        try:
            options = ["--yes", "--no-upgrade", "--no-remove", "--no-install-recommends"]
            run(*apt("apt-get"), "install", *options, *packages, DEBIAN_FRONTEND="noninteractive")
        finally:
            no_cluster.unlink()
    if "pgbouncer" in packages:  # Its package starts a service. The tests start their own.
        output("/usr/sbin/invoke-rc.d", "pgbouncer", "stop")
        output("/usr/sbin/update-rc.d", "pgbouncer", "disable")
    if "chromium" in wanted and "chromium" not in offered:
        print("Installing Playwright's Chromium into .venv, and its libraries with apt-get")
        run(*apt("apt-get"), "install", "--yes", "libatomic1", DEBIAN_FRONTEND="noninteractive")  # for Playwright
        command = [sys.executable, "-m", "playwright", "install", "--with-deps", "--no-shell", "chromium"]
        run(*command, PLAYWRIGHT_BROWSERS_PATH=str(DOWNLOADS), DEBIAN_FRONTEND="noninteractive")


def unpack_pgtap() -> None:
    """pgTAP is only SQL, so it works in any server."""
    print("Unpacking pgTAP from its Debian package into .venv")
    (DOWNLOADS / "lists/partial").mkdir(parents=True, exist_ok=True)
    run(*apt("apt-get"), "update")
    package = TOOLS["pgTAP"].packages.format(debian_version())
    with tempfile.TemporaryDirectory() as folder:
        if run(*apt("apt-get"), "download", package, cwd=folder):
            run("dpkg-deb", "--extract", *Path(folder).glob("*.deb"), folder)
            shutil.copy(next(Path(folder).rglob("pgtap.sql")), DOWNLOADS)


def build_image() -> None:
    subprocess.run(["docker", "build", "--quiet", "--target=database", "--tag", IMAGE, ROOT], check=True)


def main() -> None:
    if shutil.which("apt-get") and IS_ROOT and missing():
        install_packages()
    if shutil.which("apt-get") and "pgTAP" in missing():
        unpack_pgtap()
    for version in main_version(), NEWEST:
        find_programs(version)
    if (names := IN_IMAGE.intersection(missing())) and find("Docker"):
        print("Building our database image with Docker, for the tests that need", " or ".join(sorted(names)))
        build_image()


if __name__ == "__main__":
    main()
