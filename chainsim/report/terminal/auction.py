"""Renders an auction's computed figures next to the published ones.

Amounts are in millions, as published. A narrow terminal omits columns, so that no number is cut.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import grid, section
from chainsim.results.values.money.market import (
    MAX_DETAILED_AUCTIONS,
    Auction,
    AuctionRow,
    Figure,
)
from chainsim.support.text.quantities import grouped

RUNNING_AVERAGE: Final = "wtd_avg_yield_pct"
SHOWN: Final[dict[str, str]] = {
    "bid_yield_pct": "yield %",
    RUNNING_AVERAGE: "w.avg %",
    "realised_pkr_m": "realised",
    "accrued_pkr_m": "accrued",
}
"""The headings of the figures that get a column; the others are compared too."""
PUBLISHED: Final = "bank's"

_NO_FIGURE: Final = Figure(ours="")


def auction_sections(auctions: Sequence[Auction], good: str, bad: str) -> Iterator[RenderableType]:
    """A section for each auction or, if there are many, for a few notable ones."""
    if len(auctions) > MAX_DETAILED_AUCTIONS:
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
                + ", ".join(f"{name} {grouped(value)}" for name, value in auction.totals.items())
            )
        for remark in auction.remarks():
            yield Text(remark, style="yellow")
        if auction.rows:
            yield self._table(options.max_width)
        if any(RUNNING_AVERAGE in row.figures for row in auction.rows):
            heading = SHOWN[RUNNING_AVERAGE]
            yield Text(f"{heading} is the running average over the amounts bid.", style="dim")
        if auction.source and auction.compared:
            yield self._comparison()

    def _table(self, width: int) -> Table:
        bids = self.auction.rows
        names = [name for name in SHOWN if any(name in it.figures for it in bids)]
        has_lapsed, compared = any(it.outcome == "lapsed" for it in bids), self.auction.compared > 0
        rows = [self._cells(it, names, has_lapsed=has_lapsed, compared=compared) for it in bids]
        sizes = {key: max(len(key[0]), *(len(it[key]) for it in rows)) for key in rows[0]}
        # The mark of a row also says that its figures equal the published ones.
        spare = [(it, "") for it in ("amount", "price", "bidder")]
        spare += [(PUBLISHED, it) for it in reversed(names) if compared and not self._differs(it)]
        while spare and sum(sizes.values()) + len(sizes) - 1 > width:
            sizes.pop(spare.pop(0), None)
        table = grid(*(name if name == "bidder" else f">{name}" for name, _ in sizes))
        table.padding = (0, 2 if sum(sizes.values()) + 2 * len(sizes) <= width else 1, 0, 0)
        for column in table.columns:
            column.overflow = "fold"
            column.style = "dim" if column.header == PUBLISHED else ""
        for cells in rows:
            table.add_row(*(cells[key] for key in sizes))
        return table

    def _differs(self, name: str) -> bool:
        return any(it.figures.get(name, _NO_FIGURE).equal is False for it in self.auction.rows)

    def _cells(
        self, row: AuctionRow, names: list[str], *, has_lapsed: bool, compared: bool
    ) -> dict[tuple[str, str], Text]:
        """A bid's cells, by the heading of their column and the name of their figure."""
        facts = {"bid": row.bid, "bidder": row.bidder, "price": row.price}
        facts |= {"amount": grouped(row.amount), "allotted": grouped(row.allotted)}
        if has_lapsed:
            facts["outcome"] = f"{row.outcome} {row.reason}".strip()
        cells = {(heading, ""): Text(text) for heading, text in facts.items()}
        figures = {name: row.figures.get(name, _NO_FIGURE) for name in names}
        for name, figure in figures.items():
            differs = figure.equal is False
            cells[SHOWN[name], name] = Text(grouped(figure.ours), "bold red" if differs else "")
            if compared:
                cells[PUBLISHED, name] = Text("not " * differs + grouped(figure.published or ""))
        if compared:
            judged = [is_equal for it in figures.values() if (is_equal := it.equal) is not None]
            cells["", ""] = self._mark(all(judged)) if judged else Text()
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
