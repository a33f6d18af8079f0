"""The verb (scenario action) ``issue``: creates cash, a commodity or debt.

An issue depends on earlier ones, so ``scenarios.verbs.issues`` expands all those of a run.
"""

from typing import Final

from nodes.ledger import transactions as tx
from scenarios.verbs.declaration import Sent, VerbKind

ISSUE: Final = VerbKind(
    name="issue",
    noun="issue",
    subject="AMOUNT",
    required=("to",),
    optional=("by", "price", "rate", "pay_from", "reference"),
    example="{amount} to {payer}",
    transactions=(
        Sent(tx.OfferOpen, "of debt"),
        Sent(tx.Subscribe, "of debt: the buyer"),
        Sent(tx.CommodityMint, "of a commodity"),
        Sent(tx.CashMint, "of cash"),
    ),
    owner=lambda planning, verb: planning.issues.issuer(verb),
    parts=lambda planning, request: planning.issues.parts(*request),
    settlements=("allotment", "auction", "mint"),
)
