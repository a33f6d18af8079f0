"""Builds the rows of the table of settlements for transactions that state their own amounts.

Transfers, seizures, mints and burns settle as they execute, so they never become obligations. The
same goes for any request that the ledger refuses. A *move*, an investor's change of custodian,
changes no owner and gets no row.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.checks.results import ENVELOPE_CODES, body_in
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows import deals
from chainsim.results.values.money.ending import Ending, refusal
from chainsim.trace.records import Executed
from consensus.messages import Request
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt

PAYMENTS: Final = tx.types_with("payment")
_KINDS: Final = ("transfer", "seizure", "mint", "burn")
IMMEDIATE: Final = frozenset(name for name in tx.BODIES if tx.deal_kind(tx.BODIES[name]) in _KINDS)
"""The transaction types that move value as they execute, without any obligation."""
REQUESTING: Final = IMMEDIATE | PAYMENTS | {"DVP_PROPOSE"}
"""The transaction types that state all accounts and amounts of a movement."""


def row_of(books: Books, body: tx.Body | None, at_us: int) -> Movement | None:
    """The unsettled row for a transaction of a type in ``REQUESTING`` that is sent at ``at_us``."""
    if isinstance(body, tx.DvpPropose):
        return deals.proposal(books, body, body.deadline_us, at_us)
    if isinstance(body, tx.PaymentQueue):
        return replace(deals.payment(body.id or "", body, body.deadline_us, at_us), is_owed=False)
    kind = tx.deal_kind(body)
    if body is None or kind not in _KINDS:
        return None
    (leg,) = body.legs()
    moved = Leg(leg.source, leg.target, leg.amount.asset, leg.amount.amount)
    return deals.immediate(books, kind, moved, at_us)


def changes_custodian(books: Books, body: tx.Body | None) -> bool:
    """Whether a transaction belongs to a ``move``, which changes no owner and so has no row."""
    return is_move(body, lambda id_: books.accounts[id_].owner if id_ in books.accounts else None)


class Requested:
    """Follows the chain for the rows that the register of obligations lacks: the movements that
    settle at once, and all that the ledger refuses."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self.settled: Final[list[Movement]] = []
        self.refused: Final[dict[Digest, Movement]] = {}
        """The first refusal of each request. A copy of the request may still have succeeded."""
        self.moves: Final[list[Leg]] = []
        """The transfers to their owners' new custodians."""

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        types = IMMEDIATE if receipt.code == OK else REQUESTING
        if request is None or receipt.type not in types or receipt.code in ENVELOPE_CODES:
            return
        body = body_in(request)
        if not (row := row_of(self._books, body, record.at_us)):
            return
        if changes_custodian(self._books, body):
            if receipt.code == OK:
                self.moves.extend(leg for account in row.amounts for leg in row.legs(account))
            return
        if receipt.code == OK:
            ending = Ending("settled", at_us=record.at_us)
            self.settled.append(replace(row, ending=ending, opened_by=request.digest))
        else:
            ending = refusal(shown_code(receipt.code, receipt.detail), record.at_us)
            row = replace(row, ending=ending, opened_by=request.digest)
            self.refused.setdefault(request.digest, row)
