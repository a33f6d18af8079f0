"""Entering a view: validating a NEW-VIEW and fetching the data it references (rules 15, 16).

The new primary may be Byzantine, so a backup works out for itself what the view must propose again.
A NEW-VIEW names VIEW-CHANGEs and batches only by digest. It therefore stays in ``Entrance.entries``
while the replica fetches the VIEW-CHANGEs, compares the proposals with what follows from them, and
obtains the checkpoint and the batches. Only then is the view entered.

Rule numbers refer to this package's README.md. *The invariants* are self-checks of the replica.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from consensus.causes import Cause
from consensus.certificates import final_flaw
from consensus.common.answers import Answers
from consensus.limits import MAX_VIEW
from consensus.messages import (
    NULL_BATCH,
    NULL_DIGEST,
    Batch,
    BatchReply,
    FetchBatch,
    FetchViewChange,
    NewView,
    PrePrepare,
    ViewChange,
)
from consensus.outcomes import Reason
from consensus.pbft.core import Core
from consensus.pbft.new_view import Selection, new_view_flaw, select
from consensus.records import AcceptedRecord, NewViewRecord
from consensus.types import Digest, NodeId, Sequence, View


class PendingNewView:
    """A NEW-VIEW under validation, with the VIEW-CHANGEs and batches collected for it."""

    def __init__(self, new_view: NewView, voters: Iterable[ViewChange] = ()) -> None:
        self.new_view: Final = new_view
        self.view_changes = {voter.sender: voter for voter in voters}
        self.selection: Selection | None = None
        """The re-proposals, set once all referenced VIEW-CHANGEs are present and confirm them."""
        self.batches: dict[Digest, Batch] = {}
        self.received_us: int | None = None
        """Local time at which a peer's NEW-VIEW arrived; kept only for the invariants."""
        self.reported: Reason | None = None
        """The outcome so far, for observers; None until the first check of the NEW-VIEW ends."""


class Entrance:
    """Checks NEW-VIEWs, fetches missing messages that they name, and enters the view."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.entries: dict[NodeId, PendingNewView] = {}
        """NEW-VIEWs that are being checked, the highest of each primary. One per primary, so that a
        false one for a far view can't displace an honest one (rule 32)."""
        self.offered: NewView | None = None
        """The last NEW-VIEW received, even if it was refused; kept only for the invariants."""
        self._answers: Final = Answers(core.parameters.status_interval_us // 2)

    def epoch_entered(self) -> None:
        self.entries = {}
        self._answers.forget()

    def resume(self, record: NewViewRecord, accepted: Mapping[Sequence, PrePrepare]) -> None:
        """After boot, re-enter a view whose re-proposals were not all accepted before a crash."""
        core, new_view = self.core, record.new_view
        has_all = all(
            p.sequence <= core.stable or p.sequence in accepted for p in new_view.pre_prepares
        )
        if has_all and select(record.view_changes).min_sequence <= core.stable:
            return
        core.current_view.restore_unfinished()
        self.entries[new_view.sender] = PendingNewView(new_view, record.view_changes)
        core.timeouts.quorum_wants_view()
        self.check_entries()

    # -- the backups (rule 15) --------------------------------------------------------

    def receive(self, message: NewView) -> Reason:
        """Note a NEW-VIEW for the invariants, and handle it."""
        # The invariants require `offered` to be handled. But if this primary has a NEW-VIEW pending
        # already, a correct replica may drop either of the two.
        self.offered = None if message.sender in self.entries else message
        return self.on_new_view(message)

    def on_new_view(self, message: NewView) -> Reason:
        """Check a NEW-VIEW's form, then collect the VIEW-CHANGEs that it names."""
        core = self.core
        if message.sender != core.committee.primary(message.view):
            return Reason.NOT_THE_LEADER
        if message.sender == core.id:
            return Reason.OWN_MESSAGE
        # Never go back below a view that this replica has requested. Its VIEW-CHANGE for that view
        # is already signed, and would not show what it prepared in the lower one.
        if message.view < core.view or (core.active and message.view == core.view):
            return Reason.OLD_VIEW
        # A relay may have added data that the signature doesn't cover, so drop such a message
        # without accusing the primary.
        if message.view > MAX_VIEW or message.uncovered:
            return Reason.MALFORMED
        held = self.entries.get(message.sender)
        if held is not None and held.new_view.view > message.view:
            return Reason.SUPERSEDED
        if held is not None and held.new_view.view == message.view:
            if held.new_view.digest_bytes == message.digest_bytes:
                return Reason.DUPLICATE
            core.report("conflicting-new-view", held.new_view, message)
            return Reason.CONFLICTING
        if not core.authentic(message):
            return Reason.BAD_SIGNATURE
        if flaw := self._form_flaw(message):
            self._refuse(message)
            return flaw
        entry = self.entries[message.sender] = PendingNewView(message)
        entry.received_us = core.now_us
        for sender, digest in message.view_changes:
            known_change = core.views.received.get(sender)
            if known_change is not None and known_change.digest_bytes == digest:
                entry.view_changes[sender] = known_change
        self._fetch(entry)
        self.check_entries()
        entry.reported = entry.reported or Reason.AWAITS_DATA
        return entry.reported

    def made(self, new_view: NewView, voters: list[ViewChange]) -> None:
        """Validate and enter this replica's own NEW-VIEW like any other."""
        self.entries[self.core.id] = PendingNewView(new_view, voters)
        self.check_entries()

    def _form_flaw(self, message: NewView) -> Reason | None:
        core = self.core
        return new_view_flaw(message, core.committee, core.parameters.window, core.authentic)

    def _conclude(self, entry: PendingNewView, reason: Reason) -> None:
        """Note a NEW-VIEW's outcome, and report it if the message has had to wait."""
        if entry.reported is Reason.AWAITS_DATA:
            self.core.resolved(entry.new_view, entry.new_view, reason)
        entry.reported = reason

    def _refuse(self, message: NewView, proofs: tuple[ViewChange, ...] = ()) -> None:
        """Report an invalid NEW-VIEW, and give up on its view if that is the pending one.

        ``proofs`` are those VIEW-CHANGEs, named in the NEW-VIEW, that show why it is invalid.
        """
        core = self.core
        core.report("bogus-new-view", message, message, proofs)
        held = self.entries.get(message.sender)
        if held is not None and held.new_view.view == message.view:
            del self.entries[message.sender]
        # Only the awaited view is given up. Otherwise a Byzantine replica could force view changes
        # with invalid NEW-VIEWs for any later view that it leads.
        if not core.active and message.view == core.view:
            core.timeouts.give_up(Cause.INVALID_NEW_VIEW.text())

    def forget(self, view: View) -> None:
        """Drop NEW-VIEWs for views up to ``view``."""
        self.entries = {s: e for s, e in self.entries.items() if e.new_view.view > view}

    def supply(self, message: ViewChange) -> Reason | None:
        """Pass a received VIEW-CHANGE to the pending NEW-VIEWs that reference it. Return its
        outcome there, or None if none does."""
        core = self.core
        wanting = [
            entry
            for entry in self.entries.values()
            if message.sender not in entry.view_changes
            and (message.sender, message.digest_bytes) in entry.new_view.view_changes
        ]
        if not wanting:
            return None
        flaw = core.views.flaw_of(message)
        if flaw is None:
            for entry in wanting:
                entry.view_changes[message.sender] = message
            self.check_entries()
        elif core.authentic(message):
            for entry in wanting:  # its primary counted an invalid VIEW-CHANGE
                self._conclude(entry, Reason.INVALID_CHANGE)
                self._refuse(entry.new_view, (message,))
        return flaw or Reason.ACCEPTED

    def fetch_missing(self) -> None:
        """Ask for everything that the NEW-VIEWs name and this replica lacks."""
        for entry in self.entries.values():
            self._fetch(entry)

    def _fetch(self, entry: PendingNewView) -> None:
        core = self.core
        for sender, digest in entry.new_view.view_changes:
            if sender not in entry.view_changes:
                self._ask(FetchViewChange(*core.origin, entry.new_view.view, sender, digest))
        if entry.selection is not None:
            for sequence, digest in self._missing_batches(entry, entry.selection):
                self._ask(FetchBatch(*core.origin, sequence, digest))

    def _ask(self, message: FetchViewChange | FetchBatch) -> None:
        signed = self.core.sign(message)
        if signed is not None:
            self.core.broadcast(signed)

    def _missing_batches(
        self, entry: PendingNewView, selection: Selection
    ) -> list[tuple[Sequence, Digest]]:
        return [
            (sequence, digest)
            for sequence, digest in selection.proposals
            if sequence > self.core.stable and self._batch(entry, sequence, digest) is None
        ]

    def _batch(self, entry: PendingNewView, sequence: Sequence, digest: Digest) -> Batch | None:
        if digest == NULL_DIGEST:
            return NULL_BATCH
        slot = self.core.slots.get(sequence)
        known = slot.known_batch(digest) if slot is not None else None
        return entry.batches.get(digest) if known is None else known

    # -- serving fetch requests --------------------------------------------------------

    def on_fetch_view_change(self, message: FetchViewChange) -> Reason:
        core, began = self.core, self.core.current_view.began
        candidates = (
            *(() if began is None else began.view_changes),
            core.views.received.get(message.author),
            *(entry.view_changes.get(message.author) for entry in self.entries.values()),
        )
        for known in candidates:
            if known is not None and known.digest_bytes == message.digest:
                if not core.authentic(message):
                    return Reason.BAD_SIGNATURE
                if not self._is_within_rate_limit(message.sender, message.digest):
                    return Reason.RATE_LIMITED
                core.send(message.sender, known)
                return Reason.ACCEPTED
        return Reason.UNANSWERED

    def on_fetch_batch(self, message: FetchBatch) -> Reason:
        core = self.core
        slot = core.slots.get(message.sequence)
        batch = slot.known_batch(message.digest) if slot is not None else None
        if batch is None:
            return Reason.UNANSWERED
        if not core.authentic(message):
            return Reason.BAD_SIGNATURE
        if not self._is_within_rate_limit(message.sender, (message.sequence, message.digest)):
            return Reason.RATE_LIMITED
        reply = core.sign(BatchReply(*core.origin, message.sequence, batch))
        if reply is None:
            return Reason.UNANSWERED
        core.send(message.sender, reply)
        return Reason.ACCEPTED

    def _is_within_rate_limit(self, asker: NodeId, what: Any) -> bool:
        """Whether a peer's request for a batch or VIEW-CHANGE is within its rate limit."""
        core = self.core
        limit = 2 * (core.committee.n + core.parameters.window)
        return self._answers.allow(asker, what, core.now_us, limit)

    def on_batch(self, message: BatchReply) -> Reason:
        """Accept a fetched batch if its digest matches one that a NEW-VIEW needs."""
        digest = message.batch.digest
        reason = Reason.NOT_AWAITED
        for entry in self.entries.values():
            if entry.selection and (message.sequence, digest) in entry.selection.proposals:
                entry.batches[digest] = message.batch
                reason = Reason.UNVERIFIED
        self.check_entries()
        return reason

    # -- entering a view --------------------------------------------------------------

    def check_entries(self) -> None:
        """Check each pending NEW-VIEW, highest first, and enter its view if it is complete."""
        for entry in sorted(self.entries.values(), key=lambda e: -e.new_view.view):
            if self.entries.get(entry.new_view.sender) is entry and not self.core.halted:
                self._check_entry(entry)

    def _check_entry(self, entry: PendingNewView) -> None:
        """Enter the view if its NEW-VIEW is valid and all referenced data has arrived."""
        core = self.core
        if entry.selection is None:
            if len(entry.view_changes) < core.committee.quorum:
                return
            # Repeat the primary's computation. Trusting its proposals would let it replace a batch
            # that some replica has executed.
            voters = tuple(entry.view_changes[s] for s, _ in entry.new_view.view_changes)
            selection = select(voters)
            offered = tuple((p.sequence, p.digest) for p in entry.new_view.pre_prepares)
            flaw = None
            if any(vc.view != entry.new_view.view for vc in voters):
                flaw = Reason.MISMATCHED_CHANGE
            elif offered != selection.proposals:
                flaw = Reason.NOT_HIGHEST_PREPARED
            if flaw := final_flaw(core.accepts_certificate, "new-view", voters, flaw):
                self._conclude(entry, flaw)
                self._refuse(entry.new_view, voters)
                return
            # Use the offered proposals. They differ from the computed ones only if a subclass has
            # overridden the check above.
            selection = Selection(selection.min_sequence, selection.proof, offered)
            if self._contradicts_history(entry.new_view.view, selection):
                # The proposals follow correctly from the VIEW-CHANGEs, so the primary is not to
                # blame. More than f validators must have signed false votes (rule 34).
                core.halt(f"NEW-VIEW for {entry.new_view.view} contradicts what was executed")
                self._conclude(entry, Reason.CONTRADICTS_DECISION)
                return
            entry.selection = selection
            self._fetch(entry)
        selection = entry.selection
        # The view proposes nothing up to its checkpoint, so this replica must reach that first.
        if selection.min_sequence > core.stable:
            if selection.min_sequence > core.executed:
                core.catch_up.lagging(selection.min_sequence)
            # Adopting moves the watermark and comes back here through check_entries.
            core.checkpoints.adopt(selection.proof)
            return
        if not self._missing_batches(entry, selection):
            self._enter(entry, selection)

    def _contradicts_history(self, view: View, selection: Selection) -> bool:
        """Whether a NEW-VIEW's re-proposals omit or replace an already executed batch (rule 33)."""
        core = self.core
        offered = dict(selection.proposals)
        return any(
            slot.decision is not None
            and slot.decision.view < view
            and offered.get(sequence) != slot.decision.digest
            for sequence, slot in core.slots.items()
            if selection.min_sequence < sequence <= core.executed
        )

    def _enter(self, entry: PendingNewView, selection: Selection) -> None:
        """Persist and enter the view, then agree on its re-proposals (rules 15 and 23)."""
        core = self.core
        new_view = entry.new_view
        self._conclude(entry, Reason.ACCEPTED)
        batches = {
            sequence: self._batch(entry, sequence, digest)
            for sequence, digest in selection.proposals
        }
        voters = tuple(entry.view_changes[s] for s, _ in new_view.view_changes)
        core.current_view.enter(NewViewRecord(new_view, voters))
        core.milestone("new-view-entered", new_view.view, core.executed)
        core.pool.release_selected()
        for proposal in new_view.pre_prepares:
            self._reagree(proposal, batches[proposal.sequence])
        core.timeouts.quorum_wants_view()
        core.timeouts.view_entered()
        if not core.timeouts.something_waits():
            core.timeouts.stop_new_view()
        core.normal.view_entered(selection.max_sequence)

    def _reagree(self, header: PrePrepare, batch: Batch | None) -> None:
        """Accept a proposal of the NEW-VIEW, and vote for it.

        The replica votes even if it has executed the slot, since others may need its vote to
        decide it. The batch is not executed again.
        """
        core = self.core
        slot = core.slot(header.sequence)
        if slot is None or batch is None:
            return  # at or below the watermark by now: nothing to agree on
        proposal = header.with_batch(batch)
        core.persist(AcceptedRecord(proposal))
        if header.sequence > core.executed:
            core.pool.mark_selected(batch.requests)
        core.normal.accept(slot, proposal)
