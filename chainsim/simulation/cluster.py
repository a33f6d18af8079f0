"""The interface through which injected faults and tracing reach a simulation's hosts and network.

``World``, the class of a whole simulation, implements it and documents each attribute in full.
The modules that use it are imported by ``World``, so they can't import that class themselves.
"""

from collections.abc import Callable
from typing import Protocol

from chainsim.simulation.environment import Environment
from chainsim.simulation.host import SimHost
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.work_log import WorkLog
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
"""Builds the transaction that replaces a validator's key. Takes (validator, new public key, current
committee), and returns (the client that submits it, the encoded transaction, its co-signers)."""

Adversary = Callable[[NodeId, str, Options, AttackerDraws], Disguise]
"""Makes a validator Byzantine. Takes (validator, name of the behaviour, options, random numbers),
and returns a wrapper (``Disguise``) around the honest node that can sign only as that node."""

Intruder = Callable[[NodeId, str, Tactics, AttackerDraws, TimerKey], Disguise]
"""Makes a client attack the network. Takes (client, name of the attack, options, random numbers,
timer), and returns a wrapper that runs beside the honest client and can sign only as it."""


class Cluster(Environment[SimHost], Protocol):
    """The part of ``World`` that faults, tracing and status queries use."""

    validators: list[SimHost]
    seats: int  # the size of the first validator set
    latecomers: dict[str, NodeId]  # the nodes that join later, by the names that faults use
    admissions: dict[NodeId, int]  # until when the party of a planned node has only a client
    joined: set[NodeId]  # the nodes that have joined during the run
    entrants: set[NodeId]  # the nodes that the scenario's actions add
    shadows: dict[SimHost, SimHost]  # validator -> its running twin, if faults can't name that
    fault_bound: FaultBound
    first_committee: Committee | None
    closed: bool  # whether new submissions and faults have stopped
    reseeded: str  # a suffix for the names of all random streams
    adversary: Adversary | None
    intruder: Intruder | None
    council: Council | None
    protocol: Declaration
    chain: bytes  # the chain's id, which every message carries
    signer_of: Callable[[NodeId], Signer] | None
    last_proposal: Proposal | None
    work_log: WorkLog | None

    @property
    def network(self) -> Network: ...
    @property
    def now_us(self) -> int: ...
    @property
    def submissions_ahead(self) -> int: ...  # planned requests that clients have yet to get
    def join(self, now_us: int, spec: NodeSpec, host: SimHost | None = None) -> None: ...
    def start_joined(self, now_us: int, host: SimHost) -> None: ...
    def boot_unless_held(self, now_us: int, host: SimHost) -> None: ...
    def primary(self) -> SimHost: ...
    def committee(self) -> Committee | None: ...
    def epoch_entered(self) -> None: ...
    def traffic(self) -> tuple[int, dict[str, int]]: ...  # messages sent, and dropped by cause
    def answered(self, record: Record) -> None: ...  # notes a client's progress with a request
    def accused(self, now_us: int, misbehaviour: Misbehaviour) -> None: ...  # submits the evidence
    def submit(
        self, at_us: int, node: NodeId, operation: bytes, cosigners: tuple[str, ...]
    ) -> None: ...
