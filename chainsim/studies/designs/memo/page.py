"""Renders the page of a comparison of designs."""

from chainsim._version import __version__
from chainsim.report.drawing.templates import environment
from chainsim.studies.designs.memo.wording import LEGEND, Memo


def page_of(memo: Memo) -> str:
    """The HTML page."""
    questions, outages = memo.question_rows(), memo.outage_tables()
    rows = (*questions, *(row for _, table in outages for row in table))
    commands = (cell.command for row in rows for cell in row.cells)
    templates = environment("chainsim.studies.designs.memo", "chainsim.studies.stress.page")
    return templates.get_template("designs.html").render(
        memo=memo,
        questions=questions,
        outages=outages,
        commands=list(dict.fromkeys(filter(None, commands))),
        heading_percent=_heading_percent(len(memo.labels)),
        legend=LEGEND,
        version=__version__,
    )


def _heading_percent(design_count: int) -> int:
    """The share of a table's width that the rows' headings take."""
    return 100 - min(22 * design_count, 72)
