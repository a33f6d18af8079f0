"""PBFT's retransmission of votes, proposals and view-change messages (rules 16 and 17).

Messages get lost, and none is acknowledged. Instead, replicas regularly report in a STATUS what
they hold, and peers resend what is missing. ``before`` and ``now`` are a peer's last two reports. A
message that is missing in just one report is probably still on its way, so votes are resent only if
both lack them. ``consensus.common.catch_up`` sends the STATUS and resends decided blocks.

A *slot* holds the messages for one sequence number. A replica is *active* unless it is changing
views. ``core.entrance`` has the NEW-VIEWs that the replica has received but not yet fully checked.
"""

from consensus.certificates import mask_of, mask_to_bytes
from consensus.common import catch_up
from consensus.messages import CommitCertificate, SlotStatus, Status
from consensus.pbft.core import Core
from consensus.pbft.equivocation import compare_commits
from consensus.types import Sequence


class CatchUp(catch_up.CatchUp[CommitCertificate]):
    """Reports missing slots and view changes in STATUS, and resends what peers lack."""

    core: Core

    def agrees(self) -> bool:
        """Whether agreement is under way on a slot that is not executed yet."""
        return max(self.core.slots, default=0) > self.core.executed

    def view_changes(self) -> int:
        """A bit mask of the members from which this replica has a VIEW-CHANGE for the view that it
        is changing to, or for a later view."""
        core = self.core
        if core.active:
            return 0
        held = core.views.received.items()
        return mask_of(core.committee, (id_ for id_, change in held if change.view >= core.view))

    def slots(self) -> tuple[SlotStatus, ...]:
        """The proposal and the votes that this replica holds for each unexecuted slot."""
        if not self.core.active:
            return ()
        return tuple(
            SlotStatus(
                sequence,
                slot.pre_prepare is not None,
                mask_to_bytes(slot.prepares.mask),
                mask_to_bytes(slot.commits.mask),
            )
            for sequence, slot in self.core.slots.items()
            if sequence > self.core.executed
        )

    def fetch_missing(self) -> None:
        self.core.entrance.fetch_missing()
        self.core.entrance.check_entries()

    def shows_unknown_view(self, status: Status) -> bool:
        """Whether the peer may have a NEW-VIEW or VIEW-CHANGE that this replica lacks."""
        core = self.core
        if status.epoch != core.committee.epoch or status.view <= core.view:
            return False
        received = core.views.received.get(status.sender)
        return status.active or received is None or received.view < status.view

    def decision(self, sequence: Sequence) -> CommitCertificate | None:
        slot = self.core.slots.get(sequence)
        return None if slot is None else slot.decision

    def compare(self, certificate: CommitCertificate) -> None:
        compare_commits(self.core, certificate)

    def resend(self, before: Status, now: Status) -> None:
        """Resend messages of view changes, and votes to a peer in the same active view."""
        core = self.core
        self._resend_view(before, now)
        if core.active and now.active and now.view == before.view == core.view:
            self._resend_votes(before, now)

    def _resend_view(self, before: Status, now: Status) -> None:
        """Resend the NEW-VIEW, or this replica's VIEW-CHANGE, to a peer that lacks it."""
        core = self.core
        if core.active:
            # As tuples, (v, False), waiting for view v, sorts before (v, True), active in view v.
            late = (now.view, now.active) < (core.view, True)
            was_late = (before.view, before.active) < (core.view, True)
            # `began` records the NEW-VIEW with which this replica entered its view, if any.
            began = core.current_view.began
            if late and was_late and began is not None and self.is_my_turn(now):
                core.send(now.sender, began.new_view)
            return
        # This replica is changing views too. It relays NEW-VIEWs that it is still checking. It also
        # repeats the VIEW-CHANGE with which it `left` its view, unless the peer has confirmed it.
        for entry in core.entrance.entries.values():
            if not now.active and now.view == entry.new_view.view:
                core.send(now.sender, entry.new_view)
        left = core.current_view.left
        if left is None or now.view > left.view_change.view:
            return
        own = left.view_change
        if not any(
            status.view == own.view and not status.active and self.has_mine(status.view_changes)
            for status in (before, now)
        ):
            core.send(now.sender, own)

    def _resend_votes(self, before: Status, now: Status) -> None:
        """Resend this replica's proposals and votes that both STATUS messages show as missing."""
        core = self.core
        if now.executed >= max(core.slots, default=0):
            return
        empty = SlotStatus(0, False, b"", b"")
        held_before = {slot.sequence: slot for slot in before.slots}
        held_now = {slot.sequence: slot for slot in now.slots}
        first = now.executed + 1
        last = min(now.stable + core.parameters.window, core.high)
        for sequence, slot in core.slots.items():
            if not first <= sequence <= last:
                continue
            old, new = held_before.get(sequence, empty), held_now.get(sequence, empty)
            proposal = slot.pre_prepare
            if proposal is not None and proposal.sender == core.id:
                had_it = old.has_pre_prepare or new.has_pre_prepare
                if not had_it and not core.pacer.is_in_transit(slot.accepted_us, core.now_us):
                    core.send(now.sender, proposal)
            prepare = slot.prepares.votes.get(core.position)
            if prepare and not (self.has_mine(new.prepares) or self.has_mine(old.prepares)):
                core.send(now.sender, prepare)
            commit = slot.commits.votes.get(core.position)
            if commit and not (self.has_mine(new.commits) or self.has_mine(old.commits)):
                core.send(now.sender, commit)
