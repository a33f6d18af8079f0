"""The nouns by which a run's summary calls settlements and transactions.

*Business* is what parties do with assets, such as trades and coupon payments. A *verb* is an action
in a scenario, such as ``pay``, that sends all the transactions that it needs.
"""

from collections.abc import Container, Iterable
from typing import Final

from chainsim.results.values.highlights import VerbBusiness
from chainsim.results.values.money.obligations import Kind
from chainsim.results.values.money.setbacks import Business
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
    "debt": "debt",
}
"""The noun for each kind of business."""
CASH_ISSUE: Final = "cash issue"
"""The noun for a verb's minting of cash, as opposed to securities or a commodity."""


def counted(count: int, noun: str) -> str:
    """Returns the noun with its article or count: ``an auction`` or ``3 auctions``."""
    if count != 1:
        return plural(count, noun)
    return f"{'an' if noun[0] in 'aeiou' else 'a'} {noun}"


def business_noun(business: Business) -> str:
    """Returns the noun for a group of deals, such as ``auction``."""
    if business.is_income:
        return "income payment"
    return NOUNS["auction" if business.is_auction else business.kind]


def noun_of(types: Iterable[str]) -> str:
    """Returns the noun that all these transaction types share, or else ``request``."""
    nouns = {tx.NOUNS.get(type_, "request") for type_ in types}
    return nouns.pop() if len(nouns) == 1 else "request"


def verb_noun(verbs: Container[VerbBusiness], kind: Kind, series: str) -> str:
    """Returns the noun of the verb that makes settlements of this kind. It is empty unless the kind
    and series are in ``verbs``, which has the business that only verbs asked for."""
    nouns = (verb.noun for verb in VERBS.values() if kind in verb.settlements)
    return next(nouns, "") if VerbBusiness(kind, series) in verbs else ""
