"""Faults that need the ledger (a seat, a new key, a licence): their requests, and the outcome.

Such a fault has had its effect when the ledger has executed its request. A change of the committee
must also be in force (PBFT rule 27).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from chainsim.simulation.faults import idle
from consensus.types import Sequence
from nodes.block import Block
from nodes.touched import LICENCES, SEATS

if TYPE_CHECKING:
    from chainsim.simulation.faults.windows import Planned, Window


class Orders:
    """Follows the requests of faults through the chain."""

    __slots__ = ("_executed", "_open")

    def __init__(self) -> None:
        self._open: dict[tuple[str, int], Planned] = {}
        """By party and request number."""
        self._executed: list[tuple[Sequence, Window]] = []
        """Changes of the committee that aren't in force yet, by height."""

    def add(self, party: str, number: int, planned: Planned) -> None:
        """``planned`` is carried out by this request, or by the last one if it takes several."""
        for key in [key for key, other in self._open.items() if other is planned]:
            del self._open[key]
        self._open[party, number] = planned

    def executed(self, block: Block) -> None:
        """A validator has executed a block."""
        if not self._open:
            return
        for receipt in block.receipts:
            key = receipt.client, receipt.number
            planned = self._open.get(key)
            if planned is None or planned.latest is None:
                continue
            window = planned.latest
            if receipt.code != "OK":
                window.touched.why = f"refused by the ledger: {receipt.code}"
                continue
            del self._open[key]
            if receipt.type == "LICENCE_SET":
                window.touched.add(LICENCES)
            else:
                window.touched.why = idle.NOT_IN_FORCE
                self._executed.append((block.header.height, window))

    def in_force(self, last: Sequence) -> None:
        """An epoch has begun after height ``last``: changes ordered up to there are in force."""
        for height, window in self._executed:
            if height <= last:
                window.touched.add(SEATS)
        self._executed = [(height, window) for height, window in self._executed if height > last]
