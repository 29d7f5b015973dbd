"""The list of todos and the page of a todo, without JavaScript."""

import json

from shell.board.support import form_values, parse, rows, run
from shell.support import lease


def test_todos_are_filtered_searched_and_paged(visitor, admin, agent):
    agent.call("claim", id=admin.create_todo("Fix the login"))
    admin.column("select switchboard.create_todo('agent', 'work', 'Other') from generate_series(1, 50)")
    older = parse(visitor.get("/todos")).find("a", string="Older")["href"]
    for path in "/todos?state=claimed&queue=", "/todos?search=login", older:
        assert [link.text for link in parse(visitor.get(path)).select("td a")] == ["Fix the login"]


def test_the_actions_of_a_todo(visitor, admin, agent):
    path = f"/todos/{admin.create_todo()}"
    agent.call("claim_next")
    assert "in 60 min" in visitor.press(path, "Extend lease").text
    for label, state in ("Release", "pending"), ("Claim", "claimed"), ("Fail", "failed"), ("Retry", "pending"):
        visitor.press(path, label)
        assert admin.states() == [state]
    assert "The todo was canceled" in visitor.confirm(path, "Cancel todo").text
    visitor.press(path, "Retry")
    visitor.press(path, "Claim")
    assert "dead letter" in visitor.press(path, "Fail", retry="false").text
    visitor.confirm("/queues/agent/work", "Retry dead letters")
    visitor.press(path, "Claim")
    refused = visitor.press(path, "Complete", result="{broken")
    assert parse(refused).select_one("details[open] textarea").text == "{broken"
    assert "The todo is done." in visitor.press(refused, "Complete", result='{"ok": true}').text
    assert admin.column("select result from switchboard.todos") == [{"ok": True}]


def test_a_canceled_todo_is_told_from_a_dead_letter_by_its_status(visitor, admin):
    failed, canceled = admin.create_todo("Failed"), admin.create_todo("Unwanted")
    run(admin, "claim", id=failed)
    run(admin, "fail", id=failed, result={"error": "canceled"}, retry=False)
    run(admin, "cancel", id=canceled)
    for id, status, buttons in (failed, "dead_letter", {"Retry", "Cancel"}), (canceled, "canceled", {"Retry"}):
        listed = parse(visitor.get(f"/todos?status={status}"))
        assert [box["value"] for box in listed.select("input[name=ids]")] == [id]
        assert {button.text for button in listed.select(".bulk button[value]")} == buttons | {"Move"}
        actions = parse(visitor.get(f"/todos/{id}")).find(id="actions")
        assert actions.select_one(".badge").text == status.replace("_", " ")
        assert {button.text.split()[0] for button in actions.select("button")} == buttons
    assert "1 dead letter" in parse(visitor.get("/")).find(id="problems").text


def test_a_problem_links_to_the_todos_that_nobody_can_claim(visitor, admin, create_login):
    login = create_login("switchboard_worker")
    run(admin, "bind_login", endpoint="agent", login=login)
    run(admin, "update_endpoint", endpoint="agent", queues=["work", "old"])
    run(admin, "create_todo", endpoint="agent", queue="work", title="Assigned", assignee=login)
    run(admin, "create_todo", endpoint="agent", queue="old", title="Left behind")
    admin.create_todo("Fine")
    run(admin, "unbind_login", login=login)
    run(admin, "update_endpoint", endpoint="agent", queues=["work"])
    found = {}
    for link in parse(visitor.get("/problems")).find_all("a", string="Show todos"):
        titles = parse(visitor.get(link["href"])).select("td > a")
        found[link.find_parent("li").strong.text] = [title.text for title in titles]
    assert found == {
        '1 todo is in the removed queue "old"': ["Left behind"],
        f"1 todo is assigned to {login}, which is no longer bound": ["Assigned"],
    }


def test_a_question_is_answered_only_while_it_is_open(visitor, admin, agent):
    def ask(question):
        run(admin, "claim", id=id)
        run(admin, "ask", id=id, question=question)

    id = admin.create_todo()
    ask("Merge it?")
    assert "Merge it?" in visitor.get("/todos?status=blocked").text
    first = visitor.get(f"/todos/{id}")
    assert not parse(first).find("button", string="Claim")
    assert "Go ahead" in parse(visitor.press(first, "Answer", answer="Go ahead")).find(id="attempts").text
    ask("Delete it?")
    assert visitor.press(first, "Answer", answer="Go ahead").status_code == 409


def test_a_created_todo_says_why_it_waits(visitor, admin):
    run(admin, "pause_queue", endpoint="agent", queue="work", reason="Release freeze")
    row = parse(visitor.press("/todos", "Create todo", title="Build", queue="work")).tbody.tr
    assert all(word in row.text for word in ["deferred", "paused", "Release freeze", "operator"])
    run(admin, "cancel", id=row.input["value"])
    todo = run(admin, "create_todo", endpoint="agent", queue="work", title="Deploy", after=[row.input["value"]])["todo"]
    text = parse(visitor.get(f"/todos/{todo['id']}")).find(id="dependencies").text
    assert "canceled Build Retry it" in " ".join(text.split())


def test_large_payloads_give_small_pages_and_safe_links(visitor, admin, agent, monkeypatch):
    monkeypatch.setattr("switchboard.http.bodies.LARGE_BYTES", 10**9)  # no rate limit for large responses
    deep = json.loads("[" * 60 + "]" * 60)
    for large in "&" * 250_000, "\u202e" * 80_000, [[[0]]] * 30_000, [deep] * 2000, dict.fromkeys(range(15_000), "'"):
        payload = {"a": large, "b": "javascript:alert(1)", "c": 'See https://example.com/1"onclick="x.'}
        todo = agent.call("claim", id=admin.create_todo("&" * 500, payload))["todo"]
        agent.call("heartbeat", **lease(todo), progress="&" * 1000)
        run(admin, "fail", id=todo["id"], force=True, result=payload)
        response = visitor.get(f"/todos/{todo['id']}")
        assert len(response.content) < 55_000
        assert {link["href"] for link in parse(response).select(".json a")} == {"https://example.com/1"}


def test_a_whole_payload_is_read_in_parts(visitor, admin):
    payload = {"text": "<é" * 15_000}
    link, text = {"href": f"/todos/{admin.create_todo('Large', payload)}/payload"}, ""
    while link:
        page = parse(visitor.get(link["href"]))
        link, text = page.find("a", string="Next part"), text + page.pre.text
    assert json.loads(text) == payload


def test_a_list_of_long_titles_and_errors_stays_small(visitor, admin):
    for _ in range(50):
        id = admin.create_todo("&" * 500)
        run(admin, "claim", id=id)
        run(admin, "fail", id=id, result="&" * 5000)
    assert len(visitor.get("/todos").content) < 65_000


def test_a_button_does_not_act_on_a_later_claim(visitor, admin):
    id = admin.create_todo()
    admin.column("select switchboard.claim_next('agent', 'worker')")
    admin.connection.execute("update switchboard_private.todos set claimed_at = now() - interval '2 hours'")
    problems, overview, todo = map(visitor.get, ["/problems", "/", f"/todos/{id}"])
    assert visitor.press(problems, "Release").status_code == 200
    admin.column("select switchboard.claim_next('agent', 'worker')")
    for page, label in (problems, "Release"), (overview, "Extend to 1 h"), (todo, "Complete"), (todo, "Fail"):
        assert "claimed again" in visitor.press(page, label).text
    assert admin.states() == ["claimed"]


def test_a_bulk_action_uses_the_filters_of_the_list_and_names_its_target(visitor, admin):
    admin.create_todo()
    page = visitor.get("/todos?queue=%20")
    form = form_values(parse(page).select_one(".todo-list")) | {"all_matching": "true"}
    confirmation = visitor.post(page.url, data=form | {"action": "move", "to_queue": "later"})
    changed = visitor.post(page.url, data=form | {"action": "cancel", "_confirmed": "true"})
    assert f"{len(rows(page))} changed" in changed.text
    assert parse(confirmation).h1.text == "Move all matching todos to later?"


def test_a_question_in_a_removed_queue_has_no_broken_link(visitor, admin):
    id = admin.create_todo()
    run(admin, "claim", id=id)
    run(admin, "ask", id=id, question="Merge it?")
    run(admin, "update_endpoint", endpoint="agent", queues=["other"])
    assert {visitor.get(link["href"]).status_code for link in parse(visitor.get("/")).select("#problems a")} == {200}


def test_every_todo_that_is_not_ready_says_why_and_links_to_what_it_waits_for(visitor, admin, agent):
    def create(title, queue="work", **arguments):
        return run(admin, "create_todo", endpoint="agent", queue=queue, title=title, **arguments)["todo"]["id"]

    run(admin, "update_endpoint", endpoint="agent", queues=["work", "old", "paused"])
    holder, canceled, retrying = create("Holder", concurrency_key="a"), create("Unwanted"), create("Retrying")
    run(admin, "cancel", id=canceled)
    run(admin, "claim", id=retrying)
    run(admin, "fail", id=retrying, result="Timeout")
    debounced, *_ = [create("Push", concurrency_key="b", debounce_seconds=600) for _ in range(3)]
    run(admin, "update_webhook", id=(sender := agent.create_webhook()).webhook_id, quarantine=True)
    sender.deliver()
    [event] = run(admin, "list_events")["events"]
    expected = {
        retrying: ("Waits for its next attempt: Timeout", None),
        debounced: ("Waits for more todos to merge. 2 todos were merged into it", None),
        create("Later", available_at="2099-01-01T00:00:00Z"): ("Waits for its start time", None),
        create("Next", concurrency_key="a"): ("Another todo has its key: Holder", f"/todos/{holder}"),
        create("After", after=[holder, canceled]): ("2 todos, including a canceled todo", f"/todos/{canceled}"),
        create("Old", "old"): ("Its queue was removed", "/endpoints/agent/settings"),
        create("Paused", "paused"): ("Its queue is paused: Freeze", "/queues/agent/paused"),
        event["todo_id"]: ("released from quarantine", f"/deliveries/{event['id']}"),
    }
    run(admin, "update_endpoint", endpoint="agent", queues=["work", "paused"])
    run(admin, "pause_queue", endpoint="agent", queue="paused", reason="Freeze")
    listed = parse(visitor.get("/todos"))
    for id, (text, address) in expected.items():
        for line in listed.select_one(f"#row-{id} small"), parse(visitor.get(f"/todos/{id}")).find(id="reason"):
            assert text in line.text
            assert (line.a and line.a["href"]) == address


def test_a_todo_gets_a_priority_and_a_claim_is_canceled_with_its_key(visitor, admin, agent):
    fields = {"queue": "work", "concurrency_key": "pr#1", "debounce_seconds": "0", "instructions": "Review it."}
    visitor.press("/todos", "Create todo", title="First", **fields)
    listed = visitor.press("/todos", "Create todo", title="Second", **fields)
    assert "was merged into one" in listed.text
    path = parse(listed).select_one("td a")["href"]
    page = parse(visitor.press(path, "Set priority", priority="high"))
    assert "high priority" in page.find(id="actions").text
    assert (page.select_one(".instructions").text, page.select_one(".merged summary").text) == ("Review it.", "First")
    agent.call("claim_next")
    visitor.press("/todos", "Create todo", title="Third", **fields)
    admin.create_todo("Other")
    assert len(rows(visitor.get(page.find("a", string="pr#1")["href"]))) == 2

    page = visitor.press(visitor.press(path, "Cancel todo"), "Cancel todo", reason="Closed")
    assert "Cancel requested, waits for its worker to stop: Closed" in page.text
    visitor.confirm(path, "Cancel all with this key")
    assert admin.states() == ["claimed", "failed", "pending"]
    assert "Closed" in parse(visitor.confirm(path, "End the claim now")).find(id="facts").text
    assert admin.states() == ["failed", "failed", "pending"]
    assert "Nothing needs your attention" in visitor.get("/problems").text
    assert "canceled the todos with the concurrency key pr#1" in visitor.get("/audit").text


def test_the_page_of_a_todo_with_the_most_text_stays_small(visitor, admin):
    fields = {"title": "&" * 500, "payload": ["&" * 300] * 6, "concurrency_key": "&" * 512, "instructions": "&" * 8192}
    for _ in range(101):
        id = run(admin, "create_todo", endpoint="agent", queue="work", debounce_seconds=0, **fields)["todo"]["id"]
    run(admin, "claim", id=id)
    run(admin, "fail", id=id, result="&" * 50_000)
    assert len(visitor.get(f"/todos/{id}").content) < 70_000  # the styles and scripts take 22 kB
