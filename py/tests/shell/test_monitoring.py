"""/readyz and /metrics, and the alerts, dashboard and runbooks that build on them."""

import json
import re
import subprocess

import psycopg
import pytest
from prometheus_client.parser import text_string_to_metric_families

from servers import ROOT
from shell.support import http, wait_until

TOKEN = "the-token-for-metrics"
PAGE = (ROOT / "docs/monitoring.md").read_text()
ALERTS = (ROOT / "ops/prometheus/alerts.yml").read_text()


@pytest.fixture
def base_url(start_server):
    return start_server(metrics_token=TOKEN)


def get_metrics(base_url, token=TOKEN):
    return http.get(f"{base_url}/metrics", headers={"Authorization": f"Bearer {token}".encode(), "Host": "10.0.0.1"})


def scrape(base_url):
    """Returns the values by name and labels, as in {"queue_todos work pending": 1}."""
    return {
        " ".join([sample.name.removeprefix("switchboard_"), *sample.labels.values()]): sample.value
        for family in text_string_to_metric_families(get_metrics(base_url).raise_for_status().text)
        for sample in family.samples
    }


def test_late_maintenance_is_reported_and_the_server_stays_ready(admin, start_server):
    admin.replace_function("prune", "raise 'broken'")
    base_url = start_server(metrics_token=TOKEN)
    request = http.build_request("GET", f"{base_url}/readyz", headers={"Host": "10.0.0.1"})
    wait_until(lambda: http.send(request).raise_for_status().json()["late_jobs"] == ["prune"])
    samples = scrape(base_url)
    assert (samples["maintenance_late prune"], samples["maintenance_late reap_expired"]) == (1, 0)


@pytest.mark.slow
def test_a_server_without_a_database_is_not_ready(start_server):
    base_url = start_server(database_url="postgresql://127.0.0.1:1/none")
    response = http.get(f"{base_url}/readyz")
    assert (response.status_code, response.json()) == (503, {"status": "unavailable"})


def test_metrics_need_the_token(base_url, start_server):
    assert [get_metrics(base_url, token).status_code for token in (TOKEN, TOKEN[:-1], "ä")] == [200, 401, 401]
    assert http.get(f"{base_url}/metrics").status_code == 401
    assert http.get(f"{start_server()}/metrics", headers={"Authorization": "Bearer"}).status_code == 404


def test_a_failing_collector_does_not_affect_the_others(admin, agent, base_url):
    admin.create_todo()
    admin.column("select switchboard.pause_queue('agent', 'work')")
    assert scrape(base_url)["admission_deferred_todos work paused"] == 1
    admin.connection.execute("drop function switchboard_private.read_budget")
    samples = scrape(base_url)
    assert "admission_deferred_todos work paused" not in samples
    assert samples["metrics_collection_errors_total admission"] == 1
    assert samples["queue_todos work pending"] == 1


@pytest.mark.slow
def test_a_blocked_collector_does_not_affect_the_others(admin, agent, base_url):
    with admin.connection.transaction():
        admin.connection.execute("lock table switchboard_private.todos")
        samples = scrape(base_url)
    assert samples["metrics_collection_errors_total queues"] == 1
    assert samples["todos_created_total work"] == 0


def test_the_alerts_dashboard_and_docs_use_metrics_that_exist(base_url):
    served = set(re.findall(r"# TYPE switchboard_(\w+)", get_metrics(base_url).text))
    dashboard = json.loads((ROOT / "ops/grafana/switchboard.json").read_text())
    assert set(re.findall(r"switchboard_(\w+)", f"{ALERTS} {dashboard}")) <= served
    table = PAGE.split("| Metric |")[1].split("\n\n")[0]
    assert set(re.findall(r"`(\w+)`", table)) == served


def test_each_alert_has_a_runbook():
    runbooks = re.findall(r"runbook: docs/monitoring.md#(\w+)", ALERTS)
    assert len(runbooks) == ALERTS.count("- alert:")
    assert set(runbooks) <= set(re.findall(r"### (\w+)", PAGE.lower()))


@pytest.mark.slow
def test_the_sql_of_the_runbooks_runs(cron_database_url):
    with psycopg.connect(cron_database_url) as connection:
        connection.execute("grant usage on schema cron to switchboard_admin; set role switchboard_admin")
        for script in re.findall(r"```sql\n(.*?)```", PAGE, re.DOTALL):
            connection.execute(script)


@pytest.mark.stress
@pytest.mark.needs("promtool")
def test_promtool_accepts_the_alerts_and_metrics(agent, base_url):
    subprocess.run(["promtool", "test", "rules", ROOT / "ops/prometheus/alerts.test.yml"], check=True)
    subprocess.run(["promtool", "check", "metrics"], input=get_metrics(base_url).content, check=True)
