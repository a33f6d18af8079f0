"""Renders the bids and results of a run's bond auctions for the terminal.

A scenario may reproduce a real auction. Each figure that chainsim computed, such as a bid's yield,
is then shown beside the one that the central bank published, and the row is marked equal or not.

Amounts are in millions, as published. A narrow terminal omits columns, so that no number is cut.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table, section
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
"""Figure name -> column heading. Other figures get no column, but are compared too."""
PUBLISHED: Final = "bank's"
"""The heading of a column with the central bank's published figures."""

_NO_FIGURE: Final = Figure(ours="")


def auction_sections(auctions: Sequence[Auction], good: str, bad: str) -> Iterator[RenderableType]:
    """Yields a section for each auction or, if there are many, for a few notable ones.
    ``good`` and ``bad`` are the symbols for equal and for differing figures."""
    if len(auctions) > MAX_DETAILED_AUCTIONS:
        notable = [auction for auction in auctions if not auction.is_routine]
        auctions = sorted(notable, key=lambda auction: not auction.differing)[
            :MAX_DETAILED_AUCTIONS
        ]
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
        """Builds the table of bids, and drops the least needed columns until it fits ``width``."""
        bids = self.auction.rows
        names = [name for name in SHOWN if any(name in bid.figures for bid in bids)]
        has_lapsed = any(bid.outcome == "lapsed" for bid in bids)
        compared = self.auction.compared > 0
        rows = [self._cells(bid, names, has_lapsed=has_lapsed, compared=compared) for bid in bids]
        sizes = {key: max(len(key[0]), *(len(row[key]) for row in rows)) for key in rows[0]}
        # The columns that may be dropped, in that order. Published figures may go if they all
        # equal the computed ones, because each row's mark says so too.
        spare = [(heading, "") for heading in ("amount", "price", "bidder")]
        if compared:
            spare += [(PUBLISHED, name) for name in reversed(names) if not self._differs(name)]
        while spare and sum(sizes.values()) + len(sizes) - 1 > width:
            sizes.pop(spare.pop(0), None)
        table = borderless_table(*(name if name == "bidder" else f">{name}" for name, _ in sizes))
        table.padding = (0, 2 if sum(sizes.values()) + 2 * len(sizes) <= width else 1, 0, 0)
        for column in table.columns:
            column.overflow = "fold"
            column.style = "dim" if column.header == PUBLISHED else ""
        for cells in rows:
            table.add_row(*(cells[key] for key in sizes))
        return table

    def _differs(self, name: str) -> bool:
        return any(row.figures.get(name, _NO_FIGURE).equal is False for row in self.auction.rows)

    def _cells(
        self, row: AuctionRow, names: list[str], *, has_lapsed: bool, compared: bool
    ) -> dict[tuple[str, str], Text]:
        """Returns a bid's cells by (column heading, figure name); the name is "" for no figure."""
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
            judged = [figure.equal for figure in figures.values() if figure.equal is not None]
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
