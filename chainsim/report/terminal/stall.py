"""Renders the observations on a *stall*: a time in which the network made no progress.

A run's summary shows them with the failed liveness check, as clues to the cause.
"""

from collections.abc import Iterable, Iterator

from rich.console import RenderableType, group
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from chainsim.checks.stall_facts import Section


@group()
def render_observations(sections: Iterable[Section]) -> Iterator[RenderableType]:
    """Renders each section as a bold title above a bulleted list of its sentences."""
    for section in sections:
        entries = Table.grid(padding=(0, 1))
        entries.add_column(no_wrap=True)
        entries.add_column(overflow="fold")
        for line in section.lines:
            entries.add_row("-", Text(line))
        yield Text(f"  {section.title}", "bold")
        yield Padding(entries, (0, 0, 0, 2))
