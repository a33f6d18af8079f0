"""Renders an auction's computed figures next to the published ones.

Amounts are in millions, as published. At 80 columns, bidder, price and amount are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
from rich.table import Table
from rich.text import Text

from chainsim.results.settlement_values import (
    MAX_DETAILED_AUCTIONS,
    Auction,
    AuctionRow,
    Figure,
    auction_overview,
)
from chainsim.terminal.layout import grid, section

WIDE: Final = 120
"""The terminal width from which bidder, price and amount are shown."""

SHOWN: Final[dict[str, str]] = {
    "bid_yield_pct": "yield %",
    "wtd_avg_yield_pct": "w.avg %",
    "realised_pkr_m": "realised",
    "accrued_pkr_m": "accrued",
}
"""The headings of the figures that get a column; the others are compared too."""


def auction_sections(auctions: Sequence[Auction], good: str, bad: str) -> Iterator[RenderableType]:
    """A section for each auction. Many auctions share a table, and only a few notable ones get
    a section too."""
    if overview := auction_overview(auctions):
        headings, *rows = overview
        table = grid(*headings[:3], *(f">{name}" for name in headings[3:]))
        table.padding = (0, 1, 0, 0)
        for column in table.columns:
            column.overflow = "fold"
        for row in rows:
            table.add_row(*map(Text, row))
        yield section("Auctions (the report lists all bids)", table)
        notable = [it for it in auctions if not it.is_routine]
        auctions = sorted(notable, key=lambda it: not it.differing)[:MAX_DETAILED_AUCTIONS]
    for auction in auctions:
        title = f"Auction {auction.series}" + (f": {auction.title}" if auction.title else "")
        yield section(title, AuctionView(auction, good, bad))


class AuctionView(msgspec.Struct, frozen=True):
    """Renders an auction's bids and their comparison with the published figures."""

    auction: Auction
    good: str
    bad: str

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        auction = self.auction
        if auction.totals:
            yield Text(
                f"in {auction.unit}: "
                + ", ".join(f"{name} {value}" for name, value in auction.totals.items())
            )
        for remark in auction.remarks():
            yield Text(remark, style="yellow")
        if auction.rows:
            yield self._table(wide=options.max_width >= WIDE)
        if auction.source and auction.compared:
            yield self._comparison()

    def _table(self, *, wide: bool) -> Table:
        names = [name for name in SHOWN if any(name in r.figures for r in self.auction.rows)]
        compared = self.auction.compared > 0
        facts = self._facts(wide=wide)
        table = grid(*(name if name == "bidder" else f">{name}" for name in facts))
        table.padding = (0, 2 if wide else 1, 0, 0)
        for name in names:
            table.add_column(SHOWN[name], justify="right")
            if compared:
                table.add_column("bank's", justify="right", style="dim")
        if compared:
            table.add_column("")
        for row in self.auction.rows:
            table.add_row(*self._cells(row, facts, names, compared=compared))
        return table

    def _facts(self, *, wide: bool) -> tuple[str, ...]:
        """The names of the bid table's columns that describe each bid; fewer if space is short."""
        everything = ("bid", "bidder", "price", "amount", "allotted")
        facts = everything if wide or not self.auction.compared else ("bid", "allotted")
        lapsed = any(row.outcome == "lapsed" for row in self.auction.rows)
        return (*facts, "outcome") if lapsed else facts

    def _cells(
        self, row: AuctionRow, facts: tuple[str, ...], names: list[str], *, compared: bool
    ) -> list[Text]:
        cells = [
            Text(f"{row.outcome} {row.reason}".strip() if fact == "outcome" else getattr(row, fact))
            for fact in facts
        ]
        figures = [row.figures.get(name, Figure(ours="")) for name in names]
        for figure in figures:
            differs = figure.equal is False
            cells.append(Text(figure.ours, style="bold red" if differs else ""))
            if compared:
                cells.append(Text(f"{'not ' if differs else ''}{figure.published or ''}"))
        if compared and any(figure.equal is not None for figure in figures):
            cells.append(self._mark(all(figure.equal is not False for figure in figures)))
        return cells

    def _mark(self, equal: bool) -> Text:
        return Text(self.good, style="green") if equal else Text(self.bad, style="bold red")

    def _comparison(self) -> Text:
        auction = self.auction
        if not auction.differing:
            words = f"{self.good} equal: all {auction.compared} figures are"
        else:
            words = f"{self.bad} {auction.differing} of {auction.compared} figures differ from"
        style = "bold red" if auction.differing else "green"
        return Text(f"{words} those of {auction.source}", style=style)
