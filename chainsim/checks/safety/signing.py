"""An honest validator never signs two contradicting messages (rule 24).

Even across restarts, it signs at most one vote per type, epoch, view and sequence number. It signs
at most one CHECKPOINT per sequence number, and one VIEW-CHANGE and NEW-VIEW per epoch and view. A
boot restores the view, votes, locks, checkpoints, configuration and blocks that were durable. A
validator whose stored votes were damaged or lost counts as Byzantine, but must still never vote
with that key again (rule 25). Without ``remember_round``, a restarted QBFT validator forgets its
votes, so its earlier votes are not compared.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import Check, CheckResult, Text, short
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.forgotten_votes import ForgottenVotes
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import NodeChanged, Record, Signed
from consensus.messages import Checkpoint, Message
from consensus.types import Digest, NodeId, Sequence, View

_Key = tuple[NodeId, str, int, View, Sequence]
"""The slot of a signature: (signer, message type, epoch, view, sequence number)."""


class OneSigned(Check):
    """Checks that an honest validator signs one digest per slot, across restarts (rule 24)."""

    name = "one-signed-digest"
    phrase = "an honest validator signed a forbidden statement, or lost state in a restart"
    needs = "votes"
    subscribes = (Signed, NodeChanged)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        promises: tuple[type[Message], ...] = (
            protocol.proposal,
            *protocol.votes,
            *protocol.changes,
            Checkpoint,
        )
        self.names = tuple(kind.TYPE for kind in promises)
        self._signed: dict[_Key, Digest] = {}
        self._forgotten = 0
        """The number of entries dropped from ``_signed``, which the final count still includes."""
        self._pruned: Sequence = 0
        """The height up to which entries were dropped to save memory."""
        self._recovery: Final = safety_profile_of(context).recovery(self)
        """The protocol's rules for what a validator must restore, and may sign, after a restart."""
        self._forgetful: Final = ForgottenVotes(self)
        """Finds heights at which more than f validators lost their votes, for a note."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        if self.context.lossless:  # the trace is complete, unlike that of real processes
            self._recovery.listen(recorder)
        self._forgetful.listen(recorder)

    def on_record(self, record: Record) -> None:
        if type(record) is NodeChanged:
            if record.state == "up" and not self.context.conduct.remembers_votes:
                self._forget_votes(record.node)
            return
        assert isinstance(record, Signed)
        if record.node not in self.context.honest:
            self._recovery.signed(record)
            return
        key = self._key(record)
        if key not in self._signed and record.sequence > self._pruned:
            self._recovery.signed(record)
        first = self._signed.setdefault(key, record.digest)
        if first != record.digest:
            what = Text(
                "signed {} for {} in view {}", record.type, short(record.digest), record.view
            )
            self.fail_at(record, what + f" after one for {short(first)}")

    def _forget_votes(self, node: NodeId) -> None:
        lost = [key for key in self._signed if key[0] == node and key[1] != Checkpoint.TYPE]
        for key in lost:
            del self._signed[key]
        self._forgotten += len(lost)
        self._recovery.forget_votes(node)

    def result(self) -> CheckResult:
        note = self._forgetful.beyond_f()
        return replace(super().result(), notes=(note,)) if note else super().result()

    def _key(self, record: Signed) -> _Key:
        kind = record.type
        if kind == Checkpoint.TYPE:
            return record.node, kind, 0, 0, record.sequence
        return record.node, kind, record.epoch, record.view, record.sequence

    def forget(self, last: Sequence) -> None:
        before, self._pruned = len(self._signed), last
        # Entries with sequence number 0 belong to no block height, so they are kept.
        self._signed = {key: d for key, d in self._signed.items() if key[4] > last or not key[4]}
        self._forgotten += before - len(self._signed)

    def empty(self) -> str:
        """The reason why the check had nothing to judge, or ""."""
        return "" if self._forgotten or self._signed else "nothing was signed"

    def held(self) -> str:
        """The detail line that is shown if the check passed."""
        return f"one digest under each of {self._forgotten + len(self._signed):,} signed keys"
