"""A database in use, and the checks that it has survived."""

import re
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from servers import ROOT
from shell.support import wait_until

TODOS = """
    select id, title, state, attempt, owner, lease_expires_at, available_at, next_retry_at, blocked_on, payload, result,
           array(select outcome from todo_history('idle', t.id))
    from todos t where endpoint = 'idle' order by id"""


class IdleTodos:
    """Todos in every status."""

    def __init__(self, db):
        db.execute(Path(__file__).with_name("fill.sql").read_bytes())
        self.rows = db.rows(TODOS)
        [self.lease] = db.rows("select id, lease_token from switchboard_private.todos where title = 'claimed'")

    def check(self, db):
        assert db.rows(TODOS) == self.rows
        assert not db.value("select created from create_todo('idle', 'work', 'again', p_idempotency_key => 'key')")
        assert db.value("select state from complete('idle', %s, 'worker', p_lease_token => %s)", *self.lease) == "done"
        claimed = db.column("select title from claim_next('idle', 'worker', p_limit => 10) order by title")
        assert claimed == ["dependent", "pending"]


def work_in_sql(db):
    db.rows("select id from create_todo('agent', 'work', 'Work')")
    for lease in db.rows("select id, lease_token from claim_next('agent', session_user)"):
        db.rows("select id from complete('agent', %s, session_user, p_lease_token => %s)", *lease)


@contextmanager
def under_load(*steps):
    """Repeat each step in a thread of its own: before, during and after the block. No step may fail."""
    stop, rounds = threading.Event(), [0] * len(steps)

    def repeat(index):
        try:
            while not stop.is_set():
                steps[index]()
                rounds[index] += 1
        finally:
            stop.set()

    def wait_for_rounds():
        for index, count in enumerate(rounds.copy()):
            wait_until(lambda index=index, count=count: stop.is_set() or rounds[index] > count + 2, seconds=90)

    with ThreadPoolExecutor(len(steps)) as threads:
        results = threads.map(repeat, range(len(steps)))
        try:
            wait_for_rounds()
            yield
            wait_for_rounds()
        finally:
            stop.set()
        list(results)


def extract_commit(commit, folder):
    """Returns a new folder in the given one, with the code of that commit."""
    subprocess.run(["git", "archive", "--output", folder / "old.zip", commit, "db", "py"], cwd=ROOT, check=True)
    shutil.unpack_archive(folder / "old.zip", folder / commit)
    return folder / commit


def dump_schema(server, url):
    """Tables, functions, owners and grants, sorted by name and without the random key that pg_dump adds."""
    command = [server.programs / "pg_dump", "--schema-only", "--schema=switchboard*", url]
    dump = re.sub(r"\\(un)?restrict .*|--\n-- PostgreSQL.*\n--", "", subprocess.check_output(command, text=True))
    return "\n".join(sorted(part.strip() for part in dump.split("--\n-- Name: "))).splitlines()


def documented_commands(heading):
    """The shell scripts in one section of docs/upgrading.md."""
    section = (ROOT / "docs/upgrading.md").read_text().split(f"# {heading}\n")[1].split("\n##")[0]
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
