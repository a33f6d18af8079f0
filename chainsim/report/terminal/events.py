"""The table of a run's routine business, for the full summary."""

from __future__ import annotations

from collections.abc import Iterator

from rich.console import RenderableType
from rich.text import Text

from chainsim.report.story.events import event_rows
from chainsim.report.terminal.layout import grid, section
from chainsim.report.wording.names import Names, party_names
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import scope
from scenarios.schema import Scenario


def events_section(summary: RunSummary, scenario: Scenario | None) -> Iterator[RenderableType]:
    """Yield the section, unless the run has no such events."""
    names = Names(summary, party_names(summary, scenario) if scenario else None)
    table = grid("when", "event", "details")
    table.columns[0].no_wrap, table.columns[2].overflow = True, "fold"
    for row in event_rows(summary, names):
        table.add_row(*map(Text, row))  # A name must not be read as markup.
    if table.rows:
        branch = f" {scope(summary.fork)}" if summary.fork else ""
        yield section(f"Business events{branch}", table)
