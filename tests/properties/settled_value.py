"""Recounts the settled value from a run's exported transactions, receipts and postings.

It follows the kinds of docs/reference/figures.md, and imports nothing from chainsim. The
markets have one currency and no tax, and the id of an account begins with that of its owner.
"""

import csv
import json
from collections import Counter, defaultdict
from pathlib import Path

CASH, ISSUER = "USD", "ministry/cash"
WITH_ISSUER = ("AUCTION_SETTLE", "OFFER_SETTLE", "COUPON_PAY", "REDEEM")
"""The types whose value is what the issuer gets or pays. A refund never reaches the issuer."""


def _rows(folder: Path, table: str) -> list[dict]:
    with (folder / f"{table}.csv").open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))


def _owner(account: str) -> str:
    return account.partition("/")[0]


def settled_value(folder: Path) -> Counter[str]:
    """The gross cash, and the securities that moved without cash, in minor units by asset."""
    postings = defaultdict(list)
    for row in _rows(folder, "postings"):
        postings[row["height"], row["position"]].append(row)
    bodies = {
        (row["height"], row["position"]): row["body"] for row in _rows(folder, "transactions")
    }
    proposals, total = {}, Counter()
    for receipt in _rows(folder, "receipts"):
        if receipt["code"] != "OK":
            continue
        place, kind = (receipt["height"], receipt["position"]), receipt["type"]
        body = json.loads(bodies[place])["body"] if place in bodies else {}
        cash = [row for row in postings[place] if row["asset"] == CASH]
        if kind == "DVP_PROPOSE":
            proposals[body["id"]] = body
        elif kind == "DVP_SETTLE":
            trade = proposals[body.get("id") or json.loads(receipt["data"])["dvp"]]
            total[CASH] += trade["payment"]["amount"]["amount"] + _claim(trade, cash)
        elif kind in WITH_ISSUER:
            total[CASH] += abs(sum(int(row["delta"]) for row in cash if row["account"] == ISSUER))
        elif kind in ("TRANSFER", "FORCED_TRANSFER") and not _is_move(body):
            total[body["amount"]["asset"]] += body["amount"]["amount"]
    return +total


def _is_move(transfer: dict) -> bool:
    """Whether a transfer only takes a holding to another custodian, and so changes no owner."""
    return _owner(transfer["source"]) == _owner(transfer["target"])


def _claim(trade: dict, cash: list[dict]) -> int:
    """The coupons that the seller passes on: what it pays from its free cash."""
    seller = _owner(trade["delivery"]["source"])
    free = (row for row in cash if _owner(row["account"]) == seller and row["partition"] == "free")
    return trade["payment"]["amount"]["amount"] - sum(int(row["delta"]) for row in free)
