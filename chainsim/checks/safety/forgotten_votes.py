"""Finds the heights at which restarts took away QBFT's guarantee of safety (QBFT rule 19).

QBFT can be configured to keep no votes on disk. A validator that restarts in the middle of a height
may then contradict its earlier vote, so it counts as faulty there. ``ForgottenVotes.beyond_f``
explains when such validators and the Byzantine ones together exceed f.
"""

from typing import Final

from chainsim.checks.base import Check
from chainsim.checks.safety.rules import SafetyRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, NodeChanged, Signed
from consensus.types import NodeId, Sequence


class ForgottenVotes(SafetyRules):
    """Finds the heights at which a validator voted and then lost that vote in a restart."""

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._open: Final[dict[NodeId, Sequence]] = {}
        """The height at which each validator has signed and not yet executed a block."""
        self._forgot: Final[dict[Sequence, set[NodeId]]] = {}
        """Height -> the validators that restarted after voting there."""

    def listen(self, recorder: Recorder) -> None:
        protocol = self._context.protocol
        if not self._context.conduct.remembers_votes:
            recorder.subscribe(Signed, self._on_signed, (*protocol.agreement, *protocol.moves))
            recorder.subscribe(Executed, self._on_executed)
            recorder.subscribe(NodeChanged, self._on_process)

    def _on_signed(self, record: Signed) -> None:
        if record.node in self._context.honest:
            self._open[record.node] = record.sequence

    def _on_executed(self, record: Executed) -> None:
        if record.sequence >= self._open.get(record.node, 0):
            self._open.pop(record.node, None)
        super()._on_executed(record)

    def _on_process(self, record: NodeChanged) -> None:
        if record.state == "up" and record.node in self._open:
            self._forgot.setdefault(self._open.pop(record.node), set()).add(record.node)

    def beyond_f(self) -> str:
        """Describe the first height with more than f forgetful or Byzantine validators, if any."""
        for height, nodes in sorted(self._forgot.items()):
            committee = self._epochs.at(height)
            faulty = sum(id_ in nodes or id_ not in self._context.honest for id_ in committee.ids)
            if faulty > committee.f:
                return (
                    f"safety was not guaranteed at height {height}: {', '.join(sorted(nodes))} "
                    f"forgot signed messages in a restart, so {faulty} validators count as faulty "
                    f"where {committee.f} may"
                )
        return ""
