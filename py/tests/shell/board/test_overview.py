"""What an operator does from the overview, in Chromium. The name of each test says how many clicks it takes."""

import re

import pytest
from playwright.sync_api import expect

from shell.board.support import run
from shell.support import lease, wait_until

pytestmark = pytest.mark.slow


def claim(admin, agent, title="Review"):
    run(admin, "update_endpoint", endpoint="agent", operations=["default"])
    return agent.call("claim", id=admin.create_todo(title))["todo"]


def backdate(admin, column, interval):
    admin.connection.execute(f"update switchboard_private.todos set {column} = now() - %s::interval", [interval])


def test_a_stalled_queue_is_explained_without_a_click(page, admin):
    expect(page.get_by_text("Nothing needs your attention.")).to_be_visible()
    admin.create_todo()
    backdate(admin, "pending_since", "20 minutes")
    expect(page.locator("#problems")).to_contain_text("nobody claims it agent / work for 20 min Start a worker")
    expect(page).to_have_title("(1) Overview · Switchboard")
    page.goto("/endpoints")
    expect(page).to_have_title(re.compile(r"^\(1\) "))


def test_retrying_all_dead_letters_takes_two_clicks(open_page, admin, agent):
    for _ in range(3):
        agent.call("fail", **lease(claim(admin, agent)), result={"error": "Disk full"}, retry=False)
    page = open_page()
    expect(page.locator("#problems")).to_contain_text("3 \N{MULTIPLICATION SIGN} Disk full")
    page.get_by_role("button", name="Retry dead letters").click()
    page.get_by_role("button", name="Retry dead letters").click()
    expect(page.get_by_text("Nothing needs your attention.")).to_be_visible()
    assert admin.states() == ["pending"] * 3


def test_a_claim_is_shown_and_takes_one_click_to_extend_or_release(open_page, admin, agent):
    claim(admin, agent)
    backdate(admin, "claimed_at", "12 minutes")
    claims = open_page().locator("#claims")
    expect(claims.get_by_role("cell")).to_contain_text(["Review", "agent", "12 min", "in 5 min"])
    claims.get_by_role("button", name="Extend").click()
    expect(claims).to_contain_text("in 60 min")
    claims.get_by_role("button", name="Release").click()
    expect(claims).to_have_text("No todo is claimed.")


def test_changing_a_budget_takes_three_clicks(page, admin):
    run(admin, "set_admission_policy", endpoint="agent", queue="work", policy={"max_in_flight": 2})
    page.get_by_role("link", name="2 at a time").click()
    page.get_by_label("Claimed at the same time").fill("5")  # the second click
    page.get_by_role("button", name="Save budget").click()
    expect(page.locator("#usage")).to_contain_text("0 of 5")


def test_pausing_a_queue_takes_one_click(page):
    page.get_by_role("button", name="Pause").click()
    expect(page.locator("#problems")).to_contain_text("The queue is paused")


def test_the_page_of_a_queue_has_one_button_to_pause_or_resume(page):
    page.goto("/queues/agent/work")
    expect(page.get_by_role("button", name="Pause", exact=True)).to_have_count(0)
    page.get_by_text("Pause…").click()
    page.get_by_role("button", name="Pause", exact=True).click()
    expect(page.get_by_role("button", name="Resume")).to_have_count(1)


def test_the_throughput_of_the_last_day_takes_one_click(open_page, admin):
    admin.connection.execute("""
        insert into switchboard_private.activity (endpoint_id, happened_at, amount, queue, counter)
        select id, now() - interval '5 hours', 1200, 'work', 'completed' from switchboard_private.endpoints""")
    counted = "select (select count(*) from switchboard.totals) from switchboard.aggregate_statistics()"
    wait_until(lambda: admin.column(counted)[0])  # the server may be running the same job
    page = open_page()
    expect(page.locator("#charts")).to_contain_text("Throughput 0 done")
    page.get_by_role("link", name="Last day").click()
    expect(page.locator("#charts")).to_contain_text("Throughput 1,200 done")
    expect(page.locator(".bars-done")).to_have_attribute("d", re.compile("v-60$"))  # the scale ends at 2,000


def test_answering_takes_one_click_and_never_answers_a_later_question(open_page, admin, agent):
    agent.call("ask", **lease(claim(admin, agent)), question="Merge it?", choices=["Yes", "No"])
    outdated, page = open_page(java_script_enabled=False), open_page()
    page.get_by_role("button", name="Yes").click()
    agent.call("ask", **lease(agent.call("claim_next", wait_seconds=8)["todo"]), question="When?")
    outdated.get_by_role("button", name="No", exact=True).click()
    expect(outdated.get_by_role("alert")).to_contain_text("not open")
    outdated.get_by_label("Your answer").fill("Tomorrow")
    outdated.keyboard.press("Enter")
    conversation = agent.call("claim_next", wait_seconds=8)["todo"]["conversation"]
    assert [exchange["answer"] for exchange in conversation] == ["Yes", "Tomorrow"]


def test_a_hidden_tab_shows_new_problems_in_its_title(page, admin):
    page.add_init_script("Object.defineProperty(document, 'hidden', {value: true})")
    page.clock.install()
    page.reload()
    admin.column("select switchboard.pause_queue('agent', 'work')")
    page.clock.fast_forward("01:00")
    expect(page).to_have_title(re.compile(r"^\(1\)"))


def test_a_question_under_the_pointer_is_not_replaced_by_the_next_one(open_page, admin, agent):
    todo = claim(admin, agent)
    agent.call("ask", **lease(todo), question="Merge it?", choices=["Yes"])
    page = open_page()
    page.get_by_role("button", name="Yes").hover()
    with admin.connection.transaction():
        run(admin, "answer", id=todo["id"], answer="No")
        run(admin, "claim", id=todo["id"])
        run(admin, "ask", id=todo["id"], question="Delete it?", choices=["Yes"])
    expect(page.get_by_role("button", name="1 new")).to_be_visible()
    expect(page.locator("#problems")).to_contain_text("Merge it?")
