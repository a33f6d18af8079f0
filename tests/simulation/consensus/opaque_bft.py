"""PBFT, declared as opaque: a Byzantine-tolerant protocol whose messages chainsim may not read."""

from msgspec.structs import replace

from consensus.pbft.replica import Replica


class OpaquePbft(Replica):
    DECLARATION = replace(Replica.DECLARATION, opaque=True, specified=False)
