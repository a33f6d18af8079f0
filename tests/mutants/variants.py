"""Replicas with one bug each, written as a user would, for ``--replica`` of tests/situations."""

from msgspec.structs import replace

from consensus.effects import Persist
from consensus.events import Receive
from consensus.messages import BatchReply, FetchBatch
from consensus.pbft.replica import Replica
from consensus.qbft.messages import RoundChange
from consensus.qbft.replica import Replica as QbftReplica
from consensus.records import PreparedRecord


class OmitsPrepared(Replica):
    def before_signing(self, message):
        if message.type == "view-change":
            return replace(message, prepared=())
        return message


class StoresNoPrepared(Replica):
    DECLARATION = Replica.DECLARATION

    def handle(self, event):
        return [effect for effect in super().handle(event) if not _stores_prepared(effect)]


def _stores_prepared(effect):
    return isinstance(effect, Persist) and isinstance(effect.record, PreparedRecord)


class TrustsFetchedBlocks(QbftReplica):
    def accepts_certificate(self, kind, votes, is_valid):
        return is_valid or kind == "committed"


class ForgetsUnstableStates(Replica):
    DECLARATION = Replica.DECLARATION

    def boot(self, event):
        super().boot(event)
        self.core.checkpoints._states.clear()


class TrustsNewViews(Replica):
    def accepts_certificate(self, kind, votes, is_valid):
        return is_valid or kind == "new-view"


class TrustsJustifications(QbftReplica):
    accepts_certificate = TrustsNewViews.accepts_certificate


class ParksNewViews(Replica):
    """Never returns to a NEW-VIEW that had to wait for a state transfer."""

    DECLARATION = Replica.DECLARATION

    def __init__(self, environment):
        super().__init__(environment)
        check_entry, parked = self.core.entrance._check_entry, []

        def check_unless_parked(entry):
            if entry not in parked:
                check_entry(entry)
            if self.fetching and entry.selection is not None:
                parked.append(entry)

        self.core.entrance._check_entry = check_unless_parked


class TrustsFetchedBatches(Replica):
    """Files a fetched batch under the digest that it asked for."""

    DECLARATION = Replica.DECLARATION

    def handle(self, event):
        if isinstance(event, Receive) and isinstance(event.message, BatchReply):
            for entry in self.core.entrance.entries.values():
                for proposal in entry.new_view.pre_prepares:
                    if proposal.sequence == event.message.sequence:
                        entry.batches[proposal.digest] = event.message.batch
        return super().handle(event)


class TrustsAttachedBlocks(QbftReplica):
    """Keeps a ROUND-CHANGE without comparing its block with its digest."""

    DECLARATION = QbftReplica.DECLARATION

    def handle(self, event):
        if isinstance(event, Receive) and isinstance(event.message, RoundChange):
            change = event.message
            if change.batch is not None and change.batch.digest != change.prepared_digest:
                self.core.agreement.current.changes[change.sender] = change
        return super().handle(event)


class LeavesBatchesToTheProposer(Replica):
    """Answers a FETCH-BATCH only for a batch that it proposed itself."""

    DECLARATION = Replica.DECLARATION

    def handle(self, event):
        if isinstance(event, Receive) and isinstance(event.message, FetchBatch):
            slot = self.core.slots.get(event.message.sequence)
            if slot and slot.certificate and slot.certificate.pre_prepare.sender != self.core.id:
                return []
        return super().handle(event)
