"""Runs the commands on a cluster, and holds a move at one of its steps."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from click.testing import CliRunner

from shell.support import Admin, environment, wait_until
from switchboard.cli.main import main
from switchboard.cluster.move import move_person
from switchboard.cluster.shards import open_cluster

# For each step of a move from s1 to s2: a database, and a trigger that fires there.
STEPS = {
    "first copy": ("s2", "insert on switchboard_private.todos for each row"),
    "pause": ("s2", "insert on switchboard_private.humans for each row"),
    "commit": ("s2", "insert on switchboard_private.humans initially deferred for each row"),
    "switch": ("proxy", "update on switchboard_private.moves initially deferred for each row when (new.shard = 's2')"),
    "deletion": ("s1", "delete on switchboard_private.humans for each row"),
}
CREATE_TRIGGER = """
    create or replace function public.wait() returns trigger language plpgsql set lock_timeout = 0
    as 'begin perform pg_advisory_xact_lock_shared(0, hashtext(tg_name)); return null; end';
    create constraint trigger "{step}" after {trigger} execute function public.wait()"""
HOLD_STEP = "select pg_advisory_lock(0, hashtext(%s))"


def run(cluster, line, status=0, **login):
    result = CliRunner().invoke(main, line, env=environment(database_url=cluster.url(**login)), catch_exceptions=False)
    assert result.exit_code == status, result.output
    return result.output


def people(cluster):
    """The people of each shard that has any."""
    shards = json.loads(run(cluster, "cluster list --json"))["shards"]
    return {shard["name"]: shard["people"] for shard in shards if shard["people"]}


def move(cluster, person, shard, **options):
    """Unlike run, this works in a thread."""
    with open_cluster(cluster.url()) as opened:
        return move_person(opened, person, shard, **options)


def wait_for_lock(cluster, on):
    """Wait until a session waits for a lock, and return its process id."""
    with cluster.connect(on) as connection:
        return wait_until(lambda: Admin(connection).sessions("wait_event_type = 'Lock'"))[0]


@contextmanager
def held_move(cluster, step, **options):
    """Move Ada to s2. The move waits at this step until the block ends."""
    on, trigger = STEPS[step]
    with ThreadPoolExecutor() as threads, cluster.connect(on) as connection:
        connection.execute(CREATE_TRIGGER.format(step=step, trigger=trigger))
        connection.execute(HOLD_STEP, [step])
        moving = threads.submit(move, cluster, "ada", "s2", **options)
        wait_for_lock(cluster, on)
        yield moving


def interrupt_move(cluster, step):
    on, _ = STEPS[step]
    with held_move(cluster, step) as moving:
        cluster.query("select pg_terminate_backend(%s)", wait_for_lock(cluster, on), on=on)
        assert "Run it again" in str(moving.exception())
