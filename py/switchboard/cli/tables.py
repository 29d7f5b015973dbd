"""Tables that fit the terminal. Long text is cut, then columns are left out from the right. Ids are never cut."""

from unicodedata import combining, east_asian_width

GAP = "  "
SHORTEST_CUT = 22


def format_table(columns: dict[str, list[str]], width: int) -> list[str]:
    columns = {name: [name.upper(), *cells] for name, cells in columns.items()}
    widths = choose_widths({name: max(map(display_width, cells)) for name, cells in columns.items()}, width)
    fitted = [[fit(cell, widths[name]) for cell in columns[name]] for name in widths]
    return [GAP.join(row).rstrip() for row in zip(*fitted, strict=True)]


def choose_widths(wanted: dict[str, int], available: int) -> dict[str, int]:
    widths: dict[str, int] = {}
    available += len(GAP)
    for name, width in wanted.items():
        minimum = width if name in ("id", "slug", "subject") or name.endswith("_id") else min(width, SHORTEST_CUT)
        if widths and minimum + len(GAP) > available:
            break
        widths[name] = minimum
        available -= minimum + len(GAP)
    for name in widths:  # the space that is left goes to the columns that were cut
        extra = min(wanted[name] - widths[name], max(available, 0))
        widths[name] += extra
        available -= extra
    return widths


def fit(text: str, width: int) -> str:
    if display_width(text) > width:
        text = text[:width]
        while display_width(text) > width - 3:
            text = text[:-1]
        text += "..."
    return text + " " * (width - display_width(text))


def display_width(text: str) -> int:
    return sum(2 if east_asian_width(character) in ("W", "F") else 1 for character in text if not combining(character))
