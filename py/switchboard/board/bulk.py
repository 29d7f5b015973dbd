"""What the board says before and after change_todos, the action on many todos."""

import re

from starlette.datastructures import QueryParams

from switchboard.board.actions import CANCELING, Action
from switchboard.operations import Json


def bulk_action(form: QueryParams) -> Action:
    """The operator has to confirm an action that cancels todos or applies to all matching todos."""
    verb = form.get("action", "").capitalize()
    selected = len(form.getlist("ids"))
    if "all_matching" in form:
        warning = "This applies to every todo that matches when you confirm, even new ones and those on other pages."
        target = f" to {form['to_queue']}" if verb == "Move" and form.get("to_queue") else ""
        return Action(f"{verb} all matching todos{target}", warning=warning, asks_reason=verb == "Cancel")
    warning = CANCELING if verb == "Cancel" and selected else ""
    return Action(f"{verb} {selected} selected", warning=warning, asks_reason=verb == "Cancel")


def bulk_cookie(response: Json) -> str:
    """The value of the cookie that carries the counts to the next page."""
    return f"{response['changed']}-{response['skipped']}"


def bulk_notice(cookie: str) -> str:
    if not re.fullmatch("[0-9]+-[0-9]+", cookie):
        return ""
    changed, skipped = cookie.split("-")
    explanation = "" if skipped == "0" else " A todo is skipped if it does not allow the action now."
    return f"{changed} changed, {skipped} skipped.{explanation}"
