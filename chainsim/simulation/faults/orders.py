"""Tracks the faults that work by sending a transaction: membership, key and licence changes.

A run reports for each fault whether it had any effect. Such a fault has one when the ledger accepts
its transaction. A change of the validator set must also come into force, which happens some blocks
later. The effect, or the reason why there was none, is noted in ``Window.touched``. A ``Planned``
is a fault of the scenario, and a ``Window`` is one of its active periods.
"""

from __future__ import annotations

from chainsim.simulation.faults import idle
from chainsim.simulation.faults.windows import Planned, Window
from consensus.types import Sequence
from nodes.block import Block
from nodes.ledger.values.codes import ENVELOPE
from nodes.touched import LICENCES, SEATS


class Orders:
    """Tracks the outcome of transactions that faults submit, such as validator-set changes."""

    __slots__ = ("_executed", "_open")

    def __init__(self) -> None:
        self._open: dict[tuple[str, int], Planned] = {}
        """The faults whose ledger requests have not been executed, by party and request number."""
        self._executed: list[tuple[Sequence, Window]] = []
        """(height, window) of each executed change of validators that isn't in force yet."""

    def add(self, party: str, number: int, planned: Planned) -> None:
        """Register the request that a fault submitted, replacing its earlier one if any."""
        for key in [key for key, other in self._open.items() if other is planned]:
            del self._open[key]
        self._open[party, number] = planned

    def executed(self, block: Block) -> None:
        """Match a block's receipts to the pending requests of faults, and note the outcomes."""
        if not self._open:
            return
        for receipt in block.receipts:
            key = receipt.client, receipt.number
            planned = self._open.get(key)
            if planned is None or planned.latest is None:
                continue
            window = planned.latest
            # A request with an invalid envelope leaves its number unused, and may still succeed.
            if receipt.code not in ENVELOPE:
                del self._open[key]
            if receipt.code != "OK":
                window.touched.why = idle.refusal(receipt)
            elif receipt.type == "LICENCE_SET":
                window.touched.add(LICENCES)
            else:
                window.touched.why = idle.NOT_IN_FORCE
                self._executed.append((block.header.height, window))

    def in_force(self, last: Sequence) -> None:
        """Credit an effect to each fault whose validator-set change executed by height ``last``."""
        for height, window in self._executed:
            if height <= last:
                window.touched.add(SEATS)
        self._executed = [(height, window) for height, window in self._executed if height > last]
