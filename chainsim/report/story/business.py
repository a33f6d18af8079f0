"""Says what business a run did: what settled, and what only the faults let through."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from typing import Final

from chainsim.report.wording import money as wording
from chainsim.results.values.highlights import Highlights, VerbBusiness
from chainsim.results.values.money.obligations import Kind
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import scope
from chainsim.support.text.prose import MAX_NAMED
from chainsim.support.text.quantities import plural
from chainsim.support.text.refusals import refusal
from nodes.ledger.transactions import TRANSFERS
from nodes.ledger.values.codes import E_CAP, E_DUP, E_FREE_BAL, E_FUNDS, E_NONCE, OK
from scenarios.verbs.table import VERBS

MAX_REASONS: Final = 5

NOUNS: Final[dict[Kind, str]] = {
    "allotment": "sale",
    "auction": "auction",
    "refund": "refund",
    "trade": "trade",
    "coupon": "coupon",
    "claim": "coupon claim",
    "redemption": "redemption",
    "buy-back": "buy-back",
    "seizure": "seizure",
    "mint": "minting",
    "burn": "withdrawal",
    "payment": "queued payment",
    "transfer": "transfer",
}
"""The noun for each kind of business."""
CASH_ISSUE: Final = "cash issue"

STEP_NOUNS: Final = {
    **dict.fromkeys(TRANSFERS, "transfer"),
    "PAYMENT_QUEUE": "payment",
    "FREEZE": "freeze",
    "FORCED_TRANSFER": "seizure",
    "PARTY_BAR": "market ban",
    "BID": "bid",
    "BID_REVEAL": "revealed bid",
    "AUCTION_ALLOT": "allotment",
    "AUCTION_SETTLE": "auction settlement",
    "COMMODITY_MINT": "commodity minting",
    "COMMODITY_REDEEM": "commodity withdrawal",
    "DVP_PROPOSE": "trade",
    "DVP_SETTLE": "trade settlement",
    "VALIDATOR_UPDATE": "membership change",
}
_FITS: Final = {
    E_FREE_BAL: "had enough funds",
    E_FUNDS: "had enough funds",
    E_CAP: "fitted under a cap",
}
"""The refusals that depend on other business, and are no ban that a step could evade."""


def counted(count: int, noun: str) -> str:
    """``an auction`` or ``3 auctions``."""
    if count != 1:
        return plural(count, noun)
    return f"{'an' if noun[0] in 'aeiou' else 'a'} {noun}"


def noun_of(types: Iterable[str]) -> str:
    """The noun that some types of transaction share, or else ``request``."""
    nouns = {STEP_NOUNS.get(type_, "request") for type_ in types}
    return nouns.pop() if len(nouns) == 1 else "request"


def _steps(types: list[str], summary: RunSummary) -> str:
    """Count steps of these types, by their verb if they share a type that only one verb sent."""
    highlights = summary.highlights or Highlights()
    parts = [part for part in highlights.steps or () if {part.type} == set(types) and part.verb]
    count = sum(tally.count for tally in highlights.receipts if tally.type in types)
    if len({part.verb for part in parts}) == 1 and sum(part.count for part in parts) == count:
        return counted(len(types), VERBS[parts[0].verb].noun)
    return counted(len(types), noun_of(types))


def verb_noun(verbs: Container[VerbBusiness], kind: Kind, series: str) -> str:
    """The noun of the verb that asked for some settlements; empty unless verbs asked for all."""
    nouns = (verb.noun for verb in VERBS.values() if kind in verb.settlements)
    return next(nouns, "") if VerbBusiness(kind, series) in verbs else ""


def settled(summary: RunSummary, *, is_doubtful: bool) -> Iterator[str]:
    """Yield clauses on what settled on time or, without settlements, on the requests. The table
    of settlements says what kinds of business these were."""
    money = summary.money
    work = summary.transactions
    if not money.totals and (offered := max(work.offered, work.submitted, work.final)):
        yield f"{work.final:,} of {plural(offered, 'request')} got a final answer"
    if not (count := money.count("on_time")):
        return
    totals = [total for total in money.details.totals if total.outcome == "on-time"]
    cash = {line.asset: line.on_time for line in money.totals if line.asset not in money.units}
    worth = wording.in_assets(money, cash) or wording.values(money, "on_time", wording.MAX_ASSETS)
    if any(cash.values()) and any(not total.currency for total in totals):
        worth += " in cash"
    elif count > 1 and any(it.kind in ("mint", "burn") or not it.currency for it in totals):
        worth = f"a turnover of {worth}"  # "in all" would read as the asset's supply
    elif count > 1:
        worth += " in all"
    doubt = "by a record that may not stand, " if is_doubtful else ""
    if summary.fork:
        doubt = f"{scope(summary.fork)}, "
    yield f"{doubt}{plural(count, 'item')} of business settled on time: {worth}"


def extended_sales(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the auctions and offers that stayed open after their planned close."""
    sales = summary.settlement
    clauses = [auction.extension for auction in sales.auctions if auction.extension]
    clauses += map(str, sales.extended_offers or ())
    yield from clauses[:MAX_NAMED]


def reversals(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the steps that only the run without faults refused, if all are on record."""
    changes = summary.changes
    if not changes or len(changes.receipts) < changes.receipt_count:
        return
    let_through: dict[str, list[str]] = {}
    for step in changes.receipts:
        if {step.disturbed, step.undisturbed} & {E_DUP, E_NONCE}:
            continue
        if step.disturbed == OK and step.undisturbed.startswith("E_"):
            let_through.setdefault(step.undisturbed, []).append(step.type)
    for code, types in list(let_through.items())[:MAX_REASONS]:
        what = _steps(types, summary)
        them = "it" if len(types) == 1 else "them"
        if code in _FITS:
            yield f"{what} {_FITS[code]} only with the faults"
            continue
        yield f"the ledger accepted {what} only with the faults"
        yield f"without the faults, the ledger refused {them} because {refusal(code)}"
