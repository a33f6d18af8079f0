"""Measures the peak use of the *cap*, the limit in USD on all outstanding tokens, during a run.

The ledger values each issue at the exchange rate and price of its day, and notes the new total in
every receipt that changes it. This module reads those totals, so nothing is valued a second time.
``Books`` is the checks' own copy of the ledger's state.
"""

from typing import Final

from chainsim.checks.money.books import Books
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.ledger.values.receipts import Receipt
from scenarios.values.units import PPM

CAP_NOTE: Final = "programme_cents"
"""The name of the total, in US cents, in a receipt's data."""


def share_ppm_up(part: int, whole: int) -> int:
    """A share in millionths. It is rounded up, so that a share just above a limit never appears to
    be within it."""
    return -(-PPM * part // whole)


class CapMeter:
    """Tracks the highest use of the cap, at the start or after any block."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self._cents = self._earlier_peak_cents = books.opening_cents
        self._height = 0
        """The block that last changed ``_cents``."""

    def on_receipt(self, record: Executed, receipt: Receipt, _request: Request | None) -> None:
        if not receipt.minted or (cents := dict(receipt.data).get(CAP_NOTE)) is None:
            return
        # A block takes effect as a whole, so only its last total counts.
        if record.sequence != self._height:
            self._earlier_peak_cents = max(self._earlier_peak_cents, self._cents)
        self._cents, self._height = int(cents), record.sequence

    def peak_ppm(self, blocks: int) -> int | None:
        """The peak as a share of the cap, in millionths. ``blocks`` is the length of the chain.

        Returns None if there is no cap or no token, or if the checks have not seen all blocks.
        """
        books = self._books
        cap_cents = books.policies.programme_cap_cents
        if not (cap_cents and books.securities) or books.counts["blocks"] < blocks:
            return None
        return share_ppm_up(max(self._earlier_peak_cents, self._cents), cap_cents)
