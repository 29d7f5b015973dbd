"""The proxy has the same functions, views, errors and rights as a single database."""

import psycopg
import pytest

from cluster.support import Databases

CATALOG = """
    with roles as (select rolname from pg_roles where rolname ~ '^switchboard_(?!owner)' union select 'public')
    select proname, pg_get_function_arguments(oid), pg_get_function_result(oid), obj_description(oid, 'pg_proc'),
           array(select rolname from roles where has_function_privilege(rolname, p.oid, 'execute') order by 1)::text
    from pg_proc p where pronamespace::regnamespace::text in ('switchboard', 'switchboard_server')
    union all
    select relname, attnum || ' ' || attname, format_type(atttypid, atttypmod), obj_description(c.oid, 'pg_class'),
           array(select (rolname, privilege) from roles, unnest('{select,insert,update,delete}'::text[]) privilege
                 where has_table_privilege(rolname, c.oid, privilege) order by 1)::text
    from pg_class c join pg_attribute on attrelid = c.oid and attnum > 0
    where relnamespace = 'switchboard'::regnamespace and relname <> 'shards'
    union all
    select nspname, rolname, null, null, null from pg_namespace, roles
    where nspname ~ '^(shard |switchboard(?!_shard))' and has_schema_privilege(rolname, nspname, 'usage, create')"""
CALLS_WITH_NULLS = """
    select format('select * from %I(%s)', proname, array_to_string(array_fill('null'::text, array[pronargs]), ', '))
    from pg_proc where pronamespace::regnamespace::text in ('switchboard', 'switchboard_server')
      and pronargs > 0 and proname <> 'metrics' and prorettype <> 'void'::regtype"""
REFUSED_CALLS = [
    "create_todo('agent', 'inbox', '')",
    "create_todo('agent', 'ungranted', 'a')",
    "create_todo('agent', 'inbox', 'a', to_jsonb(repeat('x', 3000000)))",
    "claim('agent', id_of('a'), 'w')",
    "get_todo('agent', gen_random_uuid())",
    "create_human('ada')",
    "vend_endpoint('ada', 'agent', '{inbox}')",
    "vend_endpoint('nobody', 'new', '{inbox}')",
    "run('unknown')",
    "run('whoami')",
    """run('create_human', '{"name": "cy"}', p_as => 'ada')""",
    """run('list_todos', '{"é % REMOTE ERROR: x": 1}')""",
    """run('list_todos', '{"limit": "many"}')""",
]
VIEWS = ["todos", "attempts", "queues", "events", "statistics", "totals"]


def outcome(connection: psycopg.Connection, query: str) -> object:
    try:
        return connection.execute(query).fetchall()
    except psycopg.Error as error:
        return error.sqlstate, error.diag.message_primary, error.diag.message_detail or None


def test_the_catalog_equals_that_of_a_shard(cluster: Databases) -> None:
    assert set(cluster.query(CATALOG)) == set(cluster.query(CATALOG, on="s1"))


def test_the_tables_of_the_proxy_have_a_key_for_logical_replication(cluster: Databases) -> None:
    assert not cluster.query("""
        select oid::regclass from pg_class c
        where starts_with(relnamespace::regnamespace::text, 'switchboard') and relkind = 'r'
          and not exists (select from pg_index where indrelid = c.oid and indisprimary)""")


def test_errors_equal_those_of_a_shard(helpers_cluster: Databases) -> None:
    with helpers_cluster.connect() as proxy, helpers_cluster.connect("s2") as shard:
        proxy.execute("call set_up(); select add_todos('a'), pause_queue('agent', 'inbox')")
        queries = [f"select {call}" for call in REFUSED_CALLS]
        assert all(outcome(shard, query)[0].startswith("SB") for query in queries)
        queries += [query for (query,) in shard.execute(CALLS_WITH_NULLS)]
        [(token,)] = proxy.execute("select credential from callers where name = 'ada'")
        queries.append(f"""select call('{token}', 'vend_endpoint', '{{"slug": "agent", "queues": ["inbox"]}}')""")
        assert {q: outcome(proxy, q) for q in queries} == {q: outcome(shard, q) for q in queries}


def test_views_show_each_role_only_what_a_shard_shows_it(helpers_cluster: Databases) -> None:
    cluster = helpers_cluster
    bound, unbound = cluster.create_login("switchboard_worker"), cluster.create_login("switchboard_worker")
    cluster.query(f"""
        call set_up();
        select create_endpoint('second'), bind_login('agent', '{bound}');
        select receive_delivery(token, '1', '{{}}') from add_webhook('github');
        select add_todos('a', 'inbox', slug), fail(slug, (select id from claim_next(slug, 'w')), 'w')
        from unnest(array['agent', 'second', 'other']) slug;
        select aggregate_statistics()""")
    query = " union ".join(f"select endpoint from {view}" for view in VIEWS) + " order by 1"
    reader = cluster.create_login("switchboard_readonly")
    for login, slugs in (bound, ["agent"]), (unbound, []), (reader, ["agent", "other", "second"]):
        with cluster.connect(user=login) as proxy:
            assert [slug for (slug,) in proxy.execute(query)] == slugs
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                proxy.execute("select pg_advisory_lock(1)")


def test_views_send_conditions_to_the_shards(cluster: Databases) -> None:
    plan = cluster.query("explain verbose select id from todos where title = 'a'")
    assert sum("Remote SQL" in line and "title = 'a'" in line for (line,) in plan) == 4
