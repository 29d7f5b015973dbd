"""Tables that fit the terminal. Long text is cut, then columns are left out from the right. Ids are never cut."""

import sys

from rich.cells import cell_len
from rich.console import Console
from rich.table import Table
from rich.text import Text

GAP = 2
SHORTEST_CUT = 22


def format_table(columns: dict[str, list[str]], width: int) -> list[str]:
    table, needed = Table(box=None, pad_edge=False), -GAP
    for name, cells in columns.items():
        longest = max(map(cell_len, [name, *cells]))
        is_whole = longest <= SHORTEST_CUT or name in ("id", "slug", "subject", "actor") or name.endswith("_id")
        needed += GAP + (longest if is_whole else SHORTEST_CUT)
        if table.columns and needed > width:
            break
        table.add_column(Text(name.upper()), no_wrap=is_whole)  # Rich narrows the other columns
        width = max(width, needed)
    for row in zip(*list(columns.values())[: len(table.columns)], strict=True):
        table.add_row(*(Text(cell, no_wrap=True) for cell in row))
    console = Console(width=width, height=sys.maxsize)
    lines = ["".join(segment.text for segment in line).rstrip() for line in console.render_lines(table, pad=False)]
    return [line.replace("…", ">") for line in lines] if console.options.ascii_only else lines
