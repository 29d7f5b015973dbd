"""Describes the entries of the audit log in words."""

from collections.abc import Iterator
from typing import Any

from switchboard.operations import Json

# {0} is the subject of the entry. The id of a webhook is cut to 8 characters, as on the other pages.
SENTENCES = {
    "create_todo": "created todo {0}",
    "claim": "claimed todo {0}",
    "ask": "asked a question about todo {0}",
    "answer": "answered the question of todo {0}",
    "retry": "retried todo {0}",
    "retry_failed": "retried the dead letters of {0}",
    "heartbeat": "extended the lease of todo {0}",
    "complete": "completed todo {0}",
    "fail": "failed todo {0}",
    "release": "released todo {0}",
    "cancel": "canceled todo {0}",
    "discard": "canceled todo {0}",  # its name in 1.0
    "cancel_by_key": "canceled the todos with the concurrency key {0:.100}",
    "set_priority": "changed the priority of todo {0}",
    "move_todo": "moved todo {0}",
    "release_quarantined": "released todo {0} from quarantine",
    "pause_queue": "paused the queue {0}",
    "resume_queue": "resumed the queue {0}",
    "set_admission_policy": "set the budget of {0}",
    "clear_admission_policy": "removed the budget of {0}",
    "set_schedule": "set the schedule {0}",
    "run_schedule": "ran the schedule {0}",
    "pause_schedule": "paused the schedule {0}",
    "resume_schedule": "resumed the schedule {0}",
    "delete_schedule": "deleted the schedule {0}",
    "vend_endpoint": "created the endpoint",
    "update_endpoint": "changed the endpoint",
    "rotate_credential": "rotated the credential",
    "revoke_endpoint": "revoked the endpoint",
    "bind_login": "bound a database login",
    "unbind_login": "unbound a database login",
    "create_webhook": "created webhook {0:.8}",
    "update_webhook": "changed webhook {0:.8}",
    "rotate_webhook": "rotated the secret of webhook {0:.8}",
    "delete_webhook": "deleted webhook {0:.8}",
    "add_webhook_route": "added a route to webhook {0:.8}",
    "remove_webhook_route": "removed a route from webhook {0:.8}",
    "replay_event": "replayed delivery {0}",
    "create_notify_hook": "created notify hook {0:.8}",
    "rotate_notify_hook": "rotated the secret of notify hook {0:.8}",
    "delete_notify_hook": "deleted notify hook {0:.8}",
    "test_notify_hook": "sent a test call to notify hook {0:.8}",
    "create_human": "added a person",
    "create_token": "created operator token {0:.8}",
    "rotate_token": "rotated operator token {0:.8}",
    "revoke_token": "revoked operator token {0:.8}",
    "create_sign_in_link": "created sign-in link {0:.8}",
    "sign_in": "signed in",
    "revoke_session": "ended session {0:.8}",
    "revoke_sessions": "ended all sessions",
    "add_identity": "added OpenID Connect account {0:.8}",
    "remove_identity": "removed OpenID Connect account {0:.8}",
}
LABELS = {
    "operations": "Permissions",
    "lease_ttl_seconds": "Lease in seconds",
    "max_claim_seconds": "Longest claim in seconds",
    "notify": "Notify waiting workers",
    "max_in_flight": "Claimed at the same time",
    "max_claims_per_window": "Claims per window",
    "tz": "Time zone",
    "source_type": "Sender",
    "url": "URL",
    "canceled": "Todos",
}
# Only these fields are shown when an object with an id is created or deleted.
MAIN_FIELDS = {"queue", "queues", "source_type", "url", "issuer", "account", "name"}


def audit_sentence(entry: Json) -> str:
    sentence = SENTENCES.get(entry["operation"], "ran {operation} {0}")
    return sentence.format((entry["subject"] or "").removeprefix("schedule:"), operation=entry["operation"]).strip()


def audit_changes(entry: Json, slugs: dict[str, str]) -> Iterator[str]:
    before, after = entry["before"], entry["after"]
    if entry["operation"].endswith("_webhook_route"):
        before, after = ({"routes": [slugs.get(id, id) for id in ids]} for ids in (before, after))
    before, after = flatten(before or {}), flatten(after or {})
    fields = before | after
    for name, value in fields.items():
        label = LABELS.get(name, name.replace("_", " ").capitalize())
        if before.get(name) == after.get(name):
            continue
        if before and after:
            yield f"{label}: {describe_change(before.get(name), after.get(name))}"
        elif "id" not in fields or name in MAIN_FIELDS:
            yield f"{label}: {format_value(value)}"


def flatten(values: Json) -> Json:
    fields: Json = {}
    for name, value in values.items():
        fields |= flatten(value) if isinstance(value, dict) else {name: value}
    return fields


def describe_change(old: Any, new: Any) -> str:
    if not (isinstance(old, list) and isinstance(new, list)):
        return f"from {format_value(old)} to {format_value(new)}"
    changes = [f"added {item}" for item in new if item not in old]
    changes += [f"removed {item}" for item in old if item not in new]
    return ", ".join(changes) or "reordered"


def format_value(value: Any) -> str:
    match value:
        case None:
            return "none"
        case "infinity":
            return "further notice"
        case bool():
            return "on" if value else "off"
        case list():
            return ", ".join(map(str, value))
    return str(value)
