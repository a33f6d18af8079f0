"""The box of the contracts view, with each contract's tables, holds and debts.

They are laid out as ``chainsim show`` does it. All are cut to the same number of rows, as many as
fit the box, so a frame never reads the rest of a long table.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from rich.cells import cell_len

from chainsim.chain.browse.layout import GAP, Screen, Section, text_lines
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import boxes
from chainsim.dashboard.panels.market.boxes import Contents, Rows
from chainsim.dashboard.panels.market.prices import ledger_note
from chainsim.dashboard.panels.rows import row, span
from chainsim.dashboard.sentences.situation import short_time
from chainsim.support.text.columns import column_widths

if TYPE_CHECKING:
    from chainsim.chain.browse.contract_contents import ContractContents

ROW_LIMITS: Final = (3, 5, 8, 12, 20, 35, 60)
"""The numbers of rows that are tried. If even the first is too many, the box has further pages."""


def contract_tables(scene: Scene, width: int, height: int) -> Rows:
    """Draws the first rows of all tables, and the number of the others."""
    alert = ledger_note(scene, width)
    lines: Rows = []
    contracts = _contents(scene)
    for limit in ROW_LIMITS:
        screens = list(_screens(scene, contracts, limit, width - 2))
        longer = [line for screen in screens for line in _lines(screen, width - 2)]
        fits = len(longer) + len(alert) < height
        if fits or not lines:
            lines = longer
        if not (fits and any(part.omitted for screen in screens for part in screen.sections)):
            break
    contents = Contents([[line] for line in lines], len(lines), alerts=[alert])
    return boxes.box("holds, debts and tables", contents, width, height, scene.page)


def _contents(scene: Scene) -> dict[str, ContractContents]:
    """The contents of each contract, with its overdue debts marked."""
    # A run without contracts must not pay for this import.
    from chainsim.chain.browse.overdue import PassedDeadlines

    index = scene.register.contents
    assert index is not None, "only a run with contracts has this view"
    contracts = {id_: index.of(id_) for id_ in index.ids}
    if any(contents.debts for contents in contracts.values()):
        debts = (entry for entry in scene.market.table.rows if entry.kind == "debt")
        missed = (debt.due.date or debt.due.at_us for debt in debts if debt.outcome == "unpaid")
        deadlines = PassedDeadlines(scene.now_us, scene.today, missed)
        for id_, contents in contracts.items():
            contracts[id_] = contents._replace(debts=list(map(deadlines.judged, contents.debts)))
    return contracts


def _screens(
    scene: Scene, contracts: dict[str, ContractContents], limit: int, width: int
) -> Iterator[Screen]:
    """Yields a screen for each contract, whose title is the contract's id."""
    # A run without contracts must not pay for this import.
    from chainsim.chain.browse.contract_contents import content_sections

    units = scene.model.subjects.units
    for id_, contents in contracts.items():
        sections = content_sections(contents, units, partial(short_time, scene), limit)
        # Holds and debts are money, so they go before the tables, onto the first page.
        tables = len(contents.tables)
        sections = sections[tables:] + sections[:tables]
        yield Screen(id_, [_fitted(section, width) for section in sections])


def _fitted(section: Section, width: int) -> Section:
    """If a table is too wide for its columns, each row names its fields instead."""
    names = [name.lstrip(">") for name in section.columns]
    rows = [list(map(str, cells)) for cells in section.rows]
    widths = column_widths([names, *rows], cell_len)
    if sum(widths) + len(GAP) * (len(widths) - 1) <= width or len(names) <= 2:
        return section
    named = []
    for key, *cells in rows:
        fields = (f"{name}={cell}" for name, cell in zip(names[1:], cells, strict=True))
        named.append((key, ", ".join(fields)))
    return section._replace(rows=named, columns=())


def _lines(screen: Screen, width: int) -> Rows:
    """The lines of one contract. Each table's title names it, since a page may begin anywhere."""
    id_ = screen.title
    sections = [part._replace(title=f"{id_}: {part.title}") for part in screen.sections]
    sections = sections or [Section("", [(f"{id_} has no rows, holds or debts.",)])]
    lines = text_lines(Screen("", sections), width, f":show {id_} --all lists them")
    return [row(span(f" {text}", style)) for text, style in lines if text]
