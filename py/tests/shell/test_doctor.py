"""`switchboard doctor` finds problems that the tests cause."""

import json
import re

import pytest
from click.testing import CliRunner
from psycopg import connect
from psycopg.conninfo import make_conninfo

from servers import ROOT
from shell.support import KEY, environment, wait_until
from switchboard.cli.main import main
from switchboard.crypto import generate_key


@pytest.fixture
def run(database_url):
    def invoke(*options, **settings):
        defaults = {"database_url": database_url, "encryption_keys": KEY, "public_url": "http://127.0.0.1:1"}
        runner = CliRunner(env=environment(**defaults | settings), catch_exceptions=False)
        return runner.invoke(main, ["doctor", *options])

    return invoke


@pytest.fixture
def doctor(run):
    """Returns the findings, as in {"schema": "error The schema is not installed.", "version": "ok"}."""

    def findings(**settings):
        result = run("--json", **settings)
        found = json.loads(result.stdout)["findings"]
        assert result.exit_code == any(item["status"] == "error" for item in found)
        return {item["check"]: f"{item['status']} {item['problem']}".strip() for item in found}

    return findings


def test_a_healthy_installation(admin, base_url, server_settings, run, doctor):
    wait_until(lambda: not admin.column("select name from switchboard.jobs where late"))
    findings = doctor(public_url=base_url)
    assert set(findings) <= set(re.findall(r"### (\w+)", (ROOT / "docs/monitoring.md").read_text().lower()))
    assert {check: text for check, text in findings.items() if text != "ok"} == {
        "durability": "warning These settings are off: fsync, full_page_writes.",  # as on all test servers
        "pg_cron": "skipped Not installed. The server runs maintenance instead.",
    }
    assert run(public_url=base_url, database_url=server_settings["database_url"]).exit_code == 0


def test_a_failed_connection_does_not_reveal_the_password(run):
    result = run(database_url="postgresql://me:hunter2@127.0.0.1:1/none")
    assert result.exit_code == 1
    assert "Cannot connect" in result.output
    assert "hunter2" not in result.output


def test_a_missing_or_outdated_schema(admin, empty_database_url, doctor):
    assert doctor(database_url=empty_database_url)["schema"] == "error The schema is not installed."
    admin.connection.execute("comment on schema switchboard_migrations is 'the checksum of another version'")
    assert doctor()["schema"].startswith("error The schema was installed by another version")


def test_a_login_that_cannot_write(database_url, create_login, doctor):
    login = create_login("switchboard_app")
    findings = doctor(database_url=make_conninfo(database_url, user=login, options="--default_transaction_read_only=1"))
    assert findings["rights"] == f"error The login is not a member of switchboard_server: {login}."
    assert findings["writable"].startswith("error")


def test_an_old_transaction(admin, database_url, doctor):
    admin.connection.execute("create function public.now() returns timestamptz return now() + interval '11 minutes'")
    later = make_conninfo(database_url, options="--search_path=public,pg_catalog")
    with admin.connection.transaction():
        [pid] = admin.column("select pg_backend_pid(), pg_current_xact_id()")
        assert doctor()["transactions"] == "ok"
        assert doctor(database_url=later)["transactions"].endswith(f": process {pid}.")


def test_many_problems_fit_on_one_screen(helpers_database_url, run, doctor):
    with connect(helpers_database_url) as connection:
        connection.execute("""
            call set_up();
            select add_notify_hook(), add_todos('a');
            select send_hook_calls('timeout'), advance_clock('5 minutes') from generate_series(1, 3);
            select create_endpoint('e' || n), add_todos('a', 'inbox', 'e' || n) from generate_series(1, 9) n;
            select set_admission_policy('other', 'inbox', '{"max_claims_per_window": 1, "window": {"period": "day"}}');
            update switchboard_private.queues set budget_window = jsonb_set(budget_window, '{tz}', '"No/More"');
            alter table switchboard_private.todos set (autovacuum_enabled = off);
            select advance_clock('5 minutes')""")
    findings = doctor(database_url=helpers_database_url)
    assert findings["queues"] == "warning Queues are stalled: agent/inbox, e1/inbox, e2/inbox and 7 more."
    assert findings["hooks"] == "warning Endpoints have failing notify hooks: agent."
    assert findings["budgets"] == "error Budgets use a time zone that no longer exists: other/inbox."
    assert findings["autovacuum"] == "warning Autovacuum is turned off: table todos."
    assert findings["maintenance"].startswith("error Jobs have not run")
    assert findings["server"].startswith("warning")
    report = run(database_url=helpers_database_url).stdout
    assert report.startswith("error")
    assert len(report.splitlines()) <= 24, report


def test_a_secret_that_no_key_decrypts(agent, doctor):
    sender = agent.create_webhook()
    assert re.match(f"error .*{sender.webhook_id}", doctor(encryption_keys=generate_key())["secrets"])
    assert doctor(encryption_keys=f"{generate_key()},{KEY}")["secrets"] == "ok"


def test_a_server_that_is_not_ready(start_server, empty_database_url, doctor):
    base_url = start_server(database_url=empty_database_url)
    assert doctor(public_url=base_url)["server"] == f"error {base_url}/readyz answers 503."


@pytest.mark.slow
def test_notifications_that_do_not_arrive(empty_database_url, doctor):
    assert doctor(listen_url=empty_database_url)["listen"].startswith("warning Notifications do not arrive")


@pytest.mark.slow
def test_missing_inactive_and_failing_cron_jobs(cron_database_url, login, doctor):
    assert doctor(database_url=cron_database_url)["pg_cron"] == "ok"
    assert doctor(database_url=make_conninfo(cron_database_url, user=login))["pg_cron"].startswith("skipped")
    with connect(cron_database_url) as connection:
        connection.execute("""
            select cron.unschedule('switchboard prune');
            select cron.alter_job(jobid, active => false) from cron.job where jobname = 'switchboard reap_expired';
            insert into cron.job_run_details (jobid, runid, status)
            select jobid, 1000000, 'failed' from cron.job where jobname = 'switchboard sweep_stalled'""")
    assert doctor(database_url=cron_database_url)["pg_cron"].endswith(": prune, reap_expired, sweep_stalled.")
