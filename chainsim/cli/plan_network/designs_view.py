"""Prints the table of ``chainsim designs`` row by row, with a progress bar between the rows.

The first rows are printed before the later answers are known, so the columns have fixed widths.
Rows in which all designs tie are kept for the end.
"""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Final, Self

from rich.table import Column, Table
from rich.text import Text

from chainsim.cli.common import output
from chainsim.cli.common.progress import LINE_NS, Show, progress_display
from chainsim.studies.designs.memo.wording import LEGEND, Memo, TableRow, slow_search_warning
from chainsim.studies.designs.study import Stage
from chainsim.studies.designs.values import QuestionRow

WIDTH: Final = 80
MIN_HEADING_WIDTH: Final = 24
MAX_CELL_WIDTH: Final = 23
"""The width of a design's column, including its mark."""
MARK: Final = " * "
STAGES: Final = {
    Stage.SEATS: "counting seats",
    Stage.ATTACKS: "trying attacks",
    Stage.SEARCH: "searching for the worst outages",
    Stage.RUNS: "running the outages in full",
}


class DesignsView:
    """The terminal's output. ``memo_so_far`` words the results that exist. A view that ``is_quiet``
    shows only progress and warnings. Leaving its ``with`` block removes the progress bar."""

    def __init__(self, memo_so_far: Callable[[], Memo], *, is_quiet: bool) -> None:
        self._memo_so_far: Final = memo_so_far
        self._console: Final = output.console()
        self._console.quiet = is_quiet
        self._labels: Final = memo_so_far().labels
        self._width: Final = min(WIDTH, self._console.width)
        room = (self._width - MIN_HEADING_WIDTH + 1) // len(self._labels)
        self._cell_width: Final = max(2 * len(MARK), min(MAX_CELL_WIDTH, room))
        self._heading_width: Final = max(1, self._width - self._cell_width * len(self._labels))
        self._has_header = False
        self._progress_bar: Final = ExitStack()
        self._show: Show | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._hide_progress()

    def show_progress(self, stage: Stage, done: int, total: int) -> None:
        if self._show is None:
            self._show, _ = self._progress_bar.enter_context(progress_display(100, LINE_NS))
        self._show(done * 100 // max(1, total), f"{STAGES[stage]}: {done} of {total}")

    def _hide_progress(self) -> None:
        """Removes the bar until the next progress, because it would draw over printed rows."""
        self._progress_bar.close()
        self._show = None

    def warn_of_time(self, labels: Sequence[str]) -> None:
        self._hide_progress()
        output.note(f"warning: {slow_search_warning(labels)}")

    def print_designs(self) -> None:
        """Prints how the designs differ."""
        table = Table.grid(
            Column(style="bold", max_width=self._width // 4, overflow="fold"),
            Column(overflow="fold"),
            padding=(0, 2, 0, 0),
        )
        for label, description in self._memo_so_far().designs():
            table.add_row(Text(label), Text(description))
        self._print(table)

    def print_row(self, row: QuestionRow) -> None:
        """Prints a question's answers, unless they tie."""
        if row.is_tie:
            return
        self._hide_progress()
        if not self._has_header:
            self._print(Text())
            self._print_header(f"* {LEGEND}")
            self._has_header = True
        self._print_cells(self._memo_so_far().question_row(row))

    def print_conclusion(self) -> None:
        """Prints the ties, the shared outages, the notes, and which design is best at what."""
        memo = self._memo_so_far()
        if ties := [row for row in memo.question_rows() if row.is_tie]:
            self._print_ties(ties)
        for caption, outages in memo.outage_tables():
            self._print(Text(f"\n{caption}", "bold"))
            self._print_header(memo.losses.unit().text)
            for row in outages:
                self._print_cells(row)
        self._print(Text("\n".join(("", *memo.notes())), "dim"))
        self._print(Text(f"\n{memo.headline()}", "bold"))
        for labels, strength in memo.strengths():
            self._print(Text.assemble((labels, "bold"), f" {strength}"))

    def _print_ties(self, ties: Sequence[TableRow]) -> None:
        """Prints an answer that all designs share once, and the others in the designs' columns."""
        self._print(Text("\nNo difference", "bold"))
        table = Table.grid(Column(min_width=self._heading_width + 1), Column(overflow="fold"))
        unlike = []
        for row in ties:
            if len({cell.text for cell in row.cells}) == 1:
                table.add_row(Text(row.brief), Text(f"  {row.cells[0].text}"))
            else:
                unlike.append(row)
        if table.row_count:
            self._print(table)
        if unlike:
            self._print_header("")
        for row in unlike:
            self._print_cells(row)

    def _print_header(self, corner: str) -> None:
        self._print_line(corner, [(label, False) for label in self._labels], "bold")

    def _print_cells(self, row: TableRow) -> None:
        self._print_line(row.brief, [(cell.text, cell.is_marked) for cell in row.cells])

    def _print_line(self, heading: str, cells: Sequence[tuple[str, bool]], style: str = "") -> None:
        """Prints one row of the table. Each cell is a text, and whether it is marked as best."""
        table = Table.grid(Column(width=self._heading_width, overflow="fold"))
        texts = [Text(heading, style)]
        for text, is_marked in cells:
            table.add_column(width=len(MARK))
            table.add_column(width=self._cell_width - len(MARK), overflow="fold")
            texts.append(Text(MARK if is_marked else "", "green"))
            texts.append(Text(text, "green" if is_marked else style))
        table.add_row(*texts)
        self._print(table)

    def _print(self, part: Table | Text) -> None:
        self._console.print(part, width=self._width)
