"""Finds leaders that signed two proposals for one slot.

Validators notice that only if both come to one of them, and a leader takes care that they don't:
it is deposed, and nobody in the run can say more than that it was slow. Yet each of those whom it
told something has its signature. Held side by side, as an investigator would, they are the proof.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Proposed
from consensus.evidence import Rules, verify
from consensus.messages import Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.types import NodeId

KEPT: Final = 1_024
"""Slots whose first proposal is remembered."""

Slot = tuple[NodeId, int, int, int]
"""(leader, epoch, view, sequence)"""


class Equivocations:
    """Listens to what hostile validators propose, until it can prove something of each."""

    def __init__(
        self,
        evidence: dict[tuple[NodeId, str], Misbehaviour | None],
        rules_of: Callable[[int], Rules | None],
    ) -> None:
        """``evidence`` takes the proofs, by (culprit, kind). ``rules_of``: those of an epoch."""
        self._evidence: Final = evidence
        self._rules_of: Final = rules_of
        self._first: Final[dict[Slot, Proposal]] = {}

    def listen(self, recorder: Recorder) -> None:
        """Before the run."""
        recorder.subscribe(Proposed, self.on_record)

    def on_record(self, record: Proposed) -> None:
        """Takes one record, in trace order."""
        proposal = record.proposal
        if self._evidence.get((record.node, _kind(proposal))) is not None:
            return
        slot = record.node, proposal.epoch, *proposal.slot()
        first = self._first.setdefault(slot, proposal)
        if first.digest != proposal.digest:
            self._compare(slot, first, proposal)
        while len(self._first) > KEPT:
            del self._first[next(iter(self._first))]

    def _compare(self, slot: Slot, first: Proposal, second: Proposal) -> None:
        """Only what it signed proves anything; a liar may send what nobody signed, too."""
        rules = self._rules_of(first.epoch)
        if rules is None or not rules.authentic(second):
            return
        if not rules.authentic(first):
            self._first[slot] = second
            return
        kind = _kind(first)
        found = Misbehaviour(kind, slot[0], first.with_batch(None), second.with_batch(None))
        if verify(found, rules).holds:
            self._evidence[slot[0], kind] = found


def _kind(proposal: Proposal) -> str:
    return f"conflicting-{proposal.TYPE}"
