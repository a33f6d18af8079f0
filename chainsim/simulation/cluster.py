"""The interface through which faults and observers reach all hosts and the network.

``World`` implements it, and documents the attributes. Importing ``World`` itself would be a cycle.
"""

from collections.abc import Callable
from typing import Protocol

from chainsim.simulation.environment import Environment
from chainsim.simulation.host import SimHost
from chainsim.simulation.network.datagrams import Network
from chainsim.trace.records import Record
from consensus.crypto import Signer
from consensus.declaration import Declaration
from consensus.effects import TimerKey
from consensus.messages import Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.types import Committee, FaultBound, NodeId
from nodes.byzantine import Disguise, Options
from nodes.byzantine import Draws as AttackerDraws
from nodes.hostile_clients import Tactics

Council = Callable[[NodeId, bytes, Committee], tuple[NodeId, bytes, tuple[str, ...]]]
"""Builds a key rotation: (validator, new key, committee) -> (client, operation, co-signers)."""

Adversary = Callable[[NodeId, str, Options, AttackerDraws], Disguise]
"""Builds a Byzantine wrapper from (validator, behaviour, options, random stream). It gets only that
validator's own signer."""

Intruder = Callable[[NodeId, str, Tactics, AttackerDraws, TimerKey], Disguise]
"""Builds a client attack from (client, attack, tactics, random stream, timer). It runs alongside
the honest client and gets only that client's own signer."""


class Cluster(Environment[SimHost], Protocol):
    """The part of ``World`` that faults, tracing and status queries use."""

    validators: list[SimHost]
    seats: int
    latecomers: dict[str, NodeId]
    admissions: dict[NodeId, int]
    joined: set[NodeId]
    entrants: set[NodeId]
    fault_bound: FaultBound
    first_committee: Committee | None
    closed: bool
    reseeded: str
    adversary: Adversary | None
    intruder: Intruder | None
    council: Council | None
    protocol: Declaration
    signer_of: Callable[[NodeId], Signer] | None
    last_proposal: Proposal | None

    @property
    def network(self) -> Network: ...
    @property
    def now_us(self) -> int: ...
    @property
    def submissions_ahead(self) -> int: ...
    def primary(self) -> SimHost: ...
    def committee(self) -> Committee | None: ...
    def traffic(self) -> tuple[int, dict[str, int]]: ...
    def answered(self, record: Record) -> None: ...
    def accused(self, now_us: int, found: Misbehaviour) -> None: ...
    def submit(
        self, at_us: int, node: NodeId, operation: bytes, cosigners: tuple[str, ...]
    ) -> None: ...
