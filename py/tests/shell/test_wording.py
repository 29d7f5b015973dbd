"""The sentences that people read about problems and todos. The database gets into each state through SQL."""

import re

import psycopg
import pytest

from servers import ROOT
from switchboard.wording import add_wording

EVERY_PROBLEM = """
    call set_up();
    select update_endpoint('agent', '{inbox,reviews,old,zero,used,zone,slow}', p_max_claim_seconds => 9000);
    select update_endpoint('other', p_operations => '{none}'), add_todos('x y', 'inbox', 'other');
    select add_todos('dead asks answered long released'), add_todos('o', 'old'), add_todos('z', 'zero');
    select add_todos('s t', 'slow'), claim_next('agent', 'w', '{inbox}', 9000, 5);
    select fail('agent', id_of('dead'), 'w', '{"error": "Disk full"}', p_retry => false),
           ask('agent', id_of('asks'), 'w', 'Merge?'), ask('agent', id_of('answered'), 'w', 'Deploy?'),
           answer('agent', id_of('answered'), 'Yes'), release('agent', id_of('released'), 'w', p_reason => 'Busy'),
           create_todo('agent', 'inbox', 'waits', p_after => array[id_of('dead')]);
    select set_schedule('agent', 'removed', '@daily', 'old', 'r'), set_schedule('agent', 'busy', '@daily', 'used', 'b');
    update switchboard_private.schedules set skips = 3, last_todo_id = id_of('long') where name = 'busy';
    select update_endpoint('agent', '{inbox,reviews,zero,used,zone,slow}');
    select pause_queue('agent', 'reviews', null, 'Ill'), set_admission_policy('agent', 'zero', '{"max_in_flight": 0}');
    select set_admission_policy('agent', q, '{"max_claims_per_window": 1, "window": {"period": "day"}}')
    from unnest('{used,zone}'::text[]) q;
    update switchboard_private.queues set budget_window = budget_window || '{"tz": "No/More"}' where name = 'zone';
    select admit_claim('agent', 'used'), advance_clock('61 minutes'), claim('agent', id_of('s'), 'w');
    select add_notify_hook('agent', '{inbox}'), add_todos('calls'), send_hook_calls('HTTP 500');
    select api('ada', 'update_webhook', '{"quarantine": true}', webhook), receive_delivery(token, '{}', '{}'),
           refuse_delivery(token, 'bad_signature') from add_webhook('github');
    insert into switchboard_private.loop_checks (endpoint_id, queue, checked_at, completed, count, report_until)
    select id, 'inbox', clock(), 12, 12, '2031-01-01Z' from switchboard_private.endpoints where slug = 'agent'"""


@pytest.fixture
def read(helpers_database_url):
    with psycopg.connect(helpers_database_url) as connection:
        connection.execute(EVERY_PROBLEM)

        def read_with_wording(operation):
            [(answer,)] = connection.execute("select run(%s)", [operation])
            add_wording(answer)
            return answer

        yield read_with_wording


def test_each_problem_has_a_sentence_and_is_documented(read):
    problems = read("list_problems")["problems"]
    lines = [f"{problem['summary']} | {problem.get('detail', '')}" for problem in problems]
    assert lines.pop(1).startswith("Maintenance is late | aggregate_statistics, prune")
    assert lines == [
        "Merge? | asks",
        "2 todos are ready, but nobody claims them | "
        "The endpoint may not claim. Grant it claim_next, or check the program that claims for it in SQL.",
        "3 todos are ready, but nobody claims them | Check that a worker is running.",
        '1 todo is in the removed queue "old" | Add the queue to the endpoint again, or move or cancel its todos.',
        "The time zone of the budget no longer exists | ",
        'The schedule "removed" cannot run | Its queue no longer exists.',
        "The queue may be feeding itself | 12 todos in a row came from its own agent.",
        "w has worked on one todo for over an hour | long",
        "1 dead letter | ",
        "1 todo is blocked by a dead letter | dead",
        'The schedule "busy" was skipped 3 times | Its last todo has not ended.',
        "A notify hook is failing | example.com: HTTP 500",
        "1 delivery was refused in the last hour | github: bad signature",
        "1 todo is waiting for a budget of 0 | Nothing can be claimed until you raise or remove the budget.",
        "The budget of 1 claim per day is used up | ",
        "Todos have been ready for over an hour | The queue may need more workers.",
        "1 todo is in quarantine | ",
        "The queue is paused | Ill",
    ]
    table = (ROOT / "docs/monitoring.md").read_text().split("| Kind |")[1].split("\n\n")[0]
    documented = [kind for kind in re.findall(r"^\| `(\w+)`", table, re.MULTILINE) if kind != "unknown_assignee"]
    assert list(dict.fromkeys(problem["kind"] for problem in problems)) == documented


def test_a_listed_todo_says_why_it_failed_waits_or_is_back(read):
    assert {todo["title"]: todo["reason"] for todo in read("list_todos")["todos"] if "reason" in todo} == {
        "dead": "Disk full",
        "asks": "Waits for an answer: Merge?",
        "answered": "Answered: Yes",
        "released": "Last attempt released: Busy",
        "waits": "Waits for a dead letter",
        "o": "Its queue was removed from the endpoint",
        "z": "Its queue is paused",
        "github": "Waits to be released from quarantine",
    }
