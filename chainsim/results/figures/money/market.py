"""Summarises a chain's auctions and its trades (DvP, delivery versus payment) from its receipts.

If a scenario replays the bids of a real auction, each row shows the ledger's figures beside those
that the central bank published in its *log* of bids.
"""

import csv
from collections import Counter
from collections.abc import Iterable
from datetime import date
from decimal import Decimal
from itertools import chain, dropwhile
from typing import Final

from msgspec import UNSET

from chainsim.checks.results import all_receipts
from chainsim.results.figures.money.auction_delays import AuctionDelays
from chainsim.results.figures.money.queues import QueueMeter
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.money.market import Auction, AuctionRow, Figure, Settlement
from chainsim.support.text.moments import clock_of
from nodes.block import Block
from nodes.ledger.issuance.auction_report import (
    AUCTION_RECEIPT_TYPES,
    AuctionReport,
    BidRow,
    NonCompetitive,
    auction_reports,
)
from nodes.ledger.transactions import types_with_trait
from nodes.ledger.values.receipts import Receipt
from scenarios.market.genesis import decimals_of
from scenarios.schema import Scenario
from scenarios.support.data_files import data_text
from scenarios.workload.auction import Auction as AuctionWorkload

DVP_STEPS: Final[dict[str, str]] = {
    "DVP_PROPOSE": "proposed",
    "DVP_ACCEPT": "accepted",
    "DVP_MATCH": "matched",
    "DVP_SETTLE": "settled",
    "DVP_CANCEL": "cancelled",
    "DVP_EXPIRE": "expired",
}

CANCELLING: Final = types_with_trait("cancels trades")
"""The transaction types that may cancel open trades as a side effect."""

COMPARED: Final = (
    "running_total_pkr_m",
    "realised_pkr_m",
    "cum_realised_pkr_m",
    "bid_yield_pct",
    "wtd_avg_yield_pct",
    "accrued_pkr_m",
    "cum_accrued_pkr_m",
    "realised_final_pkr_m",
    "cum_realised_final_pkr_m",
)
"""Columns that the ledger computes and the central bank publishes, under the log's names."""
CASH: Final = tuple(name for name in COMPARED if "realised" in name or "accrued" in name)


def count_cancelled_trades(receipt: Receipt) -> int:
    """The number of trades that a transaction cancelled as a side effect."""
    return sum(name == "dvp" for name, _ in receipt.data) if receipt.type in CANCELLING else 0


def settlement(scenario: Scenario, blocks: Iterable[Block], tables: Tables) -> Settlement:
    """Summarises the DvP trades and auctions in ``blocks``, given in order of height."""
    steps: Counter[str] = Counter()
    auctions: list[Receipt] = []
    meter = QueueMeter(tables.settlements.opening)
    # A step that was refused and sent again counts once, with its last attempt.
    superseded = (row.position for row in tables.requests.rows if row.is_superseded)
    repeats = {*superseded, *tables.requests.copies}
    # Make a single pass, because there may be a million receipts.
    for receipt in chain.from_iterable(map(all_receipts, blocks)):
        if receipt.code == "OK":
            meter.add(receipt)
        elif (receipt.height, receipt.index) not in repeats:
            meter.refuse(receipt)
        if receipt.type in DVP_STEPS and receipt.code == "OK":
            steps[DVP_STEPS[receipt.type]] += 1
        elif receipt.type in CANCELLING and receipt.code == "OK":
            steps["cancelled"] += count_cancelled_trades(receipt)
        elif receipt.type in AUCTION_RECEIPT_TYPES:
            auctions.append(receipt)
    logs = {
        workload.id: workload.bids
        for workload in scenario.workload
        if isinstance(workload, AuctionWorkload) and isinstance(workload.bids, str)
    }
    clock = clock_of(scenario)
    delays = AuctionDelays(tables.requests, tables.settlements.normal_wait)
    # The day on which each auction settled. With 24-hour days it comes from the clock, because the
    # ledger's own date lags behind after an outage.
    settled_on = {
        row.reference: clock.date(row.settled_us) if clock.is_real else row.ending.day
        for row in tables.obligations
        if row.kind == "allotment" and row.debtor and row.ending and row.settled_us is not None
    }
    return Settlement(
        dvp={step: steps[step] for step in DVP_STEPS.values() if steps[step]},
        queues=meter.result(),
        extended_offers=tuple(delays.extended_offers) or UNSET,
        auctions=tuple(
            delays.added_to(
                _auction(report, logs.get(report.id, ""), settled_on.get(report.id)), report.id
            )
            for report in auction_reports(auctions, decimals_of(scenario))
        ),
    )


def _auction(report: AuctionReport, log: str, settled_on: date | None) -> Auction:
    published = _read_published_bids(log, report) if log else {}
    return Auction(
        series=report.series,
        title=f"{report.id}, {_auction_status_text(report, settled_on)}",
        state=report.status,
        source=f"the central bank's published log ({log})" if log else "",
        rows=(
            *(_row(row, published.get(row.bid_no, {}), report.places) for row in report.rows),
            *(_non_competitive_bid_row(bid, report) for bid in report.without_price),
        ),
        totals=_totals(report),
        unsold=report.unsold,
        currency=report.currency,
    )


def _auction_status_text(report: AuctionReport, settled_on: date | None) -> str:
    """An auction's status and settlement date, for display."""
    due = report.settlement_date
    if report.status != "SETTLED":
        return f"{report.status.lower()}, not settled (due {due})"
    if not report.settled:
        return f"nothing sold (due {due})"
    return f"settled {due}" if settled_on in (None, due) else f"settled {settled_on} (due {due})"


def _read_published_bids(log: str, report: AuctionReport) -> dict[int, dict[str, str]]:
    """Reads a real auction's published bids from the bundled CSV file, by bid number.

    The published cash columns assume that every bid was paid in full. If one was not in this run,
    they aren't comparable from that bid on, so they are dropped there.
    """
    rows = csv.DictReader(data_text(f"{log}-bids.csv").splitlines())
    published = {int(row["bid_no"]): row for row in rows}
    for row in dropwhile(lambda bid: bid.in_full, report.rows):
        for name in CASH:
            published.get(row.bid_no, {}).pop(name, None)
    return published


def _row(row: BidRow, published: dict[str, str], places: int) -> AuctionRow:
    # A scenario may give a logged bid's number to a different bid. So show the published figures
    # only if the amount and the price match too.
    same_amount = published.get("bid_amount_pkr_m") == str(row.bid_amount_pkr_m)
    same = same_amount and published.get("bid_price_per_100") == str(row.bid_price_per_100)
    return AuctionRow(
        bid=str(row.bid_no),
        bidder=row.dealer,
        price=str(row.bid_price_per_100),
        amount=str(row.bid_amount_pkr_m),
        allotted=millions(row.allotted, places),
        figures={
            name: Figure(
                ours=str(getattr(row, name)), published=published.get(name) if same else None
            )
            for name in COMPARED
        },
        outcome=row.outcome.lower(),
        reason=row.reason,
    )


def _non_competitive_bid_row(bid: NonCompetitive, report: AuctionReport) -> AuctionRow:
    """The row of a non-competitive bid, which pays the average or the uniform price."""
    places = report.places
    return AuctionRow(
        bid=str(bid.bid_no),
        bidder=bid.dealer,
        price="cut-off" if report.uniform_price else "average",
        amount=millions(bid.amount, places),
        allotted=millions(bid.allotted, places),
        figures={},
        outcome=bid.outcome.lower(),
        reason=bid.reason,
    )


def _totals(report: AuctionReport) -> dict[str, str]:
    """An auction's totals in millions, followed by its price and its yield in per cent."""
    places = report.places
    totals = {
        "target": millions(report.target, places),
        "accepted": millions(report.accepted, places),
    }
    if unpriced := sum(bid.allotted for bid in report.without_price):
        totals["non-competitive"] = millions(unpriced, places)
    if report.unsold:
        totals["unsold"] = millions(report.unsold, places)
    bids: list[BidRow | NonCompetitive] = [*report.rows, *report.without_price]
    lapsed = sum(bid.allotted for bid in bids if bid.outcome == "LAPSED")
    if lapsed:
        totals["lapsed"] = millions(lapsed, places)
    if report.paid:
        totals["paid"] = millions(report.paid, places)
    if report.accepted and (report.cutoff_e4 or report.by_yield):
        quote = "yield" if report.by_yield else "rate" if report.by_rate else "price"
        totals[f"cut-off {quote}"] = f"{Decimal(report.cutoff_e4).scaleb(-4):f}"
    if (average := report.average_yield_pct) is not None:
        totals["average yield"] = f"{average:f}"
    return totals


def millions(minor: int, places: int = 2) -> str:
    """Minor units as millions with three decimals, rounded half up: ``1913.148``."""
    million: int = 10 ** (6 + places)
    thousandths = (minor * 1000 + million // 2) // million
    return f"{thousandths // 1000}.{thousandths % 1000:03d}"
