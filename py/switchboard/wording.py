"""Turns the facts that the database returns into sentences. The board, the commands and REST all show the same ones."""

from typing import Any

Json = dict[str, Any]

ENDED = {"dead_letter": "a dead letter", "canceled": "a canceled todo", "deleted": "a deleted todo"}
WAITS = {
    "start": "Waits for its start time",
    "debounce": "Waits for more todos to merge",
    "retry": "Waits for its next attempt",
    "answer": "Waits for an answer",
    "key": "Another todo has its key",
    "quarantine": "Waits to be released from quarantine",
    "queue": "Its queue was removed from the endpoint",
    "assignee": "Its assignee is no longer bound",
    "worker": "Cancel requested, waits for its worker to stop",
}
DEFERRALS = {
    "paused": "Its queue is paused",
    "window_exhausted": "The budget of its queue is used up",
    "in_flight_full": "Its queue has as many claims as its budget allows",
}


def add_wording(response: Json) -> None:
    """Give each problem its summary and detail, and each todo that has a cause its reason."""
    for problem in response.get("problems", []):
        problem["summary"], detail = describe_problem(problem)
        if detail:
            problem["detail"] = detail
    for todo in response.get("todos") or [response.get("todo", {})]:
        if (cause := todo.pop("cause", None)) is not None:
            if todo["status"] == "pending" and "admission" in todo:
                cause.setdefault("waits_for", "budget")
            reason = describe_cause(cause, todo.get("admission", {}))
            facts = {"reason": reason, "waits_for": cause.get("waits_for"), "waits_for_id": cause.get("id")}
            todo |= {name: value for name, value in facts.items() if value}


def describe_problem(problem: Json) -> tuple[str, str]:
    """The kinds and their facts are defined in db/functions/monitoring/problems.sql."""
    count = problem.get("count", 0)
    todos_are = count_text(count, "todo is", "todos are")
    match problem["kind"]:
        case "question":
            return problem["question"], problem["title"]
        case "maintenance_late":
            return "Maintenance is late", ", ".join(problem["jobs"])
        case "stalled":
            return f"{todos_are} ready, but nobody claims {'it' if count == 1 else 'them'}", worker_advice(problem)
        case "backlog":
            return "Todos have been ready for over an hour", worker_advice(problem)
        case "queue_removed":
            advice = "Add the queue to the endpoint again, or move or cancel its todos."
            return f'{todos_are} in the removed queue "{problem["queue"]}"', advice
        case "unknown_assignee":
            summary = f"{'At least ' if count == 1000 else ''}{todos_are} assigned to {problem['assignee']}"
            return f"{summary}, which is no longer bound", "Have the login bound again, or cancel its todos."
        case "blocked":
            advice = "It will never be done. Cancel the todos that wait for it."
            return f"{todos_are} blocked by {ENDED[problem['status']]}", problem.get("title", advice)
        case "zero_budget":
            summary = f"{todos_are} waiting for a budget of 0" if count else "The budget is 0"
            return summary, "Nothing can be claimed until you raise or remove the budget."
        case "admission_unavailable":
            return "The time zone of the budget no longer exists", ""
        case "window_exhausted":
            claims = count_text(problem["policy"]["max_claims_per_window"], "claim", "claims")
            return f"The budget of {claims} per {problem['policy']['window']['period']} is used up", ""
        case "paused":
            return "The queue is paused", problem.get("pause_reason", "")
        case "loop":
            actor = problem.get("actor", "its own agent")
            return "The queue may be feeding itself", f"{count} todos in a row came from {actor}."
        case "long_claim" if problem["near_limit"]:
            return f"A claim by {problem['owner']} is near its time limit", problem["title"]
        case "long_claim":
            return f"{problem['owner']} has worked on one todo for over an hour", problem["title"]
        case "dead_letters":
            return count_text(count, "dead letter", "dead letters"), ""
        case "quarantine":
            return f"{todos_are} in quarantine", ""
        case "schedule_failing":
            missing = "time zone" if problem["invalid_field"] == "tz" else problem["invalid_field"]
            return f'The schedule "{problem["name"]}" cannot run', f"Its {missing} no longer exists."
        case "schedule_skipping":
            return f'The schedule "{problem["name"]}" was skipped {count:,} times', "Its last todo has not ended."
        case "hook_failing":
            return "A notify hook is failing", join(": ", problem["host"], problem.get("error"))
        case "deliveries_refused":
            summary = f"{count_text(count, 'delivery was', 'deliveries were')} refused in the last hour"
            return summary, f"{problem['source_type']}: {', '.join(problem['reasons']).replace('_', ' ')}"
    return problem["kind"], ""  # during an upgrade, the database may have more kinds


def worker_advice(problem: Json) -> str:
    if not problem["claim_granted"]:
        return "The endpoint may not claim. Grant it claim_next, or check the program that claims for it in SQL."
    if problem["kind"] == "backlog":
        return "The queue may need more workers."
    if problem["nudges"]:
        return f"{count_text(problem['nudges'], 'nudge', 'nudges')} had no effect. Check the worker."
    if problem["has_notify_hooks"]:
        return "Check that a worker is running."
    return "Start a worker, or add a notify hook that starts one."


def describe_cause(cause: Json, deferral: Json) -> str:
    """Why a todo is not ready, has failed, or is pending again. See todo_cause in db/functions/todos/list.sql."""
    wait, text, outcome = WAITS.get(cause.get("waits_for", "")), cause.get("text"), cause.get("outcome")
    if cause.get("waits_for") == "todos":
        count, stuck = cause.get("count", 0), ENDED.get(cause.get("stuck_on", ""))
        todos = None if stuck and count == 1 else count_text(count, "todo", "todos")
        return f"Waits for {join(', including ', todos, stuck)}"
    if cause.get("waits_for") == "budget":
        wait = join(": ", DEFERRALS.get(deferral["reason"], "Its budget allows no claim"), deferral.get("pause_reason"))
    if not outcome:
        merged = cause.get("merged") and f"{count_text(cause['merged'], 'todo was', 'todos were')} merged into it"
        return join(". ", join(": ", wait, text), merged)
    asked = "Answered" if text else "Its question was not answered"
    return join(". ", wait, join(": ", asked if outcome == "asked" else f"Last attempt {outcome}", text))


def join(separator: str, *parts: str | None) -> str:
    return separator.join(filter(None, parts))


def count_text(count: int, singular: str, plural: str) -> str:
    return f"{count:,} {singular if count == 1 else plural}"
