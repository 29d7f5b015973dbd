"""Shows untrusted text and JSON as HTML of a limited size. Sizes are in bytes, after escaping."""

import json
import re
from typing import Any

from markupsafe import Markup, escape

URL = re.compile(r"(https?://[\w.:-]+(?:[/?#][\w/?#%&=+~@:;,.!$*-]*)?)(?<![.,:;!?])", re.ASCII)
MAX_LINKS = 5  # in one string
MAX_DEPTH = 8
MIN_ENTRY_BYTES = 200


def size(html: str) -> int:
    """Includes the three bytes that Renderer.page adds to each character that changes the writing direction."""
    return len(html.encode()) + 3 * len(re.findall("[\u202a-\u2069]", html))


def fitting_prefix(text: str, limit: int) -> str:
    text = text[: max(limit, 0)]
    while text and size(escape(text)) > limit:
        text = text[: len(text) * 9 // 10]
    return text


def cut_to_bytes(text: str, limit: int) -> str:
    shown = fitting_prefix(text, limit)
    return text if shown == text else shown + "…"


def linked_text(text: str, limit: int) -> Markup:
    """A link shows its whole address. An address that does not fit stays plain text."""
    html = Markup()
    for index, part in enumerate(URL.split(text, MAX_LINKS)):
        room = limit - size(html)
        link = Markup('<a href="{0}" rel="noreferrer">{0}</a>').format(part)
        if index % 2 == 1 and size(link) <= room:
            html += link
        elif size(escape(part)) <= room:
            html += part
        else:
            return html + cut_to_bytes(part, room)
    return html


def json_tree(value: Any, id: str, limit: int, depth: int = 0) -> Markup:
    """Nested objects and arrays can be folded. Their ids let a live update keep them open or closed."""
    if isinstance(value, str):
        return linked_text(value or '""', limit)
    if not isinstance(value, dict | list) or not value or depth == MAX_DEPTH:
        return Markup("<code>{}</code>").format(cut_to_bytes(json.dumps(value, ensure_ascii=False), limit))

    html = Markup()
    for index, (key, item) in enumerate(value.items() if isinstance(value, dict) else enumerate(value)):
        room = limit - size(html)
        entries_left = len(value) - index
        if room < MIN_ENTRY_BYTES:
            html += Markup("<small>{:,} more not shown</small>").format(entries_left)
            break
        # One large entry must leave room for those after it.
        reserved = min((entries_left - 1) * 2 * MIN_ENTRY_BYTES, room // 2)
        html += json_entry(cut_to_bytes(str(key), 100), item, f"{id}-{index}", room - reserved, depth + 1)
    return html


def json_entry(key: str, value: Any, id: str, limit: int, depth: int) -> Markup:
    content = json_tree(value, id, limit - len(key), depth)
    if not isinstance(value, dict | list) or not value:
        return Markup("<p><b>{}</b> {}</p>").format(key, content)
    count = f"{{{len(value)}}}" if isinstance(value, dict) else f"[{len(value)}]"
    state = "open" if depth == 1 and len(value) <= 6 else ""
    template = Markup('<details id="{}" {}><summary><b>{} {}</b></summary>{}</details>')
    return template.format(id, state, key, count, content)
