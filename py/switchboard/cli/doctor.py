"""`switchboard doctor`: what is wrong and what to do. Each check has a runbook in docs/monitoring.md."""

from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

import click
import httpx2
import psycopg
from psycopg import Connection

from switchboard.cli.connection import connect, find_settings
from switchboard.cli.output import escape, print_json
from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.database import describe
from switchboard.errors import ApiError
from switchboard.migrations import installed_checksum, schema_checksum
from switchboard.paths import DOCS

SUBJECTS_SHOWN = 3
COLORS = {"error": "red", "warning": "yellow", "skipped": None, "ok": "green"}  # in the order of the report

BROKEN_CRON_JOBS = """
    select name from switchboard.jobs
    except
    select replace(j.jobname, 'switchboard ', '') from cron.job j
    where j.active and 'failed' is distinct from (
        select d.status from cron.job_run_details d
        where d.jobid = j.jobid and d.status in ('succeeded', 'failed') order by d.runid desc limit 1)
    order by 1"""


@dataclass(frozen=True)
class Finding:
    check: str
    status: str = "ok"
    problem: str = ""
    advice: str = ""


def doctor(as_json: bool) -> bool:
    """Print the findings. Return False if one of them is an error."""
    findings = sorted(run_checks(), key=lambda finding: list(COLORS).index(finding.status))
    ok = all(finding.status != "error" for finding in findings)
    if as_json:
        print_json({"ok": ok, "findings": [asdict(finding) for finding in findings]})
    else:
        print_report(findings)
    return ok


def run_checks() -> Iterator[Finding]:
    try:
        settings = find_settings()
        connection = connect(settings)
    except ApiError as error:
        yield Finding("connection", "error", str(error))
        return
    with connection:
        try:
            yield from check_database(connection, settings)
            yield Finding("connection")
        except psycopg.Error as error:
            advice = "The remaining checks were left out. Look for locks, and for errors in PostgreSQL's log."
            yield Finding("connection", "error", f"A query failed: {describe(error)}", advice)
    yield check_server(settings)


def check_database(connection: Connection, settings: Settings) -> Iterator[Finding]:
    with connection.transaction():  # SET LOCAL leaves nothing behind in a pooler's connection
        connection.execute("set local statement_timeout = '10s'")
        basics = [summarize(*row) for row in connection.execute(Path(__file__).with_suffix(".sql").read_bytes())]
        basics.append(check_schema(connection))
        yield from basics
        if any(finding.status == "error" for finding in basics):
            return  # the other checks would only fail for the same reason
        yield from (summarize(*row) for row in connection.execute("select * from switchboard.diagnose()"))
        yield check_cron(connection)
        yield check_secrets(connection, settings)
    yield check_listen(connection, settings)


def check_schema(connection: Connection) -> Finding:
    checksum = installed_checksum(connection)
    if checksum is None:
        return Finding("schema", "error", "The schema is not installed.", "Run `switchboard migrate`.")
    if checksum != schema_checksum():
        problem = "The schema was installed by another version of Switchboard."
        return Finding("schema", "error", problem, "Run `switchboard migrate` with the newer version.")
    return Finding("schema")


def check_cron(connection: Connection) -> Finding:
    [(may_read,)] = connection.execute("select has_schema_privilege(to_regnamespace('cron'), 'usage')")
    if may_read is None:
        return Finding("pg_cron", "skipped", "Not installed. The server runs maintenance instead.")
    if not may_read:
        return Finding("pg_cron", "skipped", "Needs the login that ran `switchboard migrate`.")
    jobs = [name for (name,) in connection.execute(BROKEN_CRON_JOBS)]
    advice = "Run `switchboard migrate`. Then look at cron.job and cron.job_run_details."
    return summarize("pg_cron", "warning", "Jobs are missing, inactive or failing", advice, jobs)


def check_secrets(connection: Connection, settings: Settings) -> Finding:
    [(may_read,)] = connection.execute("select has_function_privilege('switchboard_server.list_secrets()', 'execute')")
    if not may_read or not settings.encryption_keys:
        return Finding("secrets", "skipped", "Needs SWITCHBOARD_ENCRYPTION_KEYS and a member of switchboard_admin.")
    keyring = Keyring(settings.encryption_keys)
    secrets = connection.execute("select kind || ' ' || id, encrypted_secret from switchboard_server.list_secrets()")
    unreadable = sorted({name for name, encrypted in secrets if keyring.decrypt(encrypted) is None})
    advice = "Add the missing key to SWITCHBOARD_ENCRYPTION_KEYS."
    return summarize("secrets", "error", "No key decrypts these secrets", advice, unreadable)


def check_listen(connection: Connection, settings: Settings) -> Finding:
    """Notify from a second connection. A pooler in transaction mode accepts LISTEN, but delivers nothing."""
    advice = "Set SWITCHBOARD_LISTEN_URL to the same database, without a pooler in transaction mode."
    listen_settings = settings.model_copy(update={"database_url": settings.listen_url or settings.database_url})
    try:
        listener = connect(listen_settings)
    except ApiError:
        return Finding("listen", "warning", "The connection for notifications cannot be opened.", advice)
    with listener:
        listener.execute("listen switchboard_doctor")
        connection.execute("notify switchboard_doctor")
        received = list(listener.notifies(timeout=2, stop_after=1))
        listener.execute("unlisten switchboard_doctor")  # a pooler keeps the session
    if received:
        return Finding("listen")
    return Finding("listen", "warning", "Notifications do not arrive, so waiting agents get todos late.", advice)


def check_server(settings: Settings) -> Finding:
    url = f"{settings.base_url}/readyz"
    try:
        status = httpx2.get(url, timeout=10, trust_env=False).status_code
    except httpx2.HTTPError:  # only a warning, because workers that use SQL need no server
        advice = "Run `switchboard serve`, or set SWITCHBOARD_PUBLIC_URL to the server's address."
        return Finding("server", "warning", f"{url} cannot be reached.", advice)
    if status != 200:
        return Finding("server", "error", f"{url} answers {status}.", "Read the logs of the server and its proxy.")
    return Finding("server")


def summarize(check: str, severity: str, problem: str, advice: str, subjects: list[str]) -> Finding:
    """One finding for all subjects that have the problem. Without any, the check has passed."""
    if not subjects:
        return Finding(check)
    more = f" and {len(subjects) - SUBJECTS_SHOWN} more" if len(subjects) > SUBJECTS_SHOWN else ""
    return Finding(check, severity, f"{problem}: {', '.join(subjects[:SUBJECTS_SHOWN])}{more}.", advice)


def print_report(findings: list[Finding]) -> None:
    for finding in findings:
        if finding.status != "ok":
            print_entry(finding.status, f"{finding.check}: {finding.problem} {finding.advice}")
    if passed := sorted(finding.check for finding in findings if finding.status == "ok"):
        print_entry("ok", ", ".join(passed))
    if any(finding.status in ("error", "warning") for finding in findings):
        click.echo(f"\nEach check has a runbook in {DOCS}/monitoring.md.")


def print_entry(status: str, text: str) -> None:
    label = f"{status:9}"
    wrapped = click.wrap_text(escape(text), width=80 - len(label)).replace("\n", "\n" + " " * len(label))
    click.echo(click.style(label, fg=COLORS[status]) + wrapped)
