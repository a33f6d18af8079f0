"""The market view's box of the figures that contracts declare with ``@figure``."""

from collections import defaultdict
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import boxes
from chainsim.dashboard.panels.market.boxes import Column, Contents, Rows, paragraph
from chainsim.dashboard.panels.rows import row, span

CHART_CELLS: Final = 40


def contracts(scene: Scene, width: int, height: int) -> Rows:
    """Draws a row with a chart for each figure or, if those don't fit, a list for each contract."""
    figures, problem, until_us = scene.read_contracts()
    values = Column("now", [str(figure) for figure in figures.values()], "strong")
    needed = 3 + max(map(cell_len, figures), default=0) + values.width + CHART_CELLS
    if problem:
        entries = [[line] for line in paragraph(problem, "bad", width)]
    elif len(figures) < height and needed <= width:
        names = [row(" ", span(name, "lead")) for name in figures]
        charts = [
            row(*boxes.small_chart(figure.history, until_us, CHART_CELLS), " ")
            for figure in figures.values()
        ]
        _, entries = boxes.table(names, [values], needed, charts)
    else:
        lists = defaultdict(list)
        for name, value in zip(figures, values.cells, strict=True):
            contract, _, method = name.rpartition(".")
            lists[contract].append(f"{method} {value}")
        entries = [entry for each in lists.items() for entry in _listed(*each, width)]
    return boxes.box("contracts", Contents(entries, len(entries)), width, height, scene.page)


def _listed(contract: str, figures: list[str], width: int) -> list[Rows]:
    """Entries that each name a contract, and as many of its figures as fit into one row."""
    lines = [f"{contract}: {figures[0]}"]
    for figure in figures[1:]:
        if cell_len(longer := f"{lines[-1]} · {figure}") <= width - 2:
            lines[-1] = longer
        else:
            lines.append(f"{contract}: {figure}")
    return [paragraph(line, "", width) for line in lines]
