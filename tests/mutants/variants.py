"""Replicas with one bug each, written as a user would, for ``--replica`` of tests/situations."""

from msgspec.structs import replace

from consensus.effects import Persist
from consensus.pbft.replica import Replica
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
