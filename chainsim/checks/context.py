"""What a check knows besides the trace: the cast before the run, and each node's state after it.

``chainsim/runs/build.py`` creates both. ``CheckContext`` holds what is public before the first
event; ``RunEnd`` is read once, when the run is over.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from consensus.crypto import Verifier
from consensus.declaration import Declaration
from consensus.protocol import DEFAULT, Parameters, declaration_of
from consensus.types import Committee, NodeId, Sequence, View
from nodes.ledger.genesis import Genesis

BalanceKey = tuple[str, str, str]
"""(account, asset, partition), as in ``nodes.ledger.receipts.Posting``."""


class CheckContext(msgspec.Struct, frozen=True, kw_only=True):
    """Known before the run; times in microseconds.

    ``honest`` are the validators that count as honest (docs/reference/adversary.md): all but the
    Byzantine, those whose disk loses what it acknowledged, and those whose clock is beyond the
    drift bound. A crash does not make a validator hostile.
    """

    committee: Committee
    """Of epoch 0, with the validators' public keys."""
    chain: bytes
    """Genesis hash: every message's chain id."""
    honest: frozenset[NodeId]
    verifier: Verifier
    parameters: Parameters
    clients: Mapping[NodeId, str] = msgspec.field(default_factory=dict)
    """Honest client nodes, with the party that each speaks for (Submitted and Final name nodes)."""
    opening: Mapping[BalanceKey, int] = msgspec.field(default_factory=dict)
    """Balances at genesis, minor units; what isn't there is zero."""
    client_retry_us: int = 4_000_000
    """A client's longest retransmission interval, after backing off (rule 21)."""
    within_us: int | None = None
    """``expect.within``: how long after the last heal all must be final."""
    lossless: bool = True
    """Whether the trace records every loss and delay. It doesn't for real processes."""
    sometimes: tuple[str, ...] = ()
    """``expect.sometimes``: what must have happened."""
    watchers: frozenset[NodeId] = frozenset()
    """Light observers, all of them honest."""
    delay_us: int = 0
    """How long the slowest line takes, one way; one message in a thousand takes longer."""
    loss_ppm: int = 0
    """The share of messages that links lose without a ``Lost`` record."""
    fsync_us: int = 0
    """What an fsync takes at most without any fault."""
    protocol: Declaration = msgspec.field(default_factory=lambda: declaration_of(DEFAULT))
    """What the protocol says of itself."""
    genesis: Genesis | None = None
    """Parties, licences, series and policies at height 0; None: a chain of its own kind."""
    cpu_us: int = 0
    """CPU time of one round of votes on one transaction, without any fault."""


class NodeStatus(msgspec.Struct, frozen=True, kw_only=True):
    """Where one validator stands at the end."""

    up: bool
    view: int
    active: bool
    """False during a view change."""
    executed: Sequence
    stable: Sequence = 0
    held: Mapping[str, int] = msgspec.field(default_factory=dict)
    """How full its tables of what came too early were at most, in all its lives, by name."""
    epoch: int = 0
    """Of the committee that is in force there."""
    waits_for: str = ""
    """What it lacks to go on, in words: "slot 12 in view 0: 1 more COMMIT, has none of v2, v3
    (rule 5)". It begins with "nothing" if it lacks nothing; empty if its protocol doesn't tell."""
    requests: Mapping[str, int] | None = None
    """The number of each party's oldest request that waits here for an order; None: not known."""
    fetching: bool = False
    """Whether it fetches a later state, and votes on nothing meanwhile."""
    request_timeout_us: int = 0
    """How long a request may wait there before it gives up on who leads; 0: not known."""
    turn: tuple[Sequence, View] = (0, 0)
    """Grows with every change of the leader."""
    leader: NodeId = ""
    """Whom it follows."""


class LedgerStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The money in one running validator's ledger at the end."""

    height: Sequence
    balances: Mapping[BalanceKey, int]
    """Zero balances may be left out."""


class RunEnd(msgspec.Struct, frozen=True, kw_only=True):
    """The state in which the run ended."""

    at_us: int
    nodes: Mapping[NodeId, NodeStatus]
    """All validators, and observers."""
    committee: Committee | None = None
    """The newest in force anywhere; None: that of the beginning."""
    ledgers: Mapping[NodeId, LedgerStatus] = msgspec.field(default_factory=dict)
    """Of the honest validators that are up."""
    clients: Mapping[NodeId, str] = msgspec.field(default_factory=dict)
    """What each client that runs waits for, in words."""
    concluded: bool = False
    """Whether the scenario was played to its end, so that active faults are permanent."""
