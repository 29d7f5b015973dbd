"""Runs the pgTAP files and isolation specs in db/tests, and plpgsql_check. For one file: pytest -k todos/claim.sql"""

import difflib
import re
import subprocess
from pathlib import Path

import psycopg
import pytest

from servers import ROOT, find_programs, main_version
from tools import find

TESTS = ROOT / "db/tests"


def find_tests(pattern: str) -> list[str]:
    return sorted(str(path.relative_to(TESTS)) for path in TESTS.glob(pattern) if path != TESTS / "helpers.sql")


def run(*command: str | Path, script: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, input=script, cwd=ROOT, env={}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8"
    )


@pytest.mark.needs("pgTAP")
@pytest.mark.parametrize("file", find_tests("**/*.sql"))
def test_pgtap(file: str, helpers_database_url: str) -> None:
    invariants = "reset session authorization; select tap.is_empty('table switchboard_private.violations');"
    run_pgtap(file, helpers_database_url, afterwards=invariants)


def run_pgtap(file: str, url: str, afterwards: str = "") -> None:
    script = rf"""
        begin;
        select tap.no_plan();
        \include 'db/tests/{file}'
        {afterwards}
        select tap.finish();
        rollback;"""
    run_pgtap_script(script, url)


def run_pgtap_script(script: str, url: str) -> None:
    options = ["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=on", "--file=-"]
    result = run(find_programs(main_version()) / "psql", *options, url, script=script)
    failed = re.search(r"^ *(not ok|# Looks like you failed) \d", result.stdout, re.MULTILINE)
    finished = re.search(r"^1\.\.[1-9]", result.stdout, re.MULTILINE)
    if result.returncode != 0 or failed or not finished:
        # Diagnostics of pgTAP, and an error with all that follows it.
        report = re.findall(r"^ *#.*|^(?:psql:.*)?ERROR:(?s:.*)", result.stdout, re.MULTILINE)
        pytest.fail("\n".join(report) or result.stdout, pytrace=False)


@pytest.mark.needs("isolationtester")
@pytest.mark.parametrize("file", find_tests("isolation/*.spec"))
def test_isolation(file: str, helpers_database_url: str, pytestconfig: pytest.Config) -> None:
    spec = TESTS / file
    expected = spec.with_suffix(".out")
    result = run(find("isolationtester"), helpers_database_url, script=spec.read_text())
    if result.returncode != 0:
        pytest.fail(result.stdout, pytrace=False)
    if pytestconfig.getoption("update_expected"):
        expected.write_text(result.stdout)
    if not expected.exists():
        pytest.fail(f"{expected.name} is missing. Write it with --update-expected, then review it.", pytrace=False)
    lines = expected.read_text().splitlines(), result.stdout.splitlines()
    if difference := "\n".join(difflib.unified_diff(*lines, expected.name, "actual", n=8, lineterm="")):
        pytest.fail(difference, pytrace=False)


@pytest.mark.needs("plpgsql_check")
def test_functions_pass_plpgsql_check(database_url: str) -> None:
    with psycopg.connect(database_url) as connection:
        connection.execute("create extension plpgsql_check schema public")
        connection.execute("set search_path = switchboard_private, pg_temp")  # Private functions inherit it.
        findings = connection.execute("""
            select distinct format('%s, line %s: %s: %s %s', p.oid::regproc, c.lineno, c.level, c.message, c.detail)
            from pg_proc p
            left join pg_trigger t on t.tgfoid = p.oid
            cross join public.plpgsql_check_function_tb(
                p.oid, coalesce(t.tgrelid, 0), oldtable => t.tgoldtable, newtable => t.tgnewtable,
                fatal_errors => false, extra_warnings => false) c
            where p.pronamespace::regnamespace::text like 'switchboard%'
              and p.prolang = (select oid from pg_language where lanname = 'plpgsql')
              -- It mistakes an untyped literal, as in `v_ids uuid[] := '{}'`, for text.
              and (c.level = 'warning' and c.detail like 'cast "text" value to %') is not true
            order by 1""").fetchall()
    if findings:
        pytest.fail("\n".join(finding for (finding,) in findings), pytrace=False)
