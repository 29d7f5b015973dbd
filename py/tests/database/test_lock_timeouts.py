"""A call that retries after a lock timeout must stop if the lock is never released."""

from .support import Connect, Session


def test_a_completion_is_kept_if_the_following_claim_cannot_get_a_lock(db: Session, connect: Connect) -> None:
    db.execute("select add_todos('a'); select claim_next('agent', 'w')")
    db.execute("select create_todo('agent', 'inbox', 'b', p_after => array[id_of('a')])")
    db.execute("""select set_admission_policy('agent', 'inbox', '{"max_in_flight": 5}')""")
    blocker = connect()
    with blocker.transaction():
        blocker.execute("lock switchboard_private.budget_locks in exclusive mode")
        db.execute("set statement_timeout = '10s'")
        assert not db.rows("select id from complete_and_claim_next('agent', id_of('a'), 'w')")
    assert db.execute("select title from claim_next('agent', 'w')").fetchall() == [("b",)]
