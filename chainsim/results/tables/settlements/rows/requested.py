"""Builds those rows of a run's table of settlements that come straight from a request.

The table has one row (``Movement``) for each movement of value. Most rows follow an obligation that
the ledger records, such as a queued payment or an agreed trade. Two kinds of request leave no
obligation, so their rows are built here from the accounts and amounts that they state:

- transfers, seizures, mints and burns, which settle as they execute;
- payments, trade proposals and any of the above that the ledger refuses.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.checks.results import ENVELOPE_CODES, transaction_body_of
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

PAYMENTS: Final = tx.types_with_trait("payment")
_KINDS: Final = ("transfer", "seizure", "mint", "burn")
IMMEDIATE: Final = frozenset(name for name in tx.BODIES if tx.deal_kind(tx.BODIES[name]) in _KINDS)
"""The transaction types that move value as they execute, without any obligation."""
REQUESTING: Final = IMMEDIATE | PAYMENTS | {"DVP_PROPOSE"}
"""The transaction types that state all accounts and amounts of a movement."""


def requested_movement(books: Books, body: tx.Body | None, at_us: int) -> Movement | None:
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
    """Whether a transaction only takes an investor's assets to a new custodian. The owner stays the
    same, so this is no settlement and gets no row."""
    return is_move(body, lambda id_: books.accounts[id_].owner if id_ in books.accounts else None)


class Requested:
    """Reads the chain's receipts, and collects the rows of immediate and of refused requests."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self.settled: Final[list[Movement]] = []
        self.refused: Final[dict[Digest, Movement]] = {}
        """The row of each request's first refusal. The request may have succeeded when resent."""
        self.moves: Final[list[Leg]] = []
        """The transfers by which investors changed their custodian."""

    def on_receipt(self, record: Executed, receipt: Receipt, request: Request | None) -> None:
        types = IMMEDIATE if receipt.code == OK else REQUESTING
        # ``ENVELOPE_CODES`` reject a request before its content is read, as for a bad signature.
        if request is None or receipt.type not in types or receipt.code in ENVELOPE_CODES:
            return
        body = transaction_body_of(request)
        if not (row := requested_movement(self._books, body, record.at_us)):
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
