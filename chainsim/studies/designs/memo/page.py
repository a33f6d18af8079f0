"""Renders the page of a comparison of designs, in the largest type that fits one sheet of A4.

CSS can't shrink a page to fit, and the page may run no script. So its printed height is estimated
from the length of its texts, for a wide font. All lengths are in CSS pixels.
"""

from collections.abc import Sequence
from math import ceil
from typing import Final

from chainsim._version import __version__
from chainsim.report.drawing.templates import environment
from chainsim.studies.designs.memo.wording import LEGEND, Memo, TableRow

SHEET_WIDTH: Final = 688
SHEET_HEIGHT: Final = 1030
"""The part of A4 inside the margins of the style sheet."""
FONT_SIZES: Final = (12, 11.5, 11, 10.5, 10, 9.5, 9, 8.5, 8, 7.5)
"""Smaller type would be unreadable, so a page that is still too long takes a second sheet."""
LETTER_WIDTH: Final = 0.5
LINE_HEIGHT: Final = 1.38
"""The average width of a letter, and the height of a line, as multiples of the font's size."""
FIXED_LINES: Final = 15
"""The headings, margins and standing notes of the template, in lines."""
CAPTION_LINES: Final = 3
"""The caption and the header of a table of outages."""
ROW_PADDING_LINES: Final = 0.3


def page_of(memo: Memo) -> str:
    """The HTML page."""
    questions, outages = memo.question_rows(), memo.outage_tables()
    rows = (*questions, *(row for _, table in outages for row in table))
    commands = (cell.command for row in rows for cell in row.cells)
    fitting = (size for size in FONT_SIZES if _height(memo, rows, size) <= SHEET_HEIGHT)
    templates = environment("chainsim.studies.designs.memo", "chainsim.studies.stress.page")
    return templates.get_template("designs.html").render(
        memo=memo,
        questions=questions,
        outages=outages,
        commands=list(dict.fromkeys(filter(None, commands))),
        heading_percent=_heading_percent(len(memo.labels)),
        printed_font_size=next(fitting, FONT_SIZES[-1]),
        legend=LEGEND,
        version=__version__,
    )


def _heading_percent(design_count: int) -> int:
    """The share of a table's width that the rows' headings take."""
    return 100 - min(22 * design_count, 72)


def _height(memo: Memo, rows: Sequence[TableRow], font_size: float) -> float:
    """An estimate of the page's printed height."""

    def lines(text: str, percent: float = 100) -> int:
        """The lines that a text needs in a column with that share of the sheet's width."""
        return ceil(len(text) * LETTER_WIDTH * font_size / (SHEET_WIDTH * percent / 100))

    heading_percent = _heading_percent(len(memo.labels))
    cell_percent = (100 - heading_percent) / len(memo.labels)
    total = float(FIXED_LINES + CAPTION_LINES * len(memo.outage_tables()) + lines(memo.protocols()))
    total += sum(lines(text) for text in (*map(" ".join, memo.strengths()), *memo.notes()))
    total += sum(max(lines(label, 25), lines(text, 70)) for label, text in memo.designs())
    for row in rows:
        heights = [lines(f"{row.full} {row.hint}", heading_percent)]
        for cell in row.cells:
            heights.append(sum(lines(" ".join(answer), cell_percent) for answer in cell.answers))
        total += max(heights) + ROW_PADDING_LINES
    return total * LINE_HEIGHT * font_size
