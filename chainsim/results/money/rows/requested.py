"""The movement of value that a transaction requests, and those that the chain executes at once."""

from __future__ import annotations

from sys import intern
from typing import Final

from chainsim.checks.money.books import Books
from chainsim.checks.results import ENVELOPE_CODES, body_in
from chainsim.results.money.movement import Leg, Movement
from chainsim.results.money.rows import deals
from chainsim.results.money.summary.obligations import Kind
from chainsim.text.amounts import unit_of
from chainsim.trace.records import Executed
from consensus.messages import Request
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.codes import OK
from nodes.ledger.receipts import Receipt
from nodes.ledger.references import REPEAT, shown_code

PAYMENTS: Final = tx.types_with("payment")
IMMEDIATE: Final = (PAYMENTS - tx.types_with("queues")) | {"SECURITIES_CANCEL"}
"""The transaction types that move value as they execute, without any obligation."""
REQUESTING: Final = IMMEDIATE | PAYMENTS | {"DVP_PROPOSE"}
"""The transaction types that state all accounts and amounts of a movement."""


def row_of(books: Books, body: tx.Body | None, at_us: int) -> Movement | None:
    """The unsettled row for a transaction of a type in ``REQUESTING`` that is sent at ``at_us``."""
    if isinstance(body, tx.DvpPropose):
        return deals.proposal(books, body, body.deadline_us, at_us)
    if isinstance(body, tx.PaymentQueue):
        batch = deals.payment(body.id or "", body, body.deadline_us, at_us)
        batch.is_owed = False
        return batch
    if not (movement := _movement(body)):
        return None
    kind, leg = movement
    target, asset = intern(leg.target), intern(leg.asset)
    batch = Movement(
        kind=kind,
        series="",
        debtor=intern(leg.source),
        amounts={target: leg.amount},
        currency=asset,
        is_owed=False,
        requested_us=at_us,
    )
    if security := books.securities.get(asset):
        batch.series, batch.currency, batch.unit = asset, "", unit_of(security.terms)
        batch.amounts[target], batch.quantities = 0, {target: leg.amount}
    return batch


def _movement(body: tx.Body | None) -> tuple[Kind, Leg] | None:
    match body:
        case tx.Transfer() | tx.ForcedTransfer():
            leg = Leg(body.source, body.target, body.amount.asset, body.amount.amount)
            return "seizure" if isinstance(body, tx.ForcedTransfer) else "transfer", leg
        case tx.CashMint():
            return "mint", Leg("", body.account, body.amount.asset, body.amount.amount)
        case tx.CashBurn() | tx.SecuritiesCancel():
            return "burn", Leg(body.account, "", body.amount.asset, body.amount.amount)
        case tx.CommodityMint():
            return "mint", Leg("", body.account, body.series, body.amount)
        case tx.CommodityRedeem():
            return "burn", Leg(body.account, "", body.series, body.amount)
    return None


class Requested:
    """Follows the chain for the rows that the register of obligations lacks: the movements that
    settle at once, and all that the ledger refuses."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self.settled: Final[list[Movement]] = []
        self.refused: Final[dict[Digest, Movement]] = {}
        """The first refusal of each request. A copy of the request may still have succeeded."""

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        types = IMMEDIATE if receipt.code == OK else REQUESTING
        if request is None or receipt.type not in types or receipt.code in ENVELOPE_CODES:
            return
        if batch := row_of(self._books, body_in(request), record.at_us):
            batch.ended_us, batch.opened_by = record.at_us, request.digest
            if receipt.code == OK:
                self.settled.append(batch)
            else:
                batch.reason = shown_code(receipt.code, receipt.detail)
                batch.is_void = batch.reason == REPEAT
                self.refused.setdefault(request.digest, batch)
