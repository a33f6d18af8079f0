"""Finds out whether the faults that work by sending a transaction had any effect.

Most faults of a scenario act directly, for example by crashing a node. A few instead send a
transaction to the ledger, to change the validators, a validator's key or a licence. The report of a
run says for each fault what it did, so the outcome of that transaction must be followed.

For example, a fault removes a validator. Its transaction is sent (``add``), and succeeds in block
12 (``executed``). The smaller validator set takes over some blocks later (``in_force``), and only
then does the fault count as effective. A change of a licence counts as soon as it succeeds.
"""

from chainsim.simulation.faults import idle
from chainsim.simulation.faults.windows import Planned, Window
from consensus.types import Sequence
from nodes.block import Block
from nodes.ledger.values.codes import ENVELOPE
from nodes.touched import LICENCES, SEATS


class Orders:
    """Follows each transaction that a fault has sent, until it fails or takes effect.

    The outcome is written to the fault's ``Window``, the record of one period in which the fault
    is active. There, ``touched.add`` counts an effect, and ``touched.why`` is the explanation that
    the report gives if the fault has had no effect.
    """

    __slots__ = ("_accepted", "_pending")

    def __init__(self) -> None:
        self._pending: dict[tuple[str, int], Planned] = {}
        """(sender, request number) of a transaction without a final result -> its fault."""
        self._accepted: list[tuple[Sequence, Window]] = []
        """The changes of validators that have succeeded, but are not in force yet. Each is (height
        of the block with the transaction, window of the fault)."""

    def add(self, party: str, number: int, planned: Planned) -> None:
        """Start following the transaction that ``party`` sends for the fault ``planned``.

        If the fault has sent a transaction before, only the new transaction is followed.
        """
        for key in [key for key, other in self._pending.items() if other is planned]:
            del self._pending[key]
        self._pending[party, number] = planned

    def executed(self, block: Block) -> None:
        """Record the results of the faults' transactions in a block that was just executed."""
        if not self._pending:
            return
        for receipt in block.receipts:
            key = receipt.client, receipt.number
            planned = self._pending.get(key)
            # Skip ordinary transactions, and faults that have not begun and so have no window.
            if planned is None or planned.latest is None:
                continue
            window = planned.latest
            # The codes in ``ENVELOPE``, such as a bad signature, don't use up the request number.
            # A request with that number may still succeed, so keep waiting. Other codes are final.
            if receipt.code not in ENVELOPE:
                del self._pending[key]
            if receipt.code != "OK":
                window.touched.why = idle.refusal(receipt)
            elif receipt.type == "LICENCE_SET":
                window.touched.add(LICENCES)
            else:
                # A change of validators. This explanation is reported if the run ends before the
                # new validator set takes over.
                window.touched.why = idle.NOT_IN_FORCE
                self._accepted.append((block.header.height, window))

    def in_force(self, last: Sequence) -> None:
        """Record that a new validator set has taken over after the block at height ``last``.

        The new set includes every change up to that block, so the faults that sent those changes
        have had their effect.
        """
        for height, window in self._accepted:
            if height <= last:
                window.touched.add(SEATS)  # the counter "changes of the committee"
        self._accepted = [(height, window) for height, window in self._accepted if height > last]
