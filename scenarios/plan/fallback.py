"""Rewrites a planned purchase so that the buyer's second account pays for it.

The plan names that account as the step's ``fallback``, for when the usual one lacks the money.
"""

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.workload.base import Submission


def paid_by_fallback(step: Submission) -> tx.Transaction:
    """The proposal, bid or order of a step that has a ``fallback``, with that cash account."""
    transaction = tx.decode(step.operation)
    assert transaction is not None
    assert step.fallback is not None
    body, account = transaction.body, step.fallback.named_account
    if isinstance(body, tx.DvpPropose):
        payment = replace(body.payment, source=account)
        return replace(transaction, body=replace(body, payment=payment))
    assert isinstance(body, tx.Bid | tx.Subscribe)
    return replace(transaction, body=replace(body, cash_account=account))
