"""Finds leaders that signed two proposals for one slot, even if no validator received both.

The simulator's trace shows every proposal that Byzantine validators send. Each conflicting pair is
kept as a proof of misbehaviour, and later written to an evidence file.
"""

from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.results.history.run_history import History
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Proposed
from consensus.accountability.evidence import Rules, verify
from consensus.messages import Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.types import NodeId

KEPT: Final = 1_024
"""The number of slots for which the first proposal is remembered."""

Slot = tuple[NodeId, int, int, int]
"""(leader, epoch, view, sequence)"""


class Equivocations:
    """Compares the proposals of Byzantine validators to collect evidence of equivocation."""

    def __init__(self, history: History, context: CheckContext) -> None:
        """The proofs that are found are added to ``history.evidence``."""
        self._evidence: Final = history.evidence
        self._epochs: Final = history.epochs
        self._context: Final = context
        self._first: Final[dict[Slot, Proposal]] = {}

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Proposed, self.on_record)

    def on_record(self, record: Proposed) -> None:
        proposal = record.proposal
        if self._evidence.get((record.node, _evidence_kind(proposal))) is not None:
            return
        slot = record.node, proposal.epoch, *proposal.slot()
        first = self._first.setdefault(slot, proposal)
        if first.digest != proposal.digest:
            self._record_conflict(slot, first, proposal)
        while len(self._first) > KEPT:
            del self._first[next(iter(self._first))]

    def _record_conflict(self, slot: Slot, first: Proposal, second: Proposal) -> None:
        """Records two conflicting proposals as evidence if both signatures are valid."""
        rules = self._rules_of(first.epoch)
        if rules is None or not rules.authentic(second):
            return
        if not rules.authentic(first):
            self._first[slot] = second
            return
        kind = _evidence_kind(first)
        proof = Misbehaviour(kind, slot[0], first.with_batch(None), second.with_batch(None))
        if verify(proof, rules).holds:
            self._evidence[slot[0], kind] = proof

    def _rules_of(self, epoch: int) -> Rules | None:
        """The rules for verifying an epoch's signed messages; None for an unknown epoch."""
        committees = {committee.epoch: committee for committee in self._epochs.all()}
        context = self._context
        if epoch not in committees:
            return None
        members = committees[epoch], committees.get(epoch - 1)
        window = context.parameters.window
        return context.protocol.evidence_rules(context.chain, *members, window, context.verifier)


def _evidence_kind(proposal: Proposal) -> str:
    return f"conflicting-{proposal.TYPE}"
