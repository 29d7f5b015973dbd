"""How each queue is installed, filled and counted. All three keep finished work: pgmq in its archive."""

from dataclasses import dataclass

import psycopg

from servers import ROOT
from switchboard.migrations import migrate

QUEUES = ("bench", "second", "third", "fourth", "fifth")


@dataclass(frozen=True)
class Contender:
    title: str
    schema_file: str | None  # in the peer's package
    setup: str  # creates the queue, and a login with the contender's name
    add_todos: str  # one with %(payload)s for each element of %(queues)s and %(keys)s
    count_pending: str
    count_done: str

    @property
    def name(self) -> str:
        return self.title.lower()

    def install(self, url: str) -> None:
        with psycopg.connect(url, autocommit=True) as connection:
            if self.schema_file:
                connection.execute((ROOT / ".venv/peers" / self.schema_file).read_bytes())
            else:
                migrate(url)
            connection.execute(self.setup)


SWITCHBOARD = Contender(
    title="Switchboard",
    schema_file=None,
    setup=f"""
        select switchboard.create_human('bench');
        select switchboard.vend_endpoint('bench', 'bench', array{list(QUEUES)});
        create role switchboard login in role switchboard_app""",
    add_todos="""
        select count(*) from switchboard.create_todos('bench', (
            select jsonb_agg(jsonb_strip_nulls(jsonb_build_object(
                'queue', q, 'title', 'Benchmark', 'payload', %(payload)s::jsonb, 'concurrency_key', key)))
            from unnest(%(queues)s::text[], %(keys)s::text[]) t (q, key)))""",
    count_pending="select count(*) from switchboard.todos where state = 'pending'",
    count_done="select count(*) from switchboard.todos where state = 'done'",
)

PGMQ = Contender(
    title="pgmq",
    schema_file="pgmq/sql/pgmq.sql",
    setup="""
        select pgmq.create('bench');
        create role pgmq login;
        grant usage on schema pgmq to pgmq;
        grant all on all tables in schema pgmq to pgmq""",
    add_todos="""
        select count(*) from pgmq.send_batch('bench', array(
            select %(payload)s::jsonb from unnest(%(queues)s::text[])))""",
    count_pending="select count(*) from pgmq.q_bench",
    count_done="select count(*) from pgmq.a_bench",
)

PROCRASTINATE = Contender(
    title="Procrastinate",
    schema_file="procrastinate/sql/schema.sql",
    setup="""
        select procrastinate_register_worker_v1() from generate_series(1, 16);
        create role procrastinate login;
        grant all on all tables in schema public to procrastinate;
        grant all on all sequences in schema public to procrastinate""",
    add_todos="""
        select procrastinate_defer_jobs_v1(array(
            select (q, 'Benchmark', 0, key, null, %(payload)s::jsonb, null)::procrastinate_job_to_defer_v1
            from unnest(%(queues)s::text[], %(keys)s::text[]) t (q, key)))""",
    count_pending="select count(*) from procrastinate_jobs where status = 'todo'",
    count_done="select count(*) from procrastinate_jobs where status = 'succeeded'",
)

CONTENDERS = [SWITCHBOARD, PGMQ, PROCRASTINATE]
