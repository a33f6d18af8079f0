"""The elements that all terminal output shares: status symbols, borderless tables and sections."""

from collections.abc import Sequence
from itertools import accumulate
from typing import Final

import msgspec
from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.outcome import Tone
from chainsim.results.values.summary import RunSummary


class Marks(msgspec.Struct, frozen=True):
    """Status symbols for one character set."""

    good: str
    bad: str
    dot: str
    """The separator between facts on one line."""

    def of(self, tone: Tone) -> str:
        """The symbol of a run's outcome."""
        return {"good": self.good, "warning": "!", "bad": self.bad}[tone]


UNICODE: Final = Marks("✓", "✗", "·")
ASCII: Final = Marks("ok", "X", "-")
COLOURS: Final[dict[Tone, str]] = {"good": "green", "warning": "yellow", "bad": "red"}


def borderless_table(*columns: str, header: bool = True) -> Table:
    """A borderless table; a column name that begins with ">" is right-aligned."""
    table = Table(box=None, show_header=header, header_style="dim", pad_edge=False)
    for column in columns:
        table.add_column(column.lstrip(">"), justify="right" if column.startswith(">") else "left")
    return table


def shown_rows(heights: Sequence[int], max_lines: int) -> int:
    """Returns how many rows fit into ``max_lines``, given each row's height in lines.

    If some don't fit, one line is reserved for "and N more". The first row is always shown.
    """
    if sum(heights) <= max_lines:
        return len(heights)
    return max(1, sum(total < max_lines for total in accumulate(heights)))


def section(title: str, body: RenderableType) -> RenderableType:
    """A bold title below an empty line, and its indented body."""
    return Group(Text(f"\n{title}", style="bold"), Padding(body, (0, 0, 0, 2)))


def verdict_line(summary: RunSummary, marks: Marks, words: str) -> Text:
    """The words of a verdict, with the symbol and the colour of the run's outcome."""
    tone = outcome_of(summary).tone
    return Text(f"{marks.of(tone)} {words}", f"bold {COLOURS[tone]}")
