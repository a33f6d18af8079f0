"""The rows and tables that the terminal and the pages both show."""

from __future__ import annotations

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
    """A refusal at a limit on holders."""
    CAUSE = auto()
    DIVERGENCE = auto()
    WARNING = auto()
    NOTE = auto()
    ROUTINE = auto()
    """A note that says nothing of harm."""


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
"""The noun by which a short summary counts the rows that it leaves out."""


class Row(NamedTuple):
    """A labelled fact."""

    label: str
    text: str
    topic: Topic = Topic.NOTE
    style: Style = ""


class Cell(NamedTuple):
    """A cell with a style, or with a number that ``summary.json`` has at the dotted ``path``."""

    text: str
    style: Style = ""
    path: str = ""
    value: int | None = None


class Table(NamedTuple):
    """A table of plain texts, which may have several lines. One without rows is not shown."""

    title: str
    columns: Sequence[str]
    """The headings. One that begins with ">" is that of a column of numbers or times."""
    rows: Sequence[Sequence[Cell | str]]
    note: str = ""
    """A line below the table, such as the number of the rows that it leaves out."""
    page_only: Sequence[str] = ()
    """The columns for which a terminal has no room."""
    times_us: Sequence[int] = ()
    """For each row, the moment that a page offers to show in its diagram."""


def left_out(count: int, remedy: str = "") -> str:
    """The note of a table that lacks ``count`` rows; empty if it is complete."""
    if count <= 0:
        return ""
    return f"and {count:,} more; {remedy}" if remedy else f"and {count:,} more"
