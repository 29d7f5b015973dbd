"""Generates the schemas switchboard and switchboard_server of the proxy from the catalog of a shard."""

import re

from psycopg import Connection
from psycopg.conninfo import conninfo_to_dict
from psycopg.sql import quote

from switchboard.cluster.catalog import Function, read_functions, read_types, read_views
from switchboard.migrations import DB, schema_checksum

FILES = [
    "functions/lib/errors.sql",
    "functions/lib/paging.sql",
    "functions/monitoring/ranking.sql",
    "cluster/routing.sql",
    "cluster/calls.sql",
    "cluster/merging.sql",
]
READERS = "switchboard_app, switchboard_readonly, switchboard_worker"

# How a function finds its shard. The functions in these expressions are in db/cluster.
ROUTE_BY_FIRST_PARAMETER = {
    "p_endpoint": "route_endpoint(p_endpoint)",
    "p_credential": "route_secret('credential', p_credential)",
    "p_session": "route_secret('credential', p_session)",
    "p_token": "route_secret('webhook', p_token)",
}
ROUTE_BY_NAME = {
    "create_human": "route_operation('create_human', jsonb_build_object('name', p_name))",
    "vend_endpoint": "route_operation('vend_endpoint', jsonb_build_object('human', p_human, 'slug', p_slug))",
    "bind_login": "route_operation('bind_login', jsonb_build_object('endpoint', p_endpoint, 'login', p_login))",
    "unbind_login": "route_operation('unbind_login', jsonb_build_object('login', p_login))",
    "sign_in": "route_sign_in(p_secret, p_issuer, p_subject)",
    "admission_window": "first_shard()",
}

FUNCTION = """
    create or replace function switchboard_remote.{f.name}({remote_arguments}) returns {f.result}
    language plproxy
    as $$
        connect switchboard_private.connection_to(p_shard);
        select {columns} from {f.schema}.{f.name}({parameters}) r;
    $$;

    create or replace function {f.schema}.{f.name}({f.arguments}) returns {f.result}
    language plpgsql security definer
    set search_path = switchboard_private, pg_temp set datestyle = 'ISO' set client_min_messages = warning
    as $$
    declare
        v_detail text;
    begin
        {checks}
        {statement};
    exception when others then
        get stacked diagnostics v_detail = pg_exception_detail;
        perform raise_original(sqlstate, sqlerrm, v_detail);
    end $$;

    alter function {f.schema}.{f.name} owner to switchboard_owner;
    revoke all on function {f.schema}.{f.name}
    from public, switchboard_admin, switchboard_server, switchboard_cron, {readers};
    grant execute on function {f.schema}.{f.name} to {roles};
    comment on function {f.schema}.{f.name} is {comment};
"""

# Readers who may see everything use postgres_fdw, which sends a query's conditions to the shards. It cannot connect
# with the login of its caller, so workers use PL/Proxy, and their shard decides what they see.
VIEW = """
    create function switchboard_remote.visible_{view}() returns setof {first_table}
    language plproxy security definer set search_path = switchboard_private, pg_temp
    as $$
        connect connection_to(route_endpoint(null));
        select * from switchboard.{view};
    $$;
    alter function switchboard_remote.visible_{view} owner to switchboard_owner;

    create view switchboard.{view} as
    select * from ({all_rows}) all_rows where sees_all()
    union all
    select * from switchboard_remote.visible_{view}() where not sees_all();
"""


def install_routing(proxy: Connection) -> None:
    """Load the proxy's SQL files. Like everything in this file, it must run in a transaction."""
    proxy.execute("set local check_function_bodies = off")  # a body may call a function that is created later
    proxy.execute((DB / "cluster/setup.sql").read_bytes())
    proxy.execute("set local role switchboard_owner")
    for name in FILES:
        proxy.execute((DB / name).read_bytes())
    proxy.execute("reset role")


def generate_schema(proxy: Connection, shard: Connection) -> None:
    generate_types(proxy, shard)
    generate_functions(proxy, shard)
    generate_views(proxy, shard)
    proxy.execute(f"comment on schema switchboard_migrations is '{schema_checksum()}'")


def generate_types(proxy: Connection, shard: Connection) -> None:
    """A new version only adds attributes, but not always at the end. Those that have moved are added again."""
    existing = read_types(proxy)
    for name, attributes in read_types(shard).items():
        if name not in existing:
            proxy.execute(f"create type switchboard.{name} as ()")
        kept = existing.get(name, [])
        while kept != attributes[: len(kept)]:
            proxy.execute(f"alter type switchboard.{name} drop attribute {kept.pop().split()[0]}")
        for attribute in attributes[len(kept) :]:
            proxy.execute(f"alter type switchboard.{name} add attribute {attribute}")


def generate_functions(proxy: Connection, shard: Connection) -> None:
    functions = read_functions(shard)
    for old in read_functions(proxy):
        if old not in functions:
            proxy.execute(f"drop function {old.schema}.{old.name}, switchboard_remote.{old.name}")
    for function in functions:
        definition = FUNCTION.format(
            f=function,
            remote_arguments=f"p_shard text, {function.arguments}".removesuffix(", "),
            columns=", ".join(f"r.{column}" for column in function.columns) or "r",
            parameters=", ".join(function.parameters),
            checks=json_checks(function),
            statement=return_statement(function, forwarding_call(proxy, function)),
            readers=READERS,
            roles=", ".join(function.roles),
            comment=quote(function.comment or ""),
        )
        proxy.execute(definition)


def json_checks(function: Function) -> str:
    names = re.findall(r"(p_\w+) jsonb", function.arguments)
    return " ".join(f"perform check_numbers(to_jsonb({name}));" for name in names)


def forwarding_call(proxy: Connection, function: Function) -> str:
    name, parameters = function.name, ", ".join(function.parameters)
    [(handwritten,)] = proxy.execute("select to_regproc(%s)", [f"proxy_{name}"])
    if handwritten:
        return f"proxy_{name}({parameters})"
    if not parameters:  # a maintenance job
        return f"(select coalesce(sum(switchboard_remote.{name}(shard)), 0) from reachable_shards() shard)"
    route = ROUTE_BY_NAME.get(name) or ROUTE_BY_FIRST_PARAMETER[function.parameters[0]]
    return f"switchboard_remote.{name}({route}, {parameters})"


def return_statement(function: Function, call: str) -> str:
    if function.returns_set:
        return f"return query select * from {call}"
    if function.result == "record":
        return f"select * into {', '.join(function.columns)} from {call}"
    return f"perform {call}" if function.result == "void" else f"return {call}"


def generate_views(proxy: Connection, shard: Connection) -> None:
    shards = proxy.execute("select name, address from shards order by name").fetchall()
    for name, address in shards:
        drop_foreign_tables(proxy, name)
        import_foreign_tables(proxy, name, address)
    for view, comment in read_views(shard).items():
        kind = "materialized view" if view == "operations" else "view"
        tables = [f'"shard {name}".{view}' for name, _ in shards]
        if view == "operations":  # the same on every shard, so the proxy keeps a copy
            proxy.execute(f"create materialized view switchboard.{view} as table {tables[0]}")
        elif view != "jobs":  # see merging.sql
            all_rows = " union all ".join(f"table {table}" for table in tables)
            proxy.execute(VIEW.format(view=view, first_table=tables[0], all_rows=all_rows))
        proxy.execute(f"comment on {kind} switchboard.{view} is {quote(comment)}")
        proxy.execute(f"grant select on switchboard.{view} to {READERS}")


def import_foreign_tables(proxy: Connection, name: str, address: str) -> None:
    """Only the current user, who also owns the views, can use these tables."""
    options = ", ".join(f"{key} {quote(value)}" for key, value in conninfo_to_dict(address).items())
    proxy.execute(f"""
        create server "{name}" foreign data wrapper postgres_fdw options ({options}, fetch_size '1000');
        create user mapping for current_user server "{name}" options (user {quote(proxy.info.user)});
        create schema "shard {name}";
        import foreign schema switchboard from server "{name}" into "shard {name}"
    """)


def drop_foreign_tables(proxy: Connection, name: str) -> None:
    """Drop the foreign tables of a shard, and the views that depend on them."""
    proxy.execute(f'drop schema if exists "shard {name}" cascade; drop server if exists "{name}" cascade')
