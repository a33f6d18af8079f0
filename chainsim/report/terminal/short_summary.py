"""Fits the short summary of a run on one terminal screen, for ``run``, ``replay`` and ``collect``.

From the top, it has the *opening* (a few sentences on what happened), a timeline of the faults, a
table on the scenario's *steps* (its planned actions), a table of figures, and the verdict. An
``Overview`` supplies the texts, and this module decides how many rows there is room for.

Each table shows its worst rows, and counts the rest. Violations, forks and payment defaults keep
their full text, even if the summary then scrolls. A fork's branches are drawn above the verdict.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.report.terminal.fork import branches_view
from chainsim.report.terminal.lanes import timeline_lines
from chainsim.report.terminal.layout import ASCII, UNICODE, shown_rows, verdict_line
from chainsim.report.terminal.stall import render_observations
from chainsim.report.terminal.tables import row_grid, table_view
from chainsim.report.wording.summary.overview import Overview
from chainsim.report.wording.summary.stage_table import stage_tables
from chainsim.report.wording.summary.table import NOUNS, Row, Topic
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import plural

SCREEN_LINES: Final = 23
"""The lines that a terminal of 80x24 shows above its prompt."""
SHARED_LINES: Final = 16
"""The lines that the timeline, the table of steps and the table of figures share."""
OPENING_LINES: Final = 3
"""The lines reserved for the opening. A longer one takes lines from the tables."""
STEP_LINES: Final = 4
"""The maximum height of the table of steps."""
MIN_FIGURE_LINES: Final = 5
"""The lines that the table of steps must leave to the table of figures."""
MAX_STAGES: Final = 8
"""The maximum number of rows in the table of a load's stages."""
DROPPED_FIRST: Final = (Topic.PERFORMANCE, Topic.BACKGROUND_LOAD)
"""The topics whose rows are left out first, to make room for rows on losses and their causes."""


class Fitted(NamedTuple):
    """A table cut to ``height`` lines. If rows are ``left_out``, the last shown row counts them."""

    shown: list[Row]
    left_out: list[Row]
    height: int


class ShortSummary:
    """The short summary of one run, laid out for the width of a console."""

    def __init__(self, summary: RunSummary, overview: Overview, console: Console) -> None:
        self._console: Final = console
        lanes = []
        if overview.timeline:
            lanes = list(timeline_lines(summary, overview.timeline, console))
        fork, marks = overview.story.fork, ASCII if console.options.ascii_only else UNICODE
        self._may_scroll: Final = bool(fork or overview.story.outcome.violated)
        self.verdict: Final = verdict_line(summary, marks, overview.verdict)
        implied = [Text(overview.implied, style="dim")] if overview.implied else []
        stages = [table_view(table, console) for table in stage_tables(summary, MAX_STAGES)]
        free_lines = SHARED_LINES - len(lanes) - self._height(implied)
        # The table of stages is the answer to such a run, but it must not crowd out a loss.
        free_lines = max(free_lines - self._height(stages), min(free_lines, MIN_FIGURE_LINES + 2))
        if not self._may_scroll:  # A long verdict or opening takes its lines from the tables.
            free_lines -= self._height([self.verdict]) - 1
            free_lines -= max(0, self._height([Text(overview.opening)]) - OPENING_LINES)
        steps = self._fit_rows(overview.steps, min(STEP_LINES, free_lines - MIN_FIGURE_LINES))
        figures = self._fit_rows(overview.figures, free_lines - steps.height)
        if any(row.topic is Topic.CAUSE for row in figures.left_out):
            # A cause matters more than the failed steps that follow from it, so keep only one step.
            steps = self._fit_rows(overview.steps, 1)
            figures = self._fit_rows(overview.figures, free_lines - steps.height)
        self.left_out: Final = [*steps.left_out, *figures.left_out]
        """The rows that the summary only counts."""
        digest = "" if self._may_scroll else f"digest {summary.digest[:16]} {marks.dot} "
        self._footer: Final = Text(f"  {digest}--verbose prints everything", style="dim")
        parts: list[Sequence[RenderableType]] = [
            [Text.assemble((summary.scenario, "bold"), f": {overview.setting}"), *implied],
            [Text(overview.opening)] if overview.opening else [],
            lanes,
            stages,
            self._grid(steps.shown),
            self._grid(figures.shown),
            # Failures come last, so that they stay on the screen if the summary scrolls.
            [branches_view(fork, console)] if fork else [],
            [*_stall_clues(summary), *self._grid(overview.findings)],
        ]
        self._parts: Final = [Group(*part) for part in parts if part]

    def before_tables(self) -> Group:
        """Returns the summary without its footer, for ``--verbose``, which prints more below it."""
        return _join_with_gaps([*self._parts, self.verdict], len(self._parts))

    def alone(self, commands: list[Text]) -> tuple[Group, list[Text]]:
        """Returns the summary with its footer, and those of the suggested ``commands`` that fit."""
        parts = [*self._parts, Group(self.verdict, self._footer)]
        gaps = len(self._parts)
        # If the screen is too full, drop all commands but the first, and then empty lines. The
        # summary's own text is never dropped here.
        if not self._may_scroll and self._height([*parts, *commands]) + gaps > SCREEN_LINES:
            commands = commands[:1]
            gaps = min(gaps, SCREEN_LINES - self._height([*parts, *commands]))
        return _join_with_gaps(parts, gaps), commands

    def _height(self, parts: Sequence[RenderableType]) -> int:
        return len(self._console.render_lines(Group(*parts)))

    def _grid(self, rows: Sequence[Row]) -> list[RenderableType]:
        return [row_grid(rows, self._console)] if rows else []

    def _fit_rows(self, rows: list[Row], max_lines: int) -> Fitted:
        """Cuts a table to ``max_lines``, and adds a row such as "and 3 more …" for the rest."""
        label_cells = max((len(row.label) for row in rows), default=0)
        width = max(self._console.width - label_cells - 4, 20)
        heights = [len(Text(row.text).wrap(self._console, width, overflow="fold")) for row in rows]
        count = shown_rows(heights, max_lines)
        shown, left_out = rows[:count], rows[count:]
        figures = [row for row in shown if row.topic in DROPPED_FIRST]
        if figures and any(row.topic in (Topic.LOSS, Topic.CAUSE) for row in left_out):
            # A loss or its cause matters more than a performance figure. So move the last such
            # figure to the end, and try again. Its new topic keeps it from being moved twice.
            others = [row for row in rows if row is not figures[-1]]
            return self._fit_rows([*others, figures[-1]._replace(topic=Topic.NOTE)], max_lines)
        if nouns := Counter(NOUNS[row.topic] for row in left_out):
            counts = [plural(number, f"more {noun}") for noun, number in nouns.items()]
            shown.append(Row("", f"and {', '.join(counts)}"))
        return Fitted(shown, left_out, sum(heights[:count]) + bool(left_out))


def _join_with_gaps(parts: Sequence[RenderableType], gaps: int) -> Group:
    """The parts, with an empty line before each of the last ``gaps`` ones."""
    body: list[RenderableType] = []
    for index, part in enumerate(parts):
        if index and index >= len(parts) - gaps:
            body.append(Text())
        body.append(part)
    return Group(*body)


def _stall_clues(summary: RunSummary) -> Iterator[RenderableType]:
    """Yields what was observed while the network made no progress. With a user's own protocol,
    chainsim often can't determine the cause of such a stall, and these are the only clues."""
    violation = summary.first_violation
    if violation and violation.stall and violation.stall.observations:
        yield Padding(Text(violation.stall.activity), (0, 0, 0, 2))
        yield render_observations(violation.stall.observations)
