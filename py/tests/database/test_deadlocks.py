"""SKIP LOCKED can wait (db/functions/todos/dependencies.sql). Only a debugger can stop a session at that moment."""

import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from .support import Connect, Session

pytestmark = [pytest.mark.stress, pytest.mark.needs("root", "gdb")]

# Each call locks a or c, and then tries to lock b.
CALLS = {
    "create": "create_todo('agent', 'inbox', 'd', p_after => array[id_of('a'), id_of('b')])",
    "complete_and_claim": "complete_and_claim_next('agent', id_of('a'), 'w')",
    "operation": "run('complete', jsonb_build_object('id', id_of('a'), 'force', true, 'claim_next', true))",
    "bulk": """run('change_todos', '{"action": "cancel", "all_matching": true}')""",
    "revoke": """run('revoke_endpoint', '{"endpoint": "agent"}')""",
    "reap": "reap_expired()",
    "statistics": "aggregate_statistics()",
}


@contextmanager
def stop_before_skipping(session: Session) -> Iterator[Callable[[], None]]:
    """Yields a function that lets the session run until it finds a locked row. It continues when the block ends."""
    command = ["gdb", "--quiet", "--readnever", "--pid", str(session.info.backend_pid)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as gdb:

        def send(commands: str, answer: str) -> None:
            print(commands, file=gdb.stdin, flush=True)
            assert any(answer in line for line in gdb.stdout or [])

        send("handle SIGUSR1 nostop\nbreak ConditionalXactLockTableWait", "Breakpoint 1 at")
        yield lambda: send("continue", "Breakpoint 1,")
        send("detach", "detached")


@pytest.mark.parametrize("name", CALLS)
def test_a_call_that_skips_locked_todos_does_not_deadlock(db: Session, connect: Connect, name: str) -> None:
    caller, other, worker = connect(), connect(), connect()
    db.execute("select add_todos('a b'); select claim_next('agent', 'w')")
    db.execute("select create_todo('agent', 'inbox', 'c', p_after => array[id_of('a'), id_of('b')])")
    if name in ("reap", "statistics"):
        db.execute("select claim_next('agent', 'w'); select advance_clock('2 hours')")
        other.execute("begin; select heartbeat('agent', id_of('b'), 'w')")
    else:
        other.execute("begin; select claim_next('agent', 'w')")
    # The second call stands for a batch whose todos have their ids in the opposite order.
    complete = "select complete('agent', id_of('b'), 'w'); select complete_batch('agent', 'w', array[id_of('a')])"

    with ThreadPoolExecutor() as pool, stop_before_skipping(caller) as run_until_stopped:
        call = pool.submit(caller.rows, f"select {CALLS[name]}")
        run_until_stopped()
        other.execute("commit")
        completion = pool.submit(worker.rows, complete)
        db.wait_until("select pg_blocking_pids(%s) <> '{}'", worker.info.backend_pid)
    call.result()
    completion.result()
