"""PBFT and QBFT that don't store what they have prepared, and so forget it in a restart."""

from consensus.effects import Persist
from consensus.pbft import replica as pbft
from consensus.qbft import replica as qbft


def _stores_proof(effect):
    return isinstance(effect, Persist) and type(effect.record).__name__ == "PreparedRecord"


class Pbft(pbft.Replica):
    DECLARATION = pbft.Replica.DECLARATION

    def handle(self, event):
        return [effect for effect in super().handle(event) if not _stores_proof(effect)]


class Qbft(qbft.Replica):
    DECLARATION = qbft.Replica.DECLARATION

    def handle(self, event):
        return [effect for effect in super().handle(event) if not _stores_proof(effect)]
