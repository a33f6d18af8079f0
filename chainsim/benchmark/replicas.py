"""Benchmarks consensus alone: the cost of a decision without ledger, disk and network."""

from collections import deque
from typing import Any, Final

from msgspec.structs import replace

from chainsim.benchmark.measure import BenchmarkFailed, Stopwatch, Work
from chainsim.benchmark.network import BLOCKS_PER_S, steady
from chainsim.runs.assembly.settings import parameters
from chainsim.simulation.scheduler import gc_disabled
from consensus.checkpoint_state import CheckpointState
from consensus.declaring.lookup import find_protocol
from consensus.effects import Broadcast, Deliver, Effect, Send
from consensus.events import Boot, Executed, Receive
from consensus.messages import Message, Request, signed
from consensus.protocol import Environment
from consensus.types import ZERO_DIGEST, NodeId
from nodes.host import Disk, EffectHost
from nodes.mempool import Mempool
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys

CLIENT: Final = "client"


class Replicas:
    """PBFT replicas connected by an in-memory queue, without ledger, disk, trace or checks."""

    def __init__(self, n: int, blocks: int) -> None:
        scenario = steady(n, blocks)
        keys = Keys(scenario.seed, "fast")
        genesis = make_genesis(scenario, keys)
        self._members: Final = genesis.committee.members
        self.primary: Final = genesis.committee.primary(0)
        signer = keys.party(CLIENT)
        self.requests: Final = [
            signed(Request(genesis.hash, 0, CLIENT, number, b"", signer.public_key), signer)
            for number in range(1, blocks + 1)
        ]
        self._replicas: Final[dict[NodeId, Any]] = {
            member.id: find_protocol("pbft")(
                Environment(
                    id=member.id,
                    chain=genesis.hash,
                    committee=genesis.committee,
                    signer=keys.validator(member.id),
                    verifier=keys.scheme.verifier(),
                    parameters=parameters(scenario),
                    pool=Mempool(),
                )
            )
            for member in self._members
        }
        self._hosts: Final = {id_: EffectHost(Disk()) for id_ in self._replicas}
        """Hosts whose disks ignore writes, so that no message waits for an fsync."""
        self._in_flight: Final[deque[tuple[NodeId, Message]]] = deque()
        self.delivered = 0
        self.executed = 0
        for id_, replica in self._replicas.items():
            self._apply(id_, 0, replica.handle(Boot(0)))

    def decide(self, now_us: int, request: Request) -> None:
        """Sends a request to the primary and delivers messages until none is left."""
        in_flight, replicas = self._in_flight, self._replicas
        in_flight.append((self.primary, request))
        while in_flight:
            to, message = in_flight.popleft()
            self.delivered += 1
            replica = replicas[to]
            # `count` is the fast path for votes. A negative result asks for the full handler.
            if replica.count(message, now_us) < 0:
                self._apply(to, now_us, replica.handle(Receive(now_us, message)))

    def _apply(self, id_: NodeId, now_us: int, effects: list[Effect]) -> None:
        """Carries out a replica's effects: queues its messages, and confirms each decided block."""
        for effect in self._hosts[id_].apply(now_us, effects):
            kind: Any = type(effect)
            if kind is Broadcast:
                self._in_flight.extend((to, effect.message) for to in effect.to)  # type: ignore[attr-defined]
            elif kind is Send:
                self._in_flight.append((effect.to, effect.message))  # type: ignore[attr-defined]
            elif kind is Deliver:
                self.executed += 1
                sequence = effect.sequence  # type: ignore[attr-defined]
                state = CheckpointState(sequence, ZERO_DIGEST, ZERO_DIGEST, 0, self._members)
                self._apply(id_, now_us, self._replicas[id_].handle(Executed(now_us, state)))


def alone(n: int, blocks: int) -> Work:
    """Times ``n`` bare replicas deciding one-request blocks. Raises ``BenchmarkFailed``."""
    replicas = Replicas(n, blocks)
    with gc_disabled():
        stopwatch = Stopwatch()
        for number, request in enumerate(replicas.requests, 1):
            replicas.decide(number * 1_000_000 // BLOCKS_PER_S, request)
        work = stopwatch.work("decisions", blocks)
    if replicas.executed != n * blocks:
        raise BenchmarkFailed(f"{replicas.executed} of {n * blocks} blocks were executed")
    return replace(work, sent=replicas.delivered, delivered=replicas.delivered)
