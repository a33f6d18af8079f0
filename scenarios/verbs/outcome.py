"""Judges from a verb's receipts whether its business happened."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec

from nodes.ledger.codes import E_DUP, OK
from nodes.ledger.issuance.offer_settlement import lapse_codes
from nodes.ledger.receipts import Receipt
from nodes.ledger.references import first_result

MAY_LAPSE: Final = ("AUCTION_SETTLE", "OFFER_SETTLE")
"""The transactions that are accepted even if they deliver nothing."""


class VerbOutcome(msgspec.Struct, frozen=True):
    """The outcome of a verb."""

    code: str
    """OK if the business happened, or else the ledger's reason; empty if it has given none."""
    position: int
    """The index, among the verb's transactions, of the one that decided the outcome."""
    receipt: Receipt | None = None
    """The receipt of that transaction. Its own code is OK if a delivery lapsed."""

    @property
    def ok(self) -> bool:
        return self.code == OK

    @property
    def detail(self) -> str:
        """The ledger's detail of a refusal."""
        return self.receipt.detail if self.receipt else ""


def judge(receipts: Sequence[Receipt | None]) -> VerbOutcome:
    """The outcome of a verb, given the receipt, or None, of each of its transactions in order.

    The last transaction does the business. If it hasn't, the first failure is the reason, because
    the later ones follow from it.
    """
    codes = [_code(receipt) for receipt in receipts]
    position = len(codes) - 1
    if codes[position] != OK:
        position = next(index for index, code in enumerate(codes) if code != OK)
    return VerbOutcome(codes[position], position, receipts[position])


def _code(receipt: Receipt | None) -> str:
    if receipt is None:
        return ""
    if receipt.code == E_DUP and (first := first_result(receipt.detail)):
        return first.code
    if receipt.code != OK or receipt.type not in MAY_LAPSE or receipt.minted:
        return receipt.code
    lapsed = [code for name, code in receipt.data if name.startswith("bid.")]
    lapsed += lapse_codes(receipt.data).values()
    return lapsed[0] if lapsed else ""
