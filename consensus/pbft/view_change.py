"""Leaving a view: VIEW-CHANGEs, and the new primary's NEW-VIEW (rules 12 to 14, 19 and 20).

A replica that gives up on the primary stops voting, and tells all others what it has prepared. The
next primary collects a quorum of these reports, and proposes again every batch that may have been
decided. ``view_entrance`` checks the resulting NEW-VIEW and enters the view.
"""

from functools import partial
from typing import Final

from consensus.causes import Cause
from consensus.messages import Checkpoint, NewView, PrePrepare, ViewChange
from consensus.outcomes import Reason
from consensus.pbft.core import Core
from consensus.pbft.equivocation import compare_prepared
from consensus.pbft.new_view import select, view_change_flaw
from consensus.records import NewViewRecord, ViewChangeRecord
from consensus.types import NodeId, Sequence, View


class ViewChanger:
    """Leaves a view, collects VIEW-CHANGEs and, as the new primary, builds the NEW-VIEW."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.received: dict[NodeId, ViewChange] = {}
        """The highest valid VIEW-CHANGE of each member, one's own included (rule 32)."""

    def epoch_entered(self) -> None:
        self.received = {}

    # -- leaving a view ---------------------------------------------------------------

    def start(self, view: View, cause: str) -> None:
        """Send a VIEW-CHANGE for ``view`` with all prepared certificates (rules 12 and 13)."""
        core = self.core
        if core.halted or view <= core.view:
            return
        # The message shows every prepared certificate above the stable checkpoint, also those of
        # earlier views: any of them may belong to a batch that another replica has executed.
        message = core.sign(
            ViewChange(
                *core.origin,
                view,
                core.stable,
                core.checkpoints.proof,
                tuple(s.certificate for s in core.slots.values() if s.certificate is not None),
            )
        )
        if message is None:
            return
        # Stop voting in the old view, durably, before the message goes out. A later COMMIT there
        # could decide a batch that this VIEW-CHANGE doesn't show, and that the new view would then
        # overwrite.
        core.current_view.leave(ViewChangeRecord(message))
        core.milestone("view-change-started", view, core.executed, cause=cause)
        core.broadcast(message)
        core.catch_up.watch()
        self._count()

    def on_view_change(self, message: ViewChange) -> Reason:
        """Keep a valid VIEW-CHANGE for a higher (or the pending) view, one per sender."""
        core = self.core
        if message.uncovered:
            return Reason.MALFORMED  # it has unsigned data, which a relay may have added (rule 32)
        # A pending NEW-VIEW may name this message, even if it is too old to be kept below.
        supplied = core.entrance.supply(message)
        if message.view < core.view or (message.view == core.view and core.active):
            return supplied or Reason.OLD_VIEW
        known = self.received.get(message.sender)
        if known is not None and known.view > message.view:
            return supplied or Reason.SUPERSEDED
        if known is not None and known.view == message.view:
            if known.digest_bytes == message.digest_bytes:
                return supplied or Reason.DUPLICATE
            core.report("conflicting-view-change", known, message)
            return supplied or Reason.CONFLICTING
        if flaw := self.flaw_of(message):
            return flaw
        compare_prepared(core, message, self.received.values())
        self.received[message.sender] = message
        self._join()
        self._count()
        return Reason.ACCEPTED

    def flaw_of(self, message: ViewChange) -> Reason | None:
        core = self.core

        def proof_flaw(proof: tuple[Checkpoint, ...], sequence: Sequence) -> Reason | None:
            check = partial(core.stable_proof_flaw, proof, sequence)
            return core.verify_once(message, core.configurations.at(sequence), check)

        return view_change_flaw(
            message,
            core.committee,
            core.parameters.window,
            core.authentic,
            proof_flaw,
            core.accepts_certificate,
            core.verify_once,
        )

    def _join(self) -> None:
        """If f+1 peers request higher views, join the lowest of those views at once (rule 19)."""
        core = self.core
        # Among f+1 peers one is honest, so Byzantine replicas alone can't force a view change.
        # Waiting for this replica's own time-out would only delay the quorum.
        while True:
            before = core.view
            higher = [
                vc.view
                for vc in self.received.values()
                if vc.view > before and vc.sender != core.id
            ]
            if len(higher) < core.committee.weak_quorum:
                return
            self.start(min(higher), Cause.JOINED_VIEW_CHANGE.text(count=len(higher)))
            if core.view == before:
                return

    def _count(self) -> None:
        """At a quorum of VIEW-CHANGEs, start the new-view timer (rule 20) and, as the new primary,
        send the NEW-VIEW (rule 14)."""
        core = self.core
        if core.active:
            return
        # Requests for higher views count too. Only each member's latest one is kept, so without
        # them the timer might never start, and this replica would wait forever.
        pending = core.view
        requests = len([vc for vc in self.received.values() if vc.view >= pending])
        if requests >= core.committee.quorum:
            core.timeouts.quorum_wants_view()
        if core.committee.primary(core.view) == core.id and core.id not in core.entrance.entries:
            self._make_new_view()

    def forget(self, view: View) -> None:
        """Drop VIEW-CHANGEs for views up to ``view``."""
        self.received = {s: vc for s, vc in self.received.items() if vc.view > view}

    def count_again(self) -> None:
        """Re-evaluate the collected VIEW-CHANGEs after a state transfer.

        During the transfer this replica signed nothing, and its timers may have expired. It may
        have to join others now (rule 19); they won't send their VIEW-CHANGEs again.
        """
        self._join()
        self._count()

    # -- the new primary (rule 14) ----------------------------------------------------

    def _make_new_view(self) -> None:
        """Send the NEW-VIEW, if a quorum has requested exactly the pending view."""
        core = self.core
        voters = [
            self.received[id_]
            for id_ in core.committee.ids
            if id_ in self.received and self.received[id_].view == core.view
        ][: core.committee.quorum]
        if len(voters) < core.committee.quorum:
            return
        # Each proposal is signed on its own, so that it can become part of a prepared certificate.
        # The NEW-VIEW names the VIEW-CHANGEs only by digest; backups fetch those that they lack.
        proposals = []
        for sequence, digest in select(voters).proposals:
            proposal = core.sign(PrePrepare(*core.origin, core.view, sequence, digest))
            if proposal is None:
                return
            proposals.append(proposal)
        named = tuple((vc.sender, vc.digest_bytes) for vc in voters)
        new_view = core.sign(NewView(*core.origin, core.view, named, tuple(proposals)))
        if new_view is None:
            return
        # Write before sending. After a crash, another quorum could yield a different NEW-VIEW for
        # the same view (rule 24).
        record = NewViewRecord(new_view, tuple(voters))
        core.persist(record)
        core.broadcast(new_view)
        core.entrance.made(new_view, voters)
