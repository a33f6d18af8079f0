"""The nouns for kinds of business and of transactions."""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import Final

from chainsim.results.values.highlights import VerbBusiness
from chainsim.results.values.money.obligations import Kind
from chainsim.support.text.quantities import plural
from nodes.ledger import transactions as tx
from scenarios.verbs.table import VERBS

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


def counted(count: int, noun: str) -> str:
    """``an auction`` or ``3 auctions``."""
    if count != 1:
        return plural(count, noun)
    return f"{'an' if noun[0] in 'aeiou' else 'a'} {noun}"


def noun_of(types: Iterable[str]) -> str:
    """The noun that some types of transaction share, or else ``request``."""
    nouns = {tx.NOUNS.get(type_, "request") for type_ in types}
    return nouns.pop() if len(nouns) == 1 else "request"


def verb_noun(verbs: Container[VerbBusiness], kind: Kind, series: str) -> str:
    """The noun of the verb that asked for some settlements; empty unless verbs asked for all."""
    nouns = (verb.noun for verb in VERBS.values() if kind in verb.settlements)
    return next(nouns, "") if VerbBusiness(kind, series) in verbs else ""
