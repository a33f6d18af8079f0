"""The types of the rows and tables in a run's summary, which the terminal and HTML pages lay
out."""

from collections.abc import Sequence
from enum import Enum, auto
from typing import Final, Literal, NamedTuple

Style = Literal["", "good", "warning", "bad", "dim"]


class Topic(Enum):
    """The subject of a summary row. Outputs select rows by it, never by their label or text."""

    STEP = auto()
    EXPECTATION = auto()
    LOAD = auto()
    """The answer to a load test."""
    BACKGROUND_LOAD = auto()
    """A steady load that the network kept up with, beside other business."""
    PERFORMANCE = auto()
    LOSS = auto()
    REFUSAL = auto()
    """A purchase that the ledger refused because of a limit on a series' holders."""
    CAUSE = auto()
    DIVERGENCE = auto()
    """A validator that miscalculated the ledger's state."""
    WARNING = auto()
    NOTE = auto()
    ROUTINE = auto()
    """A note that reports no harm, such as a hint."""


NOUNS: Final = {
    Topic.STEP: "step",
    Topic.EXPECTATION: "expectation",
    Topic.LOAD: "load",
    Topic.BACKGROUND_LOAD: "figure",
    Topic.PERFORMANCE: "figure",
    Topic.LOSS: "amount",
    Topic.REFUSAL: "refusal",
    Topic.CAUSE: "cause",
    Topic.DIVERGENCE: "divergence",
    Topic.WARNING: "warning",
    Topic.NOTE: "note",
    Topic.ROUTINE: "note",
}
"""The noun for each topic. A short summary uses it to count omitted rows: "2 more warnings"."""


class Row(NamedTuple):
    """One line of a summary: a short label, such as ``finality``, and the text beside it."""

    label: str
    text: str
    topic: Topic = Topic.NOTE
    style: Style = ""


class Cell(NamedTuple):
    """A table cell with a style. If it shows a number from ``summary.json``, ``value`` is that
    number, and ``path`` is its dotted path in the file."""

    text: str
    style: Style = ""
    path: str = ""
    value: int | None = None
    block: int | None = None
    """The height of a block, to which the report links the text."""


class Table(NamedTuple):
    """A table of plain texts, which may have several lines. One without rows is not shown."""

    title: str
    columns: Sequence[str]
    """The headings. A leading ">" marks a column of numbers or times."""
    rows: Sequence[Sequence[Cell | str]]
    note: str = ""
    """A line below the table, such as the number of the rows that it leaves out."""
    page_only: Sequence[str] = ()
    """The headings of the columns that only HTML pages show, since a terminal has no room."""
    times_us: Sequence[int] = ()
    """For each row, a time of the run. An HTML page links the row to that moment in its diagram."""


def left_out(count: int, remedy: str = "") -> str:
    """Returns the note for a table that omits ``count`` rows; empty if it is complete. ``remedy``
    tells the reader how to see them."""
    if count <= 0:
        return ""
    return f"and {count:,} more; {remedy}" if remedy else f"and {count:,} more"
