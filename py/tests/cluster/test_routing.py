"""Where the proxy sends calls, and how it merges their answers."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest
from psycopg.types.json import Jsonb

from cluster.support import SHARDS, Databases
from database.support import peak_megabytes
from shell.support import wait_until

# Three people take turns, and not in the order of their shards. Each queue gets something for every list.
SAMPLE = """
    call set_up();
    select create_endpoint('middle', p_human => 'abe');
    select receive_delivery(token, '1', '{}'), refuse_delivery(token, 'bad_signature'), advance_clock('1 second'),
           add_todos('a b', 'inbox', slug),
           ask(slug, (select id from claim_next(slug, 'w')), 'w', 'Why?'), (select id from claim_next(slug, 'w')),
           add_notify_hook(slug), set_schedule(slug, 'yearly', '@yearly', 'inbox', 'c'), advance_clock('1 second')
    from unnest('{other,middle,agent,middle,agent,other,other}'::text[]) slug,
         run('create_webhook', jsonb_build_object('endpoint', slug, 'queue', 'inbox', 'source_type', 'generic')) answer,
         split_part(answer->>'path', '/', 4) token;
    select aggregate_statistics(), advance_clock('4 minutes');
    select run('add_identity', jsonb_build_object('human', name, 'issuer', 'a', 'account', name)),
           sign_in(null, 'a', name), advance_clock('1 second')
    from unnest('{bob,abe,ada}'::text[]) name"""
# Makes every item too large to share a page.
SMALL_PAGES = """
    set search_path = switchboard, switchboard_private;
    do $$ declare v_command text; begin
        for v_command in select replace(pg_get_functiondef(oid), 'v_bytes > 1000000', 'v_bytes > 1') from pg_proc
                         where proname in ('first_page', 'op_list_todos')
        loop execute v_command; end loop;
    end $$"""


def run(connection: psycopg.Connection, operation: str, **arguments: object) -> Any:
    return connection.execute("select run(%s, %s)", [operation, Jsonb(arguments)]).fetchall()[0][0]


def without_ids(answer: Any) -> str:
    return re.sub(r"[0-9a-f-]{36,}", "ID", json.dumps(answer, indent=1))


def read_pages(connection: psycopg.Connection, name: str, **arguments: object) -> list[str]:
    answer = run(connection, f"list_{name}", **arguments)
    ids = [item["id"] for item in answer[name]]
    if "next_before" not in answer:
        return ids
    assert len(ids) == arguments["limit"]
    return ids + read_pages(connection, name, **arguments | {"before": answer["next_before"]})


def test_new_people_are_spread_over_the_shards(cluster: Databases) -> None:
    cluster.query("select create_human('person-' || n) from generate_series(1, 8) n")
    for shard in SHARDS:
        assert cluster.query("select jsonb_array_length(run('list_humans')->'humans')", on=shard) == [(2,)]


def test_merged_lists_equal_those_of_a_single_database(helpers_cluster: Databases, helpers_database_url: str) -> None:
    whole = ["humans", "endpoints", "queues", "totals", "webhooks", "notify_hooks", "sessions", "identities"]
    whole += ["schedules"]
    limited = ["todos", "events", "refused_deliveries", "claims", "questions", "problems"]
    calls = [("get_health", {}), ("admission_status", {}), *((f"list_{name}", {}) for name in whole + limited)]
    calls += [(f"list_{name}", {"limit": 2}) for name in limited]
    with helpers_cluster.connect() as proxy, psycopg.connect(helpers_database_url, autocommit=True) as single:
        for connection in proxy, single:
            connection.execute(SAMPLE)
        for operation, arguments in calls:
            merged, expected = (without_ids(run(connection, operation, **arguments)) for connection in (proxy, single))
            assert merged == expected, operation


def test_a_merged_page_skips_nothing_if_a_shard_ends_its_page_early(helpers_cluster: Databases) -> None:
    with helpers_cluster.connect() as proxy:
        proxy.execute(SAMPLE)
        endpoint = run(proxy, "list_endpoints")["endpoints"][0]
        for _ in range(6):
            todo = {"queue": endpoint["queues"][0], "title": "large", "payload": "x" * 250_000}
            run(proxy, "create_todo", endpoint=endpoint["slug"], **todo)
        pages = [run(proxy, "list_todos", include_payload=True)]
        while before := pages[-1].get("next_before"):
            pages.append(run(proxy, "list_todos", include_payload=True, before=before))
        assert [todo["id"] for page in pages for todo in page["todos"]] == read_pages(proxy, "todos", limit=50)


def test_pages_of_merged_lists_have_every_row_once(helpers_cluster: Databases) -> None:
    with helpers_cluster.connect() as proxy:
        proxy.execute(SAMPLE)
        for name in "audit", "events", "refused_deliveries", "todos":
            answers = [helpers_cluster.query("select run(%s)", f"list_{name}", on=shard)[0][0] for shard in SHARDS]
            ids = sorted(item["id"] for answer in answers for item in answer[name])
            assert len(ids) >= 7
            for limit in 1, 3, 7:
                assert read_pages(proxy, name, limit=limit) == ids[::-1]
        assert read_pages(proxy, "todos", limit=4, sort="oldest") == ids


def test_lists_that_are_not_sorted_by_id_have_merged_pages_too(helpers_cluster: Databases) -> None:
    with helpers_cluster.connect() as proxy:
        proxy.execute(SAMPLE)
        names = "humans", "endpoints", "queues", "totals", "webhooks", "claims", "questions", "tokens"
        whole = {name: run(proxy, f"list_{name}")[name] for name in names}
        helpers_cluster.query(SMALL_PAGES, on="s2")
        for name in names:
            pages = [run(proxy, f"list_{name}")]
            while before := pages[-1].get("next_before"):
                pages.append(run(proxy, f"list_{name}", before=before))
            assert [item for page in pages for item in page[name]] == whole[name], name


def test_a_name_is_taken_once_in_a_race_between_shards(cluster: Databases) -> None:
    cluster.add_person("ada", "s2", "ada")
    cluster.add_person("bob", "s3", "bob")
    identity = """jsonb_build_object('human', 'WHO', 'issuer', 'https://example.com', 'account', 'a')"""
    calls = {
        "humans": "create_human('cy')",
        "endpoints": "vend_endpoint('WHO', 'new', '{inbox}')",
        "bound_logins": f"bind_login('WHO', '{cluster.create_login('switchboard_worker')}')",
        "identities": f"run('add_identity', {identity})",
    }
    waiting = "select pid from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
    for table, call in calls.items():
        shard = "s1" if table == "humans" else "s2"
        with ThreadPoolExecutor() as threads, cluster.connect(shard) as blocker, blocker.transaction():
            # The first call has found the name free, but cannot store it yet.
            blocker.execute(f"lock switchboard_private.{table} in share mode")
            first = threads.submit(cluster.query, f"select {call}".replace("WHO", "ada"))
            wait_until(lambda shard=shard: cluster.query(waiting, on=shard))
            second = threads.submit(cluster.query, f"select {call}".replace("WHO", "bob"))
            wait_until(lambda second=second: second.done() or cluster.query(waiting))
        assert first.result()
        with pytest.raises(psycopg.Error) as refused:
            second.result()
        assert refused.value.sqlstate == "SB409"


def test_a_call_can_be_canceled_while_the_proxy_looks_for_its_shard(cluster: Databases) -> None:
    cluster.add_person("ada", "s2", "ada-1")
    with cluster.connect() as proxy, cluster.connect("s1") as blocker, blocker.transaction():
        blocker.execute("lock switchboard_private.endpoints")
        proxy.execute("set statement_timeout = '1s'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            proxy.execute("select create_todo('ada-1', 'inbox', 'A todo')")


def test_an_agent_cannot_find_out_which_slugs_exist(cluster: Databases) -> None:
    credential = cluster.add_person("ada", "s1", "ada-1")
    cluster.add_person("bob", "s2", "bob-1")
    call = "select call(%s, 'vend_endpoint', %s)", credential, Jsonb({"slug": "bob-1", "queues": ["inbox"]})
    assert cluster.query(*call) == cluster.query(*call, on="s1")


@pytest.mark.needs("/proc")
def test_the_proxy_does_not_turn_huge_numbers_into_text(helpers_cluster: Databases) -> None:
    helpers_cluster.query("call set_up()")
    with helpers_cluster.connect() as proxy:
        with pytest.raises(psycopg.Error, match="too many digits"):
            proxy.execute("select create_todo('agent', 'inbox', 'a', %s)", [f"[{'1e131000,' * 500}1]"])
        assert peak_megabytes(proxy) < 100
