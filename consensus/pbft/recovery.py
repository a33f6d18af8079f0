"""Rebuilds a PBFT replica after a restart (rules 16, 23 and 24 in this package's README).

The *vote log* is the file in which a replica records proposals, certificates and view changes
before it sends the messages that depend on them. A replica that forgot these could contradict its
own votes, as a Byzantine one does. Votes are not logged: they follow from the records.

The base class calls ``read`` for each record, then ``restore``, and then ``resume``. A *slot* holds
the state of one sequence number, and ``core.slot_view`` is the view that the slots belong to.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Final

from consensus.common import recovery
from consensus.events import Boot
from consensus.hooks import RecordKind
from consensus.messages import NULL_BATCH, NULL_DIGEST, Batch, CommitCertificate, PrePrepare
from consensus.pbft.core import Core
from consensus.pbft.slot import Phase
from consensus.records import AcceptedRecord, NewViewRecord, PreparedRecord, ViewChangeRecord
from consensus.types import Digest, Sequence


def boot(core: Core, event: Boot) -> None:
    """Rebuild the replica from its vote log and the blocks that its validator replayed."""
    Recovery(core, event.log).boot(event)


class Recovery(recovery.Recovery):
    """Restores views and slots from the vote log, and signs the votes that they imply again."""

    KINDS: ClassVar[Mapping[type, RecordKind]] = {
        **recovery.Recovery.KINDS,
        AcceptedRecord: "vote",
        PreparedRecord: "lock",
        ViewChangeRecord: "view",
        NewViewRecord: "view",
    }
    core: Core

    def __init__(self, core: Core, log: tuple[Any, ...]) -> None:
        self.core = core
        self._batches: Final[dict[Digest, Batch]] = {NULL_DIGEST: NULL_BATCH}
        for record in log:
            if isinstance(record, AcceptedRecord) and record.pre_prepare.batch is not None:
                self._batches[record.pre_prepare.digest] = record.pre_prepare.batch
        self._accepted: Final[dict[Sequence, PrePrepare]] = {}
        """Proposals of the last view entered."""

    def read(self, record: Any) -> None:
        """Apply one record of the vote log; records come in the order of writing."""
        core = self.core
        match record:
            case ViewChangeRecord():
                core.current_view.restore(record)
            case NewViewRecord():
                core.current_view.restore(record)
                self._accepted.clear()
            case AcceptedRecord():
                self._accepted[record.pre_prepare.sequence] = record.pre_prepare
            case PreparedRecord():
                slot = core.slot(record.certificate.sequence)
                if slot is not None:
                    slot.certificate = record.certificate
                    slot.certificate_batch = self._batches.get(record.certificate.digest)

    def restore(self, event: Boot) -> None:
        """Restore accepted proposals, and the decisions of executed slots still in the window."""
        for block in event.blocks:
            slot = self.core.slot(block.sequence)
            if slot is not None:
                assert isinstance(block.certificate, CommitCertificate)
                slot.decision, slot.decided_batch = block.certificate, block.batch
        for proposal in self._accepted.values():
            self._restore_slot(proposal)

    def _restore_slot(self, proposal: PrePrepare) -> None:
        """Restore an accepted proposal and its certificate, and vote for it again."""
        core = self.core
        slot = core.slot(proposal.sequence)
        if slot is None or proposal.view != core.slot_view:
            return
        if proposal.sender == core.id:
            core.guard.allows(proposal)  # records it, so that no conflicting proposal gets signed
        certificate = slot.certificate
        if certificate is not None and certificate.view == core.slot_view:
            for vote in certificate.prepares:
                slot.prepares.votes[slot.prepares.position_of(vote.sender, core.committee)] = vote
        if core.active:
            core.normal.accept(slot, proposal)
            return
        # The replica had left this view, and its VIEW-CHANGE promised to vote no more in it. So the
        # slot's phase is restored without any vote.
        slot.pre_prepare = proposal
        slot.advance(Phase.PRE_PREPARED)
        if certificate is not None and certificate.view == core.slot_view:
            slot.advance(Phase.PREPARED)

    def resume(self) -> None:
        """Resume the normal case, and any work on a view change that the crash interrupted."""
        core = self.core
        core.normal.resume()
        new_view = core.current_view.began
        if core.active and new_view is not None:
            core.entrance.resume(new_view, self._accepted)
        # In a committee of one, the replica's own restored VIEW-CHANGE is already a quorum.
        core.views.count_again()
        # A primary may have to fill an epoch's last slots, even if no request arrives to prompt it.
        core.propose_soon()
