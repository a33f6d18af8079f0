"""Checks a run's exported table of settlements against its plan, postings and balances.

It reads the scenario and the CSV export, and imports nothing from ``chainsim.results``.
"""

import csv
import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import timedelta
from itertools import groupby
from pathlib import Path
from typing import Any

from chainsim.chain.export.tables import write_tables
from nodes.ledger import transactions as tx
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from tests.properties.settlement_markets import CURRENCIES

Row = dict[str, Any]
Totals = dict[tuple[str, str], tuple[int, int]]
"""(count, value) by (asset, column)."""

DAY_US = 86_400_000_000
COLUMNS = {
    **dict.fromkeys(("unpaid", "failed", "unsold"), "failed"),
    "on-time": "on_time",
    "late": "late",
    "open": "open",
    "void": None,
}


class Exported:
    """The plan and the exported tables of one run."""

    def __init__(self, scenario: Scenario, folder: Path) -> None:
        keys = Keys(scenario.seed, "fast")
        self.scenario, self.genesis = scenario, make_genesis(scenario, keys)
        steps = submissions(scenario, self.genesis, keys)
        self.plan = [found.body for it in steps if (found := tx.decode(it.operation))]
        self.tables = {
            path.stem: list(csv.DictReader(path.read_text("utf-8-sig").splitlines()))
            for path in write_tables(folder / "chain.sqlite", folder / "csv")
        }
        self.rows = self.tables["settlements"]


def totals(rows: Iterable[Row]) -> Totals:
    """Sums up rows that have the columns of the export. An exchange counts in both currencies."""
    values = defaultdict(list)
    for row in rows:
        if column := COLUMNS[row["outcome"]]:
            legs = [_value(row)]
            if row["kind"] == "trade" and row["delivery_asset"] in {*CURRENCIES} - {legs[0][0]}:
                legs.append((row["delivery_asset"], int(row["quantity"])))
            for asset, value in legs:
                values[asset, column].append(value)
                values[asset, "due"].append(value)
    return {key: (len(own), sum(own)) for key, own in values.items()}


def _value(row: Row) -> tuple[str, int]:
    if row["currency"]:
        return row["currency"], int(row["amount"] or 0)
    return row["delivery_asset"] or row["series"], int(row["quantity"])


def check_one_row_each(run: Exported) -> None:
    """Each planned payment, trade, bid and order has one row, and no holder is paid twice."""
    planned = Counter(filter(None, map(_planned_movement, _with_value(run))))
    listed = Counter(filter(None, map(_listed_movement, run.rows)))
    assert planned == listed, f"missing: {planned - listed}; surplus: {listed - planned}"
    # A seizure can bring securities into a redeemed account, which is then redeemed again.
    paid = Counter(
        (it["kind"], it["series"], it["reference"] or it["settled_us"], it["cash_to"])
        for it in run.rows
        if it["kind"] in ("coupon", "redemption")
    )
    further = Counter(it.cash_account for it in run.genesis.accounts)
    assert not [key for key, count in paid.items() if count > 1 + further[key[-1]]]


def _with_value(run: Exported) -> Iterator[Any]:
    """The plan without the bids and orders that name no series, and so have no price."""
    series = {it.id for it in run.genesis.series}
    series |= {it.id for it in run.plan if isinstance(it, tx.SeriesDefine)}
    auctions = {it.id for it in run.plan if isinstance(it, tx.AuctionOpen) and it.series in series}
    for body in run.plan:
        match body:
            case tx.Bid() | tx.BidReveal() if body.auction not in auctions:
                continue
            case tx.Subscribe() | tx.Tender() if body.amount.asset not in series:
                continue
        yield body


def _planned_movement(body: Any) -> tuple[object, ...] | None:
    match body:
        case tx.Transfer() | tx.PaymentQueue() | tx.ForcedTransfer():
            return body.source, body.target, body.amount.asset, body.amount.amount
        case tx.CashMint():
            return "", body.account, body.amount.asset, body.amount.amount
        case tx.CashBurn() | tx.SecuritiesCancel():
            return body.account, "", body.amount.asset, body.amount.amount
        case tx.DvpPropose():
            return "trade", body.id
        case tx.Bid() | tx.BidReveal():
            return "allotment", body.auction, body.cash_account
        case tx.Subscribe() | tx.Tender():
            kind = "buy-back" if isinstance(body, tx.Tender) else "allotment"
            return kind, body.offer, body.cash_account
    return None


def _listed_movement(row: Row) -> tuple[object, ...] | None:
    match row["kind"]:
        case "transfer" | "payment" | "seizure" | "mint" | "burn":
            return row["cash_from"], row["cash_to"], *_value(row)
        case "trade":
            return "trade", row["reference"]
        case "allotment":
            return "allotment", row["reference"], row["cash_from"]
        case "buy-back":
            return "buy-back", row["reference"], row["cash_to"]
    return None


def check_balances(run: Exported) -> None:
    """The opening balances plus the legs of the settled rows are the final balances."""
    left = Counter[tuple[str, str]]()
    for opening in run.genesis.balances:
        left[opening.account, opening.asset] += opening.amount
    for it in (row for row in run.rows if row["settled_us"]):
        for source, target, asset, amount in (
            (it["cash_from"], it["cash_to"], it["currency"], it["amount"]),
            (it["delivery_from"], it["delivery_to"], it["delivery_asset"], it["quantity"]),
            (it["cash_to"], it["tax_to"], it["currency"], it["tax"]),
        ):
            left[source, asset] -= int(amount)
            left[target, asset] += int(amount)
    for it in run.tables["balances"]:
        left[it["account"], it["asset"]] -= int(it["amount"])
    unexplained = {key: amount for key, amount in left.items() if key[0] and amount}
    assert not unexplained, unexplained


def check_outcomes(run: Exported) -> None:
    """Each outcome agrees with its row's times, and only a compared run blames a fault."""
    for row in run.rows:
        assert bool(row["settled_us"]) == (row["outcome"] in ("on-time", "late")), row
        if row["settled_us"] and row["due_us"]:
            assert (int(row["settled_us"]) > int(row["due_us"])) == (row["outcome"] == "late"), row
        if not (run.scenario.expect.beside and run.scenario.faults):
            assert row["effect"] == row["cause"] == "", row


def check_liquidity(run: Exported, calm: Exported | None) -> None:
    """The exported liquidity is a recount of the postings; ``calm`` is the run without faults."""
    for column, source in (("used", run), ("baseline_used", calm)):
        listed = {
            (it["date"], it["party"], it["currency"]): int(it[column])
            for it in run.tables["liquidity"]
            if it[column] not in ("", "0")
        }
        recounted = _largest_debits(source) if source else {}
        assert listed == recounted, (column, sorted(listed.items() ^ recounted.items()))


def _largest_debits(run: Exported) -> dict[tuple[str, str, str], int]:
    owners, start = _owners(run), run.scenario.calendar.start

    def business_day(passed: int) -> str:
        day = start + timedelta(passed)
        is_closed = day.weekday() > 4 or day in run.genesis.holidays
        return business_day(passed - 1) if is_closed else str(day)

    days = {it["height"]: business_day(int(it["time_us"]) // DAY_US) for it in run.tables["blocks"]}
    debits, largest = Counter(), Counter()
    for _, postings in groupby(run.tables["postings"], lambda it: (it["height"], it["position"])):
        for it in postings:
            if it["asset"] in run.genesis.currencies and it["partition"] != "reserved":
                debits[days[it["height"]], owners[it["account"]], it["asset"]] -= int(it["delta"])
        largest |= debits
    return dict(largest)


def _owners(run: Exported) -> dict[str, str]:
    owners = {it.id: it.owner for it in run.genesis.accounts}
    accepted = {
        (it["height"], it["position"]) for it in run.tables["receipts"] if it["code"] == "OK"
    }
    for it in run.tables["transactions"]:
        if it["type"] == "ACCOUNT_OPEN" and (it["height"], it["position"]) in accepted:
            body = json.loads(it["body"])
            body = body.get("body", body)
            owners[body["id"]] = body["owner"]
    return owners
