"""The shared state of a PBFT replica's components, and PBFT's protocol hooks.

A replica is split into components, such as the normal case, the view change and the time-outs. Each
holds the one ``Core``, and reaches the others through it. The components that all protocols share
(``consensus.common``) call the *hooks* below, which ``common.protocol_hooks`` documents. Rule
numbers are those of ``consensus/pbft/README.md``.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, ClassVar, Final

from consensus.accountability import sign_guard
from consensus.checkpoint_state import CheckpointState
from consensus.common import core as common
from consensus.messages import Message, Request
from consensus.pbft.evidence import KINDS
from consensus.pbft.slot import Slot
from consensus.records import AcceptedRecord, LogRecord, NewViewRecord, PreparedRecord
from consensus.types import NodeId, Sequence, View

if TYPE_CHECKING:
    from consensus.pbft.catch_up import CatchUp
    from consensus.pbft.current_view import CurrentView
    from consensus.pbft.normal_case import NormalCase
    from consensus.pbft.proposing import Proposer
    from consensus.pbft.timeouts import Timeouts
    from consensus.pbft.view_change import ViewChanger
    from consensus.pbft.view_entrance import Entrance
    from consensus.protocol import Environment


GUARDED: Final = frozenset(
    {"pre-prepare", "prepare", "commit", "checkpoint", "view-change", "new-view"}
)
"""The types of message of which a replica must never sign two conflicting versions."""


class SignGuard(sign_guard.SignGuard):
    """PBFT's sign guard: refuses conflicting votes, checkpoints and view changes (rule 24)."""

    TYPES: ClassVar = GUARDED


class Core(common.Core):
    """Shared state of one PBFT replica."""

    catch_up: CatchUp
    proposer: Proposer
    normal: NormalCase
    current_view: CurrentView
    views: ViewChanger
    entrance: Entrance
    timeouts: Timeouts

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment, SignGuard(), KINDS)
        self.slot_view: View = 0
        """The last view entered, to which the votes in ``slots`` belong. During a view change it is
        lower than ``view``, the view that the replica is trying to enter."""
        self.slots: dict[Sequence, Slot] = {}
        """The log slots above the low watermark, in order of sequence."""
        self.slots_peak = 0

    @property
    def is_primary(self) -> bool:
        """Whether this replica proposes in the active view."""
        return self.committee.primary(self.view) == self.id and self.may.propose

    @property
    def leader(self) -> NodeId:
        """The primary of the active or pending view."""
        return self.committee.primary(self.view)

    def slot(self, sequence: Sequence) -> Slot | None:
        """The slot at ``sequence``, created on demand; None outside the watermarks (rule 3)."""
        slot = self.slots.get(sequence)
        if slot is None and self.stable < sequence <= self.high:
            comes_last = sequence > next(reversed(self.slots), 0)
            slot = self.slots[sequence] = Slot(sequence, self.slot_view)
            if not comes_last:
                self.slots = dict(sorted(self.slots.items()))
            if len(self.slots) > self.slots_peak:
                self.slots_peak = len(self.slots)
        return slot

    # -- protocol hooks ----------------------------------------------------------------

    @property
    def request_timeout_us(self) -> int:
        return self.timeouts.request_timeout_us

    @property
    def last_old_height(self) -> Sequence:
        return self.stable

    def kept_messages(self) -> Iterable[Message]:
        yield from self.normal.future
        yield from self.normal.postponed
        for slot in self.slots.values():
            yield from slot.prepares.votes.values()
            yield from slot.commits.votes.values()
        for entry in self.entrance.entries.values():
            yield entry.new_view

    def propose_soon(self) -> None:
        self.proposer.propose_soon()

    def deliver_next(self) -> None:
        self.normal.deliver_next()

    def request_waiting(self, request: Request) -> None:
        self.timeouts.request_waiting(request)

    def fill_waiting(self) -> None:
        self.timeouts.fill_waiting()

    def restart_deadlines(self) -> None:
        self.timeouts.jumped()

    def stable_moved(self) -> None:
        # A quorum has signed the state at the stable checkpoint, so no view change needs the
        # certificates up to it, and a lagging peer can fetch that state instead.
        for passed in [n for n in self.slots if n <= self.stable]:
            del self.slots[passed]
        self.timeouts.stable_moved()

    def window_moved(self) -> None:
        if self.active:
            self.normal.replay_future()
            self.proposer.propose_soon()
        self.entrance.check_entries()

    def epoch_reset(self) -> None:
        self.current_view.enter_epoch()
        self.views.epoch_entered()
        self.entrance.epoch_entered()
        self.timeouts.epoch_entered()

    def begin_epoch_in(self, view: View) -> None:
        self.current_view.enter_epoch(view)

    def epoch_left(self) -> None:
        self.normal.epoch_left()

    def epoch_entered(self) -> None:
        self.normal.epoch_entered()

    def installed(self, state: CheckpointState) -> None:
        self.proposer.skip_to(self.executed + 1)

    def vote_again(self) -> None:
        self.normal.vote_again()

    def records(self) -> Iterable[LogRecord]:
        """The records to keep when the vote log is compacted: certificates, proposals and view
        changes. The vote log is the disk's record of what this replica has signed."""
        for slot in self.slots.values():
            if slot.certificate is not None:
                yield PreparedRecord(slot.certificate)
                if slot.certificate_batch is not None and (
                    slot.pre_prepare is None or slot.pre_prepare.digest != slot.certificate.digest
                ):
                    # The certificate is from an earlier view, and the slot's current proposal has
                    # another batch or none. So save the certificate's own proposal, with its batch.
                    proposal = slot.certificate.pre_prepare.with_batch(slot.certificate_batch)
                    yield AcceptedRecord(proposal)
        if self.current_view.began is not None:
            yield self.current_view.began
        for slot in self.slots.values():
            if slot.pre_prepare is not None:
                yield AcceptedRecord(slot.pre_prepare)
        if self.current_view.left is not None:
            yield self.current_view.left
        pending = self.entrance.entries.get(self.id)
        if pending is not None:
            # This replica has signed and sent a NEW-VIEW, but still waits for a checkpoint or a
            # batch. Without the record it could sign a different NEW-VIEW for the same view after a
            # crash (rule 24).
            voters = tuple(pending.view_changes[s] for s, _ in pending.new_view.view_changes)
            yield NewViewRecord(pending.new_view, voters)
