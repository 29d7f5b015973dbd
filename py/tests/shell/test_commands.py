"""The commands. Their login is only a member of switchboard_admin."""

import json
import os
import pty
import re
import shlex
import subprocess
import sys
from string import Template

import pytest
from click.testing import CliRunner
from psycopg.conninfo import make_conninfo

from servers import ROOT
from shell.support import KEY, Agent, Sender, environment, wait_until
from switchboard.cli.main import main
from switchboard.cli.operations import COMMANDS
from switchboard.crypto import Keyring, generate_key

SWITCHBOARD = [sys.executable, "-m", "switchboard"]
UNREACHABLE = "postgresql://127.0.0.1:1/x"
NEW_KEY = generate_key()
HOSTILE = "\x1b]0;x\x07\x9b31m\u202e\r"


class Commands:
    def __init__(self, **settings):
        self.settings = settings

    def text(self, line, status=0, stdin=None, variables=None, **settings):
        variables = environment(**self.settings | settings) | {"COLUMNS": "80"} | (variables or {})
        result = CliRunner().invoke(main, line, stdin, variables, catch_exceptions=False, prog_name="switchboard")
        assert status in (result.exit_code, None), result.output
        self.stdout = result.stdout_bytes
        return result.output

    def json(self, line, *arguments, **options):
        self.text(f"{line} --json", *arguments, **options)
        return json.loads(self.stdout)

    def process(self, line, stdout=subprocess.PIPE, **variables):
        variables = environment(**self.settings) | variables
        return subprocess.run([*SWITCHBOARD, *line.split()], env=variables, stdout=stdout, stderr=subprocess.PIPE)


@pytest.fixture
def cli(admin, database_url, create_login, tmp_path):
    admin.column("select switchboard.create_human('me')")
    admin.column("select switchboard.vend_endpoint('me', 'agent', '{work,github}')")
    url = make_conninfo(database_url, user=create_login("switchboard_admin"))
    return Commands(database_url=url, encryption_keys=KEY, data_dir=tmp_path)


@pytest.mark.slow
def test_the_example_in_the_help_of_every_operation_is_valid(cli):
    for command in sorted(COMMANDS, key=lambda command: ("revoke" in command, command)):
        text = cli.text(f"{command} --help", database_url=UNREACHABLE)
        example = text.splitlines()[-1].strip().removeprefix("switchboard ")
        assert example.startswith(command)
        error = cli.json(example, status=None).get("error")
        assert not error or error["code"] in ("not_found", "conflict") or error["field"] == "login", (example, error)


def test_a_todo_from_create_to_complete(cli, admin, tmp_path):
    (tmp_path / "result").write_text('{"ok": true}')
    cli.text("todo create agent work Hello --payload -", stdin="[1, 2]")
    todo = cli.json("todo claim-next agent --queues work --queues github")["todo"]
    assert todo["payload"] == [1, 2]
    assert "next_retry_at" not in cli.text(f"todo fail {todo['id']} --no-retry")
    cli.text(f"todo retry {todo['id']}")
    cli.text(f"todo claim {todo['id']}")
    cli.text(f"todo complete {todo['id']} --result @{shlex.quote(str(tmp_path))}/result")
    assert admin.column("select result from switchboard.todos where state = 'done'") == [{"ok": True}]


def test_errors_have_an_exit_status_and_a_code(cli, server_settings):
    cli.text("human create bob")
    for line, status, code, settings in [
        ("endpoint show agent --as bob", 1, "not_found", {}),
        ("human list --as me", 1, "forbidden", {}),
        ("human list --as ''", 2, "invalid_argument", {}),
        ("todo create agent", 2, "invalid_argument", {}),
        ("todo unknown", 2, "invalid_argument", {}),
        ("todo create agent work x --payload {", 2, "invalid_argument", {}),
        ("todo create agent work x --payload @missing", 2, "invalid_argument", {}),
        ("todo create agent work x --payload NaN", 1, "invalid_argument", {}),
        ("queue budget set agent work --per-day 1 --per-hour 1", 2, "invalid_argument", {}),
        ("queue budget set agent work --max-in-flight 1 --tz UTC", 2, "invalid_argument", {}),
        ("webhook create agent work github --signing-secret -", 2, "invalid_argument", {}),
        ("webhook create agent work github", 2, "invalid_argument", {"encryption_keys": ""}),
        ("todo list", 1, "forbidden", server_settings),
        ("todo list", 1, "unavailable", {"database_url": ""}),
        ("todo list", 1, "unavailable", {"database_url": UNREACHABLE}),
        ("todo list --limit 0", 1, "invalid_argument", {"database_url": UNREACHABLE}),
    ]:
        error = cli.json(line, status, **settings)["error"]
        assert error["code"] == code, line
        assert error["message"] in cli.text(line, status, **settings)
        assert cli.stdout == b""


def test_budget_options_become_a_policy(cli):
    options = "--per-week 5 --weekday Tue --tz Asia/Tokyo --start 09:00 --max-in-flight 0"
    assert cli.json(f"queue budget set agent work {options}")["admission"]["policy"] == {
        "max_in_flight": 0,
        "max_claims_per_window": 5,
        "window": {"period": "week", "weekday": "Tue", "tz": "Asia/Tokyo", "start": "09:00"},
    }


def test_the_budget_commands_take_the_arguments_of_spec_0030(cli):
    cli.text("endpoint vend second a,b --as me")
    policy = cli.json("queue budget set second a --per-week 5")["admission"]["policy"]
    assert policy["window"] == {"period": "week", "weekday": "Mon", "tz": "UTC", "start": "00:00"}
    cli.text("queue budget set second b --per-day 5")
    cli.text("queue budget set agent work --per-hour 5")
    for arguments, queues in (
        ("", "a b work"),
        ("second", "a b"),
        ("second a", "a"),
        ("--endpoint second --queue b", "b"),
    ):
        assert sorted(row["queue"] for row in cli.json(f"queue budget show {arguments}")["queues"]) == queues.split()
    assert "either" in cli.text("queue budget show second --endpoint agent", 2)


def test_printed_urls_and_secrets_work_and_a_body_comes_back_unchanged(cli, base_url):
    cli.settings["public_url"] = base_url
    fields = dict(line.split() for line in cli.text("endpoint vend second a,b --as me").splitlines()[:2])
    webhook = cli.json("webhook create second b github --signing-secret -", stdin="a secret of my choice\n")
    body = bytes(range(256)) * 200
    assert Sender(webhook["url"], "a secret of my choice").deliver(body).status_code == 202
    todo = Agent(fields["url"], fields["credential"]).call("claim_next")["todo"]
    cli.text(f"event read {todo['event_id']}")
    assert cli.stdout == body


def test_output_fits_the_terminal_and_has_no_control_characters(cli, admin):
    payload = {HOSTILE: "é" * 50_000}
    todo_id = admin.create_todo("語" * 100, payload)
    _, row = cli.text("todo list").splitlines()
    assert row.split()[:2] == [todo_id, "pending"]
    assert len(row) + row.count("語") <= 80
    assert todo_id in cli.text("todo list", variables={"COLUMNS": "20"})
    assert json.loads(cli.text(f"todo show {todo_id} --field payload")) == payload
    admin.create_todo(HOSTILE)
    for line in "todo list", "todo list --json", f"todo show {todo_id}":
        assert cli.text(line).replace("\n", "").isprintable()


def test_a_list_of_an_unknown_kind_gets_a_table(cli, admin):
    admin.replace_function("run", """return '{"pets": [{"age": 3, "name": "Rex"}]}'""")
    assert cli.text("human list") == "NAME  AGE\nRex   3\n"


@pytest.mark.parametrize("database_url", ["", UNREACHABLE])
def test_help_leads_to_every_command_without_a_database(database_url, tmp_path):
    def commands_below(prefix):
        text = Commands(database_url=database_url, data_dir=tmp_path).text(f"{prefix} --help")
        listed = re.findall(r"^  (\S+)  +\S", text.partition("Commands:")[2], re.MULTILINE)
        return {command for word in listed for command in commands_below(f"{prefix} {word}")} or {prefix.strip()}

    assert commands_below("") >= {*COMMANDS, "up", "migrate", "cluster move"}


def test_completion_with_and_without_a_database(cli):
    def complete(words, **settings):
        variables = {"COMP_WORDS": f"switchboard {words}", "COMP_CWORD": str(len(words.split()))}
        return cli.text("", variables=variables | {"_SWITCHBOARD_COMPLETE": "bash_complete"}, **settings).split()

    assert complete("queue budget se") == ["plain,set"]
    assert complete("todo list --state f") == ["plain,failed"]
    assert complete("endpoint show a") == complete("todo list --endpoint a") == ["plain,agent"]
    assert complete("endpoint show b") == []
    assert complete("to", database_url="") == ["plain,todo"]
    assert complete("todo list --so", database_url="") == ["plain,--sort"]
    assert complete("endpoint show a", database_url="") == []


@pytest.mark.slow
def test_encodings_terminals_and_closed_pipes(cli, admin):
    todo_id = admin.create_todo("é語", [HOSTILE])
    assert b"\xe9\\u8a9e" in cli.process("todo list", PYTHONIOENCODING="latin-1").stdout
    result = cli.process("todo list", PYTHONIOENCODING="ascii", PYTHONPROFILEIMPORTTIME="1")
    assert b"\\xe9\\u8a9e" in result.stdout
    assert {b"psycopg", b"mcp", b"uvicorn", b"yoyo"} & set(result.stderr.split()) == {b"psycopg"}

    screen, terminal = pty.openpty()
    assert cli.process(f"todo show {todo_id} --field payload", terminal).returncode == 0
    assert b"\\x9b31m\\u202e" in os.read(screen, 1000)
    reader, writer = os.pipe()
    os.close(reader)
    assert cli.process("", writer).stderr == b""
    for descriptor in screen, terminal, writer:
        os.close(descriptor)


def test_maintenance_runs_due_jobs_even_if_one_fails(cli, admin, database_url, create_login):
    cli.settings["database_url"] = make_conninfo(database_url, user=create_login("switchboard_cron"))
    admin.replace_function("prune", "raise exception 'broken'")
    report = cli.json("maintenance", status=1)
    assert list(report["failed"]) == ["prune"]
    assert "reap_expired" in report["rows"]
    assert "reap_expired" not in cli.text("maintenance", status=1)


def stored_secrets(admin):
    query = "select encrypted_secret from switchboard_server.list_secrets()"
    return {Keyring(NEW_KEY).decrypt(encrypted) for encrypted in admin.column(query)}


def test_after_secrets_rotate_the_old_key_is_not_needed(cli, admin):
    cli.text("webhook create agent work open")
    secrets = set()
    for kind, arguments in ("webhook", "work github"), ("hook", "https://example.com/"):
        created = cli.json(f"{kind} create agent {arguments}")
        secrets |= {created["signing_secret"], cli.json(f"{kind} rotate {created[kind]['id']}")["signing_secret"]}
    lost = cli.json("webhook create agent work github", encryption_keys=f"{generate_key()},{KEY}")["webhook"]["id"]
    assert lost in cli.text("secrets rotate", status=1, encryption_keys=f"{NEW_KEY},{KEY}")
    cli.text(f"webhook delete {lost}")
    assert stored_secrets(admin) == secrets
    assert cli.json("secrets rotate", encryption_keys=NEW_KEY) == {"encrypted": 0, "unchanged": 4, "undecryptable": []}


def test_a_key_that_decrypts_no_stored_secret_is_refused(cli, admin):
    webhook_id = cli.json("webhook create agent work github")["webhook"]["id"]
    for line in "hook create agent https://example.com/", f"webhook rotate {webhook_id}":
        assert "decrypts none" in cli.text(line, status=1, encryption_keys=NEW_KEY)
    assert admin.column("select count(*) from switchboard_server.list_secrets()") == [1]


def test_secrets_rotate_keeps_a_secret_that_is_set_at_the_same_time(cli, admin, threads):
    created = cli.json("webhook create agent work github")
    arguments = json.dumps({"id": created["webhook"]["id"]})
    with admin.connection.transaction():
        admin.column("select switchboard.run('rotate_webhook', %s, %s)", arguments, Keyring(NEW_KEY).encrypt("newer"))
        rotation = threads.submit(cli.json, "secrets rotate", encryption_keys=f"{NEW_KEY},{KEY}")
        wait_until(lambda: admin.column("select 1 from pg_locks where pg_backend_pid() = any (pg_blocking_pids(pid))"))
    assert rotation.result()["encrypted"] == 1
    assert stored_secrets(admin) == {"newer", created["signing_secret"]}


def run_examples(cli, page, **variables):
    lines = re.findall(r"^switchboard ([^#\n]+)", (ROOT / "docs" / page).read_text(), re.MULTILINE)
    return "".join(cli.text(Template(line).substitute(variables)) for line in lines)


def test_the_commands_in_the_documentation_work(cli):
    assert "Review pull request 42" in run_examples(cli, "rest.md")
    assert "Provider outage" in run_examples(cli, "budgets.md")


def test_the_commands_for_webhooks_in_the_documentation_work(cli, base_url, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "secret.txt").write_text("a secret of my choice")
    created = cli.json("webhook create agent github github", public_url=base_url)
    webhook_id = created["webhook"]["id"]
    cli.text(f"webhook update {webhook_id} --quarantine")
    Sender(created["url"], created["signing_secret"]).deliver(b"{}")
    (event,) = cli.json("event list")["events"]

    run_examples(cli, "webhooks.md", WEBHOOK=webhook_id, EVENT=event["id"], TODO=event["todo_id"])

    response = Sender(created["url"], "a secret of my choice").deliver(b'{"sender": {"login": "review-bot"}}')
    assert (response.status_code, response.json()["ignored"]) == (202, "actor review-bot")
    todos = cli.json("todo list --queue github")["todos"]
    assert [todo["endpoint"] for todo in todos] == ["auditor", "agent"]


def test_the_list_of_todos_shows_which_are_blocked(cli, admin):
    cli.text(f"todo create agent work Last --after {admin.create_todo()}")
    assert re.search(r"blocked +Last +Waits for 1 todo", cli.text("todo list"))


def test_an_endpoint_shows_the_settings_it_was_vended_with_and_its_credentials(cli, admin):
    vended = cli.json("endpoint vend second work --as me --max-webhooks 2 --webhook-source-types github")
    admin.column("select switchboard_server.authenticate(%s, 'second')", vended["credential"])
    cli.text("endpoint rotate second --grace-seconds 60")
    shown = cli.json("endpoint show second")
    assert (shown["endpoint"]["max_webhooks"], shown["endpoint"]["webhook_source_types"]) == (2, ["github"])
    old, new = shown["credentials"]
    assert old["last_used_at"] < new["created_at"] < old["expires_at"]
    assert new["last_used_at"] is new["expires_at"] is None


def test_a_command_takes_several_ids_and_stops_at_the_first_error(cli, admin):
    first, second, third = (admin.create_todo() for _ in range(3))
    cli.text(f"todo cancel {first} {second} unknown {third}", status=1)
    lines = cli.text(f"todo show {first} {second} {third} --json").splitlines()
    assert [json.loads(line)["todo"]["state"] for line in lines] == ["failed", "failed", "pending"]


def test_free_text_is_not_split_at_commas(cli, admin):
    todo = cli.json(f"todo claim {admin.create_todo()}")["todo"]
    cli.text(f"todo ask {todo['id']} Merge? --choices 'Yes, now' --choices No")
    assert cli.json("todo questions")["questions"][0]["choices"] == ["Yes, now", "No"]
    assert cli.json("webhook create agent work open --ignore-fields a=b,c")["webhook"]["ignore_fields"] == ["a=b,c"]


def test_priority_keys_and_cancel(cli):
    first = cli.json("todo create agent work First --concurrency-key pr --instructions Review")["todo"]["id"]
    cli.text(f"todo claim {first}")
    for title in "Second", "Third":
        merged = cli.json(f"todo create agent work {title} --concurrency-key pr --debounce-seconds 0")["todo"]["id"]
    assert "PRIORITY" not in cli.text("todo list")
    cli.text(f"todo set-priority {merged} high")
    assert re.search(r"blocked +high +Third", cli.text("todo list"))
    assert re.search(r"(?s)Another todo has its key: First.*merged:\n.*\n +Second", cli.text(f"todo show {merged}"))
    assert cli.json("todo cancel-by-key agent pr --reason Closed") == {"canceled": 2}
    assert cli.json(f"todo cancel {first} --force")["todo"]["status"] == "canceled"
