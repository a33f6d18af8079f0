"""An honest VIEW-CHANGE includes everything for which its sender had sent a COMMIT.

Suppose that a validator sent a COMMIT in view 3. Until a checkpoint covers that height, its
VIEW-CHANGEs must show the height as prepared in view 3 or later (rules 13 and 23). Otherwise the
next leader could replace a decided batch.
"""

from collections import defaultdict
from typing import Final

from chainsim.checks.base import Check, Text, Words, one
from chainsim.checks.context import CheckContext
from chainsim.trace.records import CertificatesShown, NodeChanged, Record, Signed
from consensus.types import NodeId, Sequence, View

_EpochView = tuple[int, View]
"""(epoch, view)"""


class RememberedCommits(Check):
    """Checks that an honest VIEW-CHANGE holds a certificate of the same or a later view for each
    COMMIT that its sender sent above the stable checkpoint."""

    name = "remembered-commits"
    phrase = "an honest validator sent or accepted a message that the protocol forbids"
    needs = "votes or certificates"
    subscribes = (Signed, CertificatesShown, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        self._rounds: Final = protocol.rounds
        self._vote: Final = protocol.votes[-1].TYPE
        self._change: Final = protocol.changes[0].TYPE if protocol.changes else ""
        self.names = (self._vote,)
        self._sent: dict[NodeId, dict[Sequence, _EpochView]] = defaultdict(dict)
        """Honest validator -> sequence -> (epoch, view) of its last COMMIT."""
        self._shown: dict[tuple[NodeId, int, Sequence, View], None] = {}
        """View changes already checked: (node, epoch, height, view). The height is 0 unless the
        protocol numbers its views anew at each height, as QBFT does with its rounds."""
        self._commits = 0

    def on_record(self, record: Record) -> None:
        if record.node not in self.context.honest:
            return
        if type(record) is Signed:
            sent = self._sent[record.node]
            where = (record.epoch, record.view)
            if where >= sent.get(record.sequence, where):
                sent[record.sequence] = where
        elif type(record) is CertificatesShown:
            self._on_view_change(record)
        elif type(record) is NodeChanged and record.state == "up":
            self._on_start(record.node)

    def _on_start(self, node: NodeId) -> None:
        if not self.context.conduct.remembers_votes:  # a restart may forget votes (QBFT rule 19)
            self._sent.get(node, {}).clear()
            self._shown = {key: None for key in self._shown if key[0] != node}

    def _on_view_change(self, record: CertificatesShown) -> None:
        sent = self._sent[record.node]
        height = record.stable if self._rounds else 0
        key = (record.node, record.epoch, height, record.view)
        if key in self._shown:
            return  # a resent copy can't be expected to show the COMMITs sent since the original
        self._shown[key] = None
        # A stable checkpoint covers these heights, so they need no certificate.
        for sequence in [height_sent for height_sent in sent if height_sent <= record.stable]:
            del sent[sequence]
        prepared_views = dict(record.prepared)
        for sequence, (epoch, view) in sent.items():
            if epoch != record.epoch or view >= record.view:
                continue
            self._commits += 1
            if prepared_views.get(sequence, -1) < view:
                what = Text("sent {} in view {}, ", one(self._vote), view)
                what += Text("but its {} for view {} ", self._change.upper(), record.view)
                what += _prepared_instead_clause(prepared_views.get(sequence))
                # Messages don't show whether the certificate was lost, or only left out.
                what += Text(" (PBFT rule 13)")
                self.fail(record.at_us, record.node, sequence, what)

    def forget(self, last: Sequence) -> None:
        for sent in self._sent.values():
            for sequence in [known for known in sent if known <= last]:
                del sent[sequence]

    def empty(self) -> str:
        return "" if self._shown else self.say("no view was changed")

    def held(self) -> str:
        return (
            f"{self._commits:,} {self._vote.upper()}s were kept through {len(self._shown):,} "
            f"{self._change.upper()}s "
            "of honest validators"
        )


def _prepared_instead_clause(view: View | None) -> Words:
    if view is None:
        return "says that nothing was prepared there"
    return Text("holds a certificate of view {} only", view)
