"""Reads the public functions, types and views of a database."""

from dataclasses import dataclass, field

from psycopg import Connection
from psycopg.rows import class_row

FUNCTIONS = """
    select p.proname as name, pg_get_function_arguments(p.oid) as arguments, pg_get_function_result(p.oid) as result,
           p.proretset as returns_set, coalesce(p.proargnames[:p.pronargs], '{}') as parameters,
           p.proargnames[p.pronargs + 1:] || array(
               select a.attname::text from pg_attribute a
               where a.attrelid = t.typrelid and a.attnum > 0 and not a.attisdropped order by a.attnum) as columns,
           array(select grantee::regrole::text from aclexplode(p.proacl)
                 where grantee::regrole::text like 'switchboard%') as roles,
           obj_description(p.oid, 'pg_proc') as comment, p.pronamespace::regnamespace::text as schema
    from pg_proc p join pg_type t on t.oid = p.prorettype
    where p.pronamespace::regnamespace::text in ('switchboard', 'switchboard_server')"""

TYPES = """
    select c.relname, array_agg(format('%I %s', a.attname, format_type(a.atttypid, a.atttypmod)) order by a.attnum)
    from pg_class c join pg_attribute a on a.attrelid = c.oid and not a.attisdropped
    where c.relnamespace = 'switchboard'::regnamespace and c.relkind = 'c' group by c.relname"""

VIEWS = """
    select relname, obj_description(oid, 'pg_class') from pg_class
    where relnamespace = 'switchboard'::regnamespace and relkind = 'v'"""


@dataclass
class Function:
    """Two functions are equal if CREATE OR REPLACE can turn one into the other."""

    schema: str
    name: str
    arguments: str  # with types and defaults
    result: str
    returns_set: bool
    parameters: list[str]
    columns: list[str] = field(compare=False)  # empty if it returns single values
    roles: list[str] = field(compare=False)
    comment: str | None = field(compare=False)


def read_functions(connection: Connection) -> list[Function]:
    return connection.cursor(row_factory=class_row(Function)).execute(FUNCTIONS).fetchall()


def read_types(connection: Connection) -> dict[str, list[str]]:
    """The attributes of each type."""
    return dict(connection.execute(TYPES).fetchall())


def read_views(connection: Connection) -> dict[str, str]:
    """The comment of each view."""
    return dict(connection.execute(VIEWS).fetchall())
