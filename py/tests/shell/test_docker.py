"""Docker Compose as docs/operations.md describes it, and the database image on its own."""

import json
import shlex
import socket
import subprocess

import psycopg
import pytest

from image import run_container
from servers import ROOT
from shell.support import Admin, Agent, Sender, environment, http, lease, wait_until
from switchboard.migrations import migrate
from test_sql import find_tests, run_pgtap

pytestmark = [pytest.mark.stress, pytest.mark.timeout(1200), pytest.mark.needs("Docker")]


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.fixture
def compose(port):
    variables = environment(port=port) | {"COMPOSE_PROJECT_NAME": f"switchboard-test-{port}", "POSTGRES_PORT": "0"}

    def run(arguments, stdin=b""):
        command = ["docker", "compose", *shlex.split(arguments)]
        return subprocess.check_output(command, input=stdin, cwd=ROOT, env=variables)

    yield run
    print(run("logs").decode())
    run("down --volumes")
    images = run("config --images").split()
    subprocess.run(["docker", "rmi", "--no-prune", *images])  # keeps the build cache


def test_compose_keeps_data_and_keys_through_a_restart_and_a_restore(compose, port):
    def command(arguments):
        return json.loads(compose(f"run --rm switchboard {arguments} --json"))

    compose("up --build --wait")
    assert compose("exec server id -u").strip() != b"0"
    for service in f"server {port}", "database 5432":
        assert compose(f"port {service}").startswith(b"127.0.0.1:")

    command("human create me")
    assert http.get(command("human login me")["url"]).is_success
    credential = command("endpoint vend agent github --human me")["credential"]
    agent = Agent(f"http://127.0.0.1:{port}/mcp/agent", credential)
    webhook = command("webhook create agent github github")
    sender = Sender(webhook["url"], webhook["signing_secret"])
    sender.deliver(delivery_id="first").raise_for_status()
    todo = agent.call("claim_next", lease_ttl_seconds=3600)["todo"]

    compose("down")
    compose("up --wait")
    sender.deliver(delivery_id="after the restart").raise_for_status()

    dump = compose("exec -T database pg_dump --format=custom --schema='switchboard*'")
    key = compose("exec -T server cat /run/secrets/switchboard_encryption_keys")
    compose("down --volumes")
    compose("run --rm -T --entrypoint tee switchboard /run/secrets/switchboard_encryption_keys", key)
    compose("run --rm switchboard migrate")
    schemas = "switchboard, switchboard_server, switchboard_private, switchboard_migrations"
    compose(f"exec database psql -c 'drop schema {schemas} cascade'")
    compose("exec -T database pg_restore --single-transaction --dbname=switchboard", dump)
    compose("up --wait")
    sender.deliver(delivery_id="after the restore").raise_for_status()
    assert agent.call("complete", **lease(todo))["todo"]["state"] == "done"
    assert len(agent.call("list_todos")["todos"]) == 3
    compose("exec server switchboard doctor")


@pytest.fixture(scope="module")
def container_url():
    """The superuser's URL, without a database name."""
    with run_container({}) as container:
        yield container.url().removesuffix("/postgres")


def test_the_pgtap_tests_pass_on_the_image(container_url):
    url = f"{container_url}/postgres"  # pg_cron runs no jobs in this database
    migrate(url)
    with psycopg.connect(url) as connection:
        connection.execute("""
            create schema tap;
            create schema tests;
            grant usage on schema tap, tests to public;
            create extension pgtap schema tap;
            alter database postgres set search_path = switchboard, switchboard_server, tests, tap, public;
            set search_path = tests, switchboard, switchboard_server, tap""")
        connection.execute((ROOT / "db/tests/helpers.sql").read_bytes())
    for file in find_tests("**/*.sql"):
        run_pgtap(file, url)


def test_pg_cron_runs_every_job_each_30_seconds_without_a_server(container_url):
    migrate(f"{container_url}/switchboard")
    with psycopg.connect(f"{container_url}/switchboard", autocommit=True) as connection:
        admin = Admin(connection)
        admin.vend("")
        admin.create_todo()
        admin.column("select switchboard.claim_next('agent', 'worker', p_lease_ttl_seconds => 1)")
        jobs = set(admin.column("select 'switchboard ' || name from switchboard_private.maintenance_jobs"))
        ran_twice = """
            select jobname from cron.job join cron.job_run_details using (jobid) where status = 'succeeded'
            group by jobname having max(start_time) - min(start_time) between '20 seconds' and '40 seconds'"""
        wait_until(lambda: set(admin.column(ran_twice)) == jobs, seconds=90)
        assert admin.states() != ["claimed"]
