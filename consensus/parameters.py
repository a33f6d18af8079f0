"""The consensus settings. This is their only declaration: the scenario tables ``[consensus]`` and
``[consensus.qbft]`` are derived from it.

A field's docstring is its description in ``chainsim schema``. A field ``NAME_us`` is the duration
``NAME`` in a scenario, and ``NAME_ppm`` the probability ``NAME``.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from consensus.limits import MAX_BLOCK_BYTES

CLOCK_DRIFT_US: Final = 500_000
"""The drift bound: a validator whose clock is wrong by more counts as Byzantine."""

OPTIONAL: Final = "optional"
"""Marks a setting that a resolved scenario contains only if it was given. Every new setting needs
this or the default None, because stored sweep journals hash the resolved scenario."""
FIXED: Final = "fixed"
"""Marks a field that scenarios cannot set."""

Positive = Annotated[int, msgspec.Meta(ge=1, le=10**9)]


class QbftOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The rules in which implementations of QBFT differ; ``consensus/qbft/README.md`` has them."""

    early_round_change: bool = True
    """Join a later round as soon as f+1 validators ask for one. If false, it takes a quorum."""
    remember_round: bool = True
    """Keep the round and the votes across a restart. If false, a validator starts again in round
    0 and counts against f at that height, so restarts alone can fork the chain."""
    strict_block_interval: bool = False
    """Make full blocks wait for ``block_interval`` too, counted from the last block's time."""
    adaptive_timeout: bool = True
    """Extend round 0 after slow blocks. If false, it lasts ``request_timeout`` from the end of
    the block interval."""
    flow_control: bool = True
    """Propose smaller blocks after slow blocks and round changes."""
    gossip: bool = False
    """Relay the proposals, votes and round changes of other validators."""
    resend: Annotated[bool, OPTIONAL] = True
    """Send proposals, votes and round changes again to a validator that lacks them. If false, each
    is sent once, and a loss can cost the round. Left out: true."""
    empty_block_interval_us: int | None = None
    """The time after a block at which an empty one follows; never less than ``block_interval``.
    Left out: no empty blocks."""
    max_round_timeout_us: int | None = None
    """The cap on the doubling time-out of later rounds. Validators that are in different rounds
    at the cap meet only through ``early_round_change``. Left out: no cap."""

    def capped(self, timeout_us: int) -> int:
        """A round's doubled time-out, limited to the cap if there is one."""
        return min(timeout_us, self.max_round_timeout_us or timeout_us)


class Parameters(msgspec.Struct, frozen=True, kw_only=True):
    """Tuning that all validators share; times in microseconds of local clock."""

    block_max_txs: Positive = 200
    """Maximum number of transactions in one block."""
    block_max_bytes: Annotated[int, msgspec.Meta(ge=1, le=MAX_BLOCK_BYTES)] | None = None
    """Maximum size of the signed transactions in one block, as sent; a larger transaction gets a
    block of its own. Left out: 256 KiB of operations and payloads, about 2,200 transfers."""
    block_interval_us: int = 100_000
    """The shortest time between two proposals of a primary, unless a block is full. A longer one
    gives fewer and larger blocks."""
    checkpoint_interval: Positive = 10
    """K: validators take a checkpoint every K blocks."""
    window: Positive = 20
    """L: the maximum number of blocks in progress above the last checkpoint; at least twice
    ``checkpoint_interval``."""
    request_timeout_us: int = 2_000_000
    """The time a request may wait for execution before validators replace the primary. A client
    sends a request again after the same time."""
    view_change_timeout_us: int = 2_000_000
    """The time a new view may take to execute a request, before validators go to the next
    one. It doubles with each view that fails."""
    status_interval_us: int = 1_000_000
    """The interval at which a validator requests missing messages; more than twice the largest
    round trip."""
    clock_drift_us: Annotated[int, FIXED] = CLOCK_DRIFT_US
    """Maximum lead of a proposal's block time over the local clock; later ones are postponed."""
    qbft: QbftOptions = QbftOptions()
