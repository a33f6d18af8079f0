"""Checks what a validator remembers and does after a restart.

A validator writes what it signs to its *vote log* on disk. With the log intact, it must keep its
votes and its progress (PBFT rule 23, QBFT rules 12 and 13). If the log is lost (*amnesia*), it may
vote again only under a new key (PBFT rule 25). ``profiles.py`` selects the class for a protocol.

A forgotten vote rarely leads to a fork, so waiting for one would miss most such bugs. These rules
instead check the state after each boot, and every message that can reveal a loss, such as a STATUS
heartbeat with an earlier view. Rule numbers refer to each protocol's README.
"""

from collections import defaultdict
from typing import Final, cast

from chainsim.checks.base import Check, Text, one
from chainsim.checks.safety.held_votes import subscribe_to_held_votes
from chainsim.checks.safety.promises import broken
from chainsim.checks.safety.rules import SafetyRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    Executed,
    FaultChanged,
    NodeChanged,
    Reached,
    Rebooted,
    Recovered,
    Sent,
    Signed,
    VotesLost,
)
from consensus.causes import Cause, parse_cause
from consensus.certificates import in_mask
from consensus.messages import Checkpoint, Status
from consensus.types import Digest, NodeId, Sequence, View
from scenarios.faults import fault_class

_Round = tuple[int, Sequence, View]
"""(epoch, height, round)"""


class RecoveryRules(SafetyRules):
    """Reports votes that are signed with a key whose vote log was lost."""

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._byzantine: Final[set[NodeId]] = set()
        """Validators with a Byzantine behaviour; a damaged disk alone doesn't count."""
        self._damaged: Final[set[NodeId]] = set()
        """Validators that may have lost durable blocks."""
        self._voted_in: Final[dict[NodeId, set[int]]] = defaultdict(set)
        """The epochs in which each validator has voted."""
        self._lost: Final[dict[NodeId, set[bytes | None]]] = {}
        """The public keys that each validator had used when it lost its vote log."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(FaultChanged, self._on_fault)
        recorder.subscribe(VotesLost, self._on_loss)

    def signed(self, record: Signed) -> None:
        """Check the first signing of a vote by a validator against the rules for restarts."""
        node = record.node
        # A validator that lost its disk is no longer in ``honest``, but is not Byzantine either.
        is_amnesiac = node not in self._context.honest and node not in self._byzantine
        if is_amnesiac and self._key(node, record.epoch) in self._lost.get(node, ()):
            what = Text("signed {} with a key whose vote log was damaged or ", one(record.type))
            what += Text("lost; it may return only with a new key (PBFT rule 25)")
            self._check.fail_at(record, what, "vote-after-amnesia")
        self._voted_in[node].add(record.epoch)

    def forget_votes(self, node: NodeId) -> None:
        """Called for a validator that stores no votes, and so may restart in round 0 (QBFT rule
        19). Only subclasses have anything to forget."""

    def _on_fault(self, record: FaultChanged) -> None:
        if record.kind == "byzantine":
            self._byzantine.update(record.nodes)
        elif fault_class(record.kind).DAMAGES_DATA:
            self._damaged.update(record.nodes)

    def _on_loss(self, record: VotesLost) -> None:
        node = record.node
        self._lost[node] = {self._key(node, epoch) for epoch in self._voted_in[node]} - {None}

    def _key(self, node: NodeId, epoch: int) -> bytes | None:
        """A validator's public key in an epoch; None if it is no member, or the epoch is
        unknown."""
        committee = self._epochs.of(epoch)
        return (
            committee.public_key(node) if committee.epoch == epoch and node in committee else None
        )


class DurableState(RecoveryRules):
    """Also reports any progress, promise or halt that PBFT or QBFT loses in a restart."""

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._progress: Final[dict[NodeId, tuple[int, Sequence, Sequence]]] = {}
        """The (epoch, stable checkpoint, executed height) that each validator has made durable."""
        self._stable: Final[dict[NodeId, Reached]] = {}
        self._halted: Final[set[NodeId]] = set()
        """Validators that have durably stopped voting."""
        self._diverged: Final[set[NodeId]] = set()
        """The validators that stopped voting because their state differed from a quorum's. They
        adopt that quorum's state, so their height may go down (PBFT rule 11)."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(Reached, self._on_stable, ("checkpoint-stable",))
        recorder.subscribe(NodeChanged, self._on_process)
        recorder.subscribe(Sent, self._on_progress, (Status.TYPE,))
        recorder.subscribe(Reached, self._on_halt, ("halted",))
        recorder.subscribe(Recovered, self._on_recovery)
        recorder.subscribe(Rebooted, self._on_reboot)

    def _on_loss(self, record: VotesLost) -> None:
        super()._on_loss(record)
        self._halted.discard(record.node)

    def _on_stable(self, record: Reached) -> None:
        self._stable[record.node] = record

    def _on_process(self, record: NodeChanged) -> None:
        """At a crash, record that the node must recover at least its last stable checkpoint."""
        stable = self._stable.pop(record.node, None) if record.state == "down" else None
        if stable is not None and stable.at_us < record.at_us:
            epoch, checkpoint, executed = self._progress.get(record.node, (0, 0, 0))
            self._progress[record.node] = epoch, checkpoint, max(executed, stable.sequence)

    def _on_progress(self, record: Sent) -> None:
        """Report a STATUS with a lower epoch, checkpoint or height than its sender had before."""
        status, node = cast("Status", record.message), record.node
        if node not in self._context.honest or node in self._damaged:
            return
        now = (status.epoch, status.stable, status.executed)
        before = self._progress.get(node, now)
        self._progress[node] = now
        for what, old, new in zip(("epoch", "checkpoint", "height"), before, now, strict=True):
            if new < old and not (what == "height" and node in self._diverged):
                text = Text("fell back from {} {} to {}", what, old, new)
                text += Text(" with an intact disk (PBFT rule 23)")
                self._check.fail(record.at_us, node, status.executed, text, "lost-progress")

    def _on_halt(self, record: Reached) -> None:
        # Without a log, the halt can't be stored.
        if parse_cause(record.cause) is not Cause.AMNESIA:
            self._halted.add(record.node)
        if parse_cause(record.cause) is Cause.DIVERGED:
            self._diverged.add(record.node)

    def _on_recovery(self, record: Recovered) -> None:
        """After a restart, report a replica that forgot that it had halted, or that disagrees with
        its own ledger on whether the validator set is about to change."""
        if record.node not in self._context.honest or record.halted:
            return
        # The replica and its ledger can't be compared if the replica knows a newer checkpoint, or
        # awaits the last checkpoint of an epoch.
        is_comparable = record.executed >= record.stable and record.epoch == record.ledger_epoch
        if record.node in self._halted and record.node not in self._damaged:
            what = Text("forgot in a restart that it had stopped voting permanently (PBFT rule 11)")
        elif is_comparable and record.changing != record.ledger_changing:
            known, scheduled = ("a", "none") if record.changing else ("no", "one")
            what = Text("expects {} change of validators after a restart, ", known)
            what += Text("but its ledger has scheduled {} (PBFT rule 27)", scheduled)
        else:
            return
        self._check.fail(record.at_us, record.node, record.executed, what, "lost-progress")

    def _on_reboot(self, record: Rebooted) -> None:
        node, after = record.node, record.after
        if node in self._context.honest:
            for what in broken(record.before, after, has_blocks=node not in self._damaged):
                text = "a restart lost {}, although its writes were durable (PBFT rule 23)"
                self._check.fail(
                    record.at_us, node, after.executed, Text(text, what), "broken-promise"
                )


class DurableRounds(DurableState):
    """Also reports a QBFT validator that returns to an earlier round, or forgets a vote."""

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._latest: Final[dict[NodeId, tuple[_Round, set[str]]]] = {}
        """Each honest validator's highest round, with the message types that it signed there."""
        self._decided: Final[dict[NodeId, Sequence]] = defaultdict(int)
        """The highest block that each validator ever executed. It never signs anything for that
        height again, so it need not remember those votes, even if it loses the block (QBFT rule
        13)."""
        self._accepted: Final[dict[NodeId, tuple[Sequence, View, Digest]]] = {}
        """The (height, view, digest) of the last proposal that each validator accepted."""
        self._held: Final[set[tuple[NodeId, str, _Round]]] = set()
        """Votes that a user's subclass of the replica signed in the right round but held back.
        Sending one later is no return to an earlier round."""
        self._muted: Final[set[NodeId]] = set()
        """The validators that have stopped voting, and signed no vote since. They accept proposals
        only to follow the chain, and a state transfer may take them back to an earlier round."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(Sent, self._on_status, (Status.TYPE,))
        recorder.subscribe(Reached, self._on_accepted, ("pre-prepare-accepted",))
        recorder.subscribe(Reached, lambda record: self._muted.add(record.node), ("halted",))
        subscribe_to_held_votes(recorder, self._on_held, self._check.names)

    def signed(self, record: Signed) -> None:
        super().signed(record)
        if record.node in self._context.honest and record.type != Checkpoint.TYPE:
            self._muted.discard(record.node)
            self._check_round_order(record)

    def forget_votes(self, node: NodeId) -> None:
        self._latest.pop(node, None)
        self._accepted.pop(node, None)

    def _on_executed(self, record: Executed) -> None:
        super()._on_executed(record)
        self._decided[record.node] = max(self._decided[record.node], record.sequence)

    def _on_held(self, record: Signed) -> None:
        now = (record.epoch, record.sequence, record.view)
        if record.node not in self._latest or now >= self._latest[record.node][0]:
            self._held.add((record.node, record.type, now))

    def _check_round_order(self, record: Signed) -> None:
        """Track a validator's highest round, and report a message signed for an earlier one."""
        now = (record.epoch, record.sequence, record.view)
        latest, types = self._latest.get(record.node, (now, set()))
        if now >= latest:
            self._latest[record.node] = now, {record.type, *(types if now == latest else ())}
        elif (record.node, record.type, now) not in self._held:
            what = Text("signed {} in view {} ", one(record.type), record.view)
            what += Text("after it had reached view {} of height {}", latest[2], latest[1])
            self._check.fail_at(record, what, "past-round")

    def _is_bound(self, node: NodeId) -> bool:
        """Whether a validator has signed something that it must remember, and is still honest."""
        return node in self._latest and node in self._context.honest

    def _on_accepted(self, record: Reached) -> None:
        is_voting = self._is_bound(record.node) and record.node not in self._muted
        if not is_voting or record.sequence <= self._decided[record.node]:
            return
        _, height, view = self._latest[record.node][0]
        now = (record.sequence, record.view, record.digest)
        before, self._accepted[record.node] = self._accepted.get(record.node, now), now
        is_second_proposal = before[:2] == now[:2] and before != now
        if record.sequence == height and (record.view < view or is_second_proposal):
            what = "accepted a proposal in view {}, which it had left or voted in"
            self._check.fail_at(record, Text(what, record.view), "past-round")

    def _on_status(self, record: Sent) -> None:
        """Report a STATUS message that omits a view or vote that its sender signed earlier."""
        status = cast("Status", record.message)
        if not self._is_bound(record.node) or status.executed < self._decided[record.node]:
            return
        if record.node in self._diverged:  # it never votes again, so it needs no earlier vote
            return
        (epoch, height, view), types = self._latest[record.node]
        if (status.epoch, status.executed + 1) != (epoch, height) or status.view > view:
            return
        proposal, prepare, commit = self._context.protocol.agreement
        slot, position = status.slots[0], self._epochs.of(epoch).position(record.node)
        lost = ""
        if status.view < view:
            lost = "that it reached"
        elif types & {proposal, prepare} and not slot.has_pre_prepare:
            lost = "the proposal that it voted for in"
        elif commit in types and in_mask(position, slot.prepares):
            lost = "" if in_mask(position, slot.commits) else "the block that it prepared in"
        if lost:
            what = Text("forgot {} view {}: its STATUS no longer shows it", lost, view)
            self._check.fail(record.at_us, record.node, height, what, "forgotten-vote")
