"""The operations that forms may run, and what the board says about each."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Action:
    label: str  # on the button
    notice: str = ""  # shown afterwards
    warning: str = ""  # if set, the operator has to confirm
    next_path: str = ""  # where to go afterwards, if not back to the same page
    asks_reason: bool = False  # on the page that asks to confirm


CANCELING = "Waiting todos end now. Claimed ones end when their workers stop. You can retry them later."

# A name such as "cancel.force" runs the operation before the dot.
ACTIONS = {
    # Todos
    "claim": Action("Claim", "You have claimed the todo."),
    "heartbeat": Action("Extend lease", "The lease was extended."),
    "complete": Action("Complete", "The todo is done."),
    "fail": Action("Fail", "The attempt was marked as failed."),
    "release": Action("Release", "The todo was released."),
    "retry": Action("Retry", "The todo is pending again."),
    "answer": Action("Answer", "The answer was saved. The todo is pending again."),
    "cancel": Action("Cancel todo", "The todo was canceled.", "You can retry it later.", asks_reason=True),
    "cancel.claimed": Action(
        "Cancel todo",
        "The worker is told to stop with its next heartbeat.",
        "The todo ends when its worker stops. If the worker completes it first, it is done.",
        asks_reason=True,
    ),
    "cancel.force": Action(
        "End the claim now", "The todo was canceled.", "Its worker may still be running when the next todo starts."
    ),
    "cancel_by_key": Action(
        "Cancel all with this key", "The todos with this key were canceled.", CANCELING, asks_reason=True
    ),
    "set_priority": Action("Set priority", "The priority was changed."),
    "create_todo": Action("Create todo", "The todo was created."),
    "create_todo.merged": Action("Create todo", "The todo was merged into one that was already waiting."),
    "move_todo": Action("Move", "The todo was moved."),
    "release_quarantined": Action("Release from quarantine", "The todo was moved to its queue."),
    # Queues
    "retry_failed": Action(
        "Retry dead letters", "The dead letters were retried.", "The dead letters of this queue become pending."
    ),
    "pause_queue": Action("Pause", "The queue is paused."),
    "resume_queue": Action("Resume", "The queue was resumed."),
    "set_admission_policy": Action("Save budget", "The budget was saved."),
    "clear_admission_policy": Action("Remove budget", "The budget was removed.", "Claims will no longer be limited."),
    # Schedules
    "set_schedule": Action("Save schedule", "The schedule was saved."),
    "run_schedule": Action("Run now", "The todo was created."),
    "pause_schedule": Action("Pause", "The schedule is paused."),
    "resume_schedule": Action("Resume", "The schedule was resumed."),
    "delete_schedule": Action("Delete", "The schedule was deleted.", "Its todos stay.", next_path="/schedules"),
    # Endpoints
    "vend_endpoint": Action("Create endpoint", "The endpoint was created."),
    "update_endpoint": Action("Save settings", "The settings were saved."),
    "rotate_credential": Action("Rotate credential", "The credential was replaced."),
    "revoke_endpoint": Action(
        "Revoke endpoint",
        "The endpoint was revoked.",
        "Its credential and webhooks stop working, and its live todos become dead letters. This cannot be undone.",
    ),
    # Incoming webhooks
    "create_webhook": Action("Create webhook", "The webhook was created."),
    "update_webhook": Action("Save rules", "The webhook was changed."),
    "rotate_webhook": Action("Rotate secret", "The secret was replaced."),
    "delete_webhook": Action(
        "Delete", "The webhook was deleted.", "Its URL stops working at once.", next_path="/webhooks"
    ),
    "add_webhook_route": Action("Add route", "The route was added."),
    "remove_webhook_route": Action("Remove route", "The route was removed."),
    "replay_event": Action("Replay", "The delivery was replayed. If its todo was still live, no new one was created."),
    # Notify hooks
    "create_notify_hook": Action("Create notify hook", "The notify hook was created."),
    "rotate_notify_hook": Action(
        "Rotate secret", "The secret was replaced.", "Calls are signed with the current secret for 24 more hours."
    ),
    "delete_notify_hook": Action(
        "Delete", "The notify hook was deleted.", "This hook will no longer be called.", next_path="/hooks"
    ),
    "test_notify_hook": Action("Send test call", "The test call was queued. Its outcome appears under Calls."),
    # Sessions and tokens
    "create_token": Action("Create token", "The token was created."),
    "rotate_token": Action(
        "Rotate token", "The token was rotated.", "Scripts and other sessions that use the old secret lose access."
    ),
    "revoke_token": Action(
        "Revoke token",
        "The token was revoked.",
        "Scripts and sessions that use it lose access. The tokens that were made with it are revoked too.",
    ),
    "revoke_session": Action("End session", "The session has ended."),
    "revoke_sessions": Action(
        "Sign out everywhere", "Your earlier sessions have ended.", "All of your sessions end, including this one."
    ),
}
