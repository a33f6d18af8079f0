"""Shared layout elements: borderless tables and titled sections."""

from __future__ import annotations

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text


def grid(*columns: str, header: bool = True) -> Table:
    """A borderless table; a column name that begins with ">" is right-aligned."""
    table = Table(box=None, show_header=header, header_style="dim", pad_edge=False)
    for column in columns:
        table.add_column(column.lstrip(">"), justify="right" if column.startswith(">") else "left")
    return table


def section(title: str, body: RenderableType) -> RenderableType:
    """A bold title below an empty line, and its indented body."""
    return Group(Text(f"\n{title}", style="bold"), Padding(body, (0, 0, 0, 2)))
