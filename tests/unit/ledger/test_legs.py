"""A body's ``legs()`` agree with what the ledger moves. Plans and settlements rely on them."""

from collections import Counter

import pytest

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from tests.sources import ROOT
from tests.unit.ledger.samples import ALL, envelope
from tests.unit.ledger.support import Desk

DECIDED_BY_STATE = tx.types_with_trait("meets obligations") | {
    "CREDIT_DRAW",
    "CREDIT_REPAY",
    "DVP_MATCH",
}
"""The types that move amounts which their bodies don't state."""


@pytest.mark.parametrize(("name", "make"), ALL)
def test_body_declares_the_value_that_it_moves(name, make):
    desk = Desk()
    sender, body, cosigners = make(desk)
    if name in DECIDED_BY_STATE:
        assert not body.legs(), f"{name} has legs(), so the state doesn't decide what it moves"
        return
    request = desk.request(sender, body, cosigners, **envelope(name, body, cosigners))
    outcome = desk.block(request)
    assert outcome.receipts[0].code == OK
    receipts = [*outcome.receipts, *outcome.system_receipts]
    if isinstance(body, tx.PaymentQueue):  # The sample waits for funds.
        funding = tx.CashMint(account=body.source, amount=body.amount)
        receipts += desk.block(desk.request("sbp", funding)).system_receipts
    if isinstance(body, tx.DvpPropose):
        receipts.append(desk.send(body.counterparty, tx.DvpAccept(id=body.id)))
        receipts.append(desk.send(sender, tx.DvpSettle(id=body.id)))

    moved: Counter[tuple[str, str]] = Counter()
    for receipt in receipts:
        for posting in receipt.postings:
            moved[posting.account, posting.asset] += posting.delta
    declared: Counter[tuple[str, str]] = Counter()
    for leg in body.legs():
        if leg.source:
            declared[leg.source, leg.amount.asset] -= leg.amount.amount
        if leg.target:
            declared[leg.target, leg.amount.asset] += leg.amount.amount

    assert declared == moved, f"{name} must declare what it moves in legs()"
    if declared:
        assert body.DEAL, f"{name} has legs, so it needs a DEAL"
    if tx.deal_kind(body) in ("transfer", "seizure", "mint", "burn"):
        assert len(body.legs()) == 1, f"{name} needs one leg for its row of the settlements"


def test_audit_does_not_read_the_declared_legs():
    files = list((ROOT / "chainsim/checks/money").rglob("*.py"))
    assert files
    for file in files:
        source = file.read_text(encoding="utf-8")
        assert ".legs()" not in source, file
        assert "paid_legs" not in source, file
