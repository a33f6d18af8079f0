"""An honest VIEW-CHANGE includes everything for which its sender had sent a COMMIT.

A COMMIT promises that its sender holds the prepared certificate and brings it to every later view
(rules 13 and 23). A later VIEW-CHANGE without an entry of that view or a higher one at that
sequence may lose a decided batch; rule 34 would convict its sender. So this property breaks long
before two chains differ: when a crash took a certificate that wasn't durable, when it was dropped
too early, or when it was never included.

Where proposals carry such messages, honest validators accept only those that follow the highest.
"""

from __future__ import annotations

from typing import Final

from chainsim.checks.base import Check, one
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.justification import Justifications
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import CertificatesShown, NodeChanged, Record, Signed
from consensus.types import NodeId, Sequence, View

_EpochView = tuple[int, View]
"""(epoch, view)"""


class RememberedCommits(Check):
    """Checks that an honest VIEW-CHANGE holds a certificate of the same or a later view for each
    COMMIT that its sender sent above the stable checkpoint."""

    name = "remembered-commits"
    subscribes = (Signed, CertificatesShown, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        self._rounds: Final = protocol.rounds
        self._vote: Final = protocol.votes[-1].TYPE
        self._change: Final = protocol.changes[0].TYPE if protocol.changes else ""
        self.names = (self._vote,)
        self._sent: dict[NodeId, dict[Sequence, _EpochView]] = {id_: {} for id_ in context.honest}
        """Honest validator -> sequence -> (epoch, view) of its last COMMIT."""
        self._shown: dict[tuple[NodeId, int, Sequence, View], None] = {}
        """View changes already checked: (node, epoch, height if views are rounds, view)."""
        self._before_start: dict[NodeId, dict[Sequence, _EpochView]] = {}
        """A copy of each validator's ``_sent`` entry from its last process start."""
        self._commits = 0
        self._justifications: Final = Justifications(context, self.fail)

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        self._justifications.listen(recorder)

    def on_record(self, record: Record) -> None:
        if type(record) is Signed:
            sent = self._sent.get(record.node)
            where = (record.epoch, record.view)
            if sent is not None and where >= sent.get(record.sequence, where):
                sent[record.sequence] = where
        elif type(record) is CertificatesShown:
            self._on_view_change(record)
        elif type(record) is NodeChanged and record.state == "up":
            self._before_start[record.node] = dict(self._sent.get(record.node, ()))

    def _on_view_change(self, record: CertificatesShown) -> None:
        sent = self._sent.get(record.node)
        height = record.stable if self._rounds else 0
        key = (record.node, record.epoch, height, record.view)
        if sent is None or key in self._shown:
            return  # hostile, or sent again, maybe after COMMITs in that very view
        self._shown[key] = None
        for sequence in [known for known in sent if known <= record.stable]:
            del sent[sequence]
        held = dict(record.prepared)
        for sequence, (epoch, view) in sent.items():
            if epoch != record.epoch or view >= record.view:
                continue
            self._commits += 1
            if held.get(sequence, -1) < view:
                self.fail(
                    record.at_us,
                    record.node,
                    sequence,
                    f"sent {one(self._vote)} in view {view}, but its "
                    f"{self._change.upper()} for view {record.view} "
                    + _instead(held.get(sequence))
                    + self._diagnosis(record.node, sequence, (epoch, view)),
                )

    def _diagnosis(self, node: NodeId, sequence: Sequence, where: _EpochView) -> str:
        if self._before_start.get(node, {}).get(sequence) == where:
            return (
                "; it restarted in between, and the certificate wasn't on its disk (PBFT rule 23)"
            )
        return (
            "; it ran all the time, and dropped or left out the certificate (PBFT rules 10 and 13)"
        )

    def forget(self, last: Sequence) -> None:
        self._justifications.forget(last)
        for sent in self._sent.values():
            for sequence in [known for known in sent if known <= last]:
                del sent[sequence]

    def empty(self) -> str:
        return "" if self._shown else "no view was changed"

    def held(self) -> str:
        return (
            f"{self._commits} {self._vote.upper()}s were kept through {len(self._shown)} "
            f"{self._change.upper()}s "
            "of honest validators"
        )


def _instead(view: View | None) -> str:
    if view is None:
        return "says that nothing was prepared there"
    return f"holds a certificate of view {view} only"
