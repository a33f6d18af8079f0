"""Describes how a protocol's honest validators behave, in terms that fit every protocol.

The liveness checks and the reports must know, for example, whether a lost vote is resent, to tell
how long progress may take. They read a ``Conduct`` instead of the options of a particular protocol.
"""

import msgspec

from consensus.parameters import Parameters


class Conduct(msgspec.Struct, frozen=True, kw_only=True):
    """The behaviour of a protocol's honest validators. The defaults describe PBFT."""

    relays: bool = False
    """Whether validators relay others' votes, so that a quorum needs no direct links."""
    resends: bool = True
    """Whether validators resend a lost proposal or vote; if not, a loss can end the view."""
    remembers_votes: bool = True
    """Whether a validator's view and votes survive a restart."""
    joins_early: bool = True
    """Whether a validator joins a later view once f+1 ask for it; if not, it waits for a quorum."""
    adapts_timeout: bool = True
    """Whether the first time-out of a block grows after slow blocks."""
    max_timeout_us: int | None = None
    """The cap on the doubling time-out, if there is one."""
    paces_full_blocks: bool = False
    """Whether full blocks wait for the block interval too."""
    empty_block_us: int | None = None
    """The time after a block at which an empty one follows; None: blocks need requests."""
    max_build_us: int | None = None
    """The maximum time that a block's transactions may take to execute; None: no limit."""
    max_lead_us: int | None = None
    """How far a block's timestamp may be ahead of a validator's clock before the block is rejected.
    None: a block that is too far ahead is not rejected, but handled later."""
    follows_besu: bool = False
    """Whether the validators imitate Hyperledger Besu's QBFT. Results then warn that the simulated
    change of a validator set doesn't take as long as in Besu."""

    def block_txs(self, max_txs: int, execute_us: int) -> int:
        """The number of transactions in a full block, if each takes ``execute_us`` to execute. Both
        ``max_txs`` and the time limit for building a block cap it."""
        if self.max_build_us is None or not execute_us:
            return max_txs
        return min(max_txs, (self.max_build_us - 1) // execute_us)

    def timeout_us(self, first_us: int, doublings: int) -> int:
        """The time-out after ``doublings`` failed views."""
        return min(first_us << doublings, self.max_timeout_us or first_us << doublings)

    def block_delay_us(self, interval_us: int, idle_us: int) -> int:
        """Return the time from one block to the next, if a request arrives ``idle_us`` after the
        earlier block. This is ``interval_us``, unless the protocol paces all blocks and makes empty
        ones. Then the block comes at the next multiple of the interval, or with the empty block."""
        if not (self.paces_full_blocks and self.empty_block_us and interval_us):
            return interval_us
        # Round up to the next multiple of the interval.
        on_grid_us = -(-idle_us // interval_us) * interval_us
        return max(interval_us, min(on_grid_us, self.empty_block_us))


def configured_conduct(parameters: Parameters) -> Conduct:
    """The validator behaviour that ``[consensus.qbft]`` selects; without that table, PBFT's."""
    options = parameters.qbft
    build_us = parameters.block_interval_us * (options.max_build_percent or 0) // 100
    lead_us = options.max_clock_lead_us
    return Conduct(
        relays=options.gossip,
        resends=options.resend,
        remembers_votes=options.remember_round,
        joins_early=options.early_round_change,
        adapts_timeout=options.adaptive_timeout,
        max_timeout_us=parameters.max_timeout_us,
        paces_full_blocks=options.strict_block_interval or lead_us is not None,
        empty_block_us=options.empty_block_interval_us,
        max_build_us=build_us or None,
        max_lead_us=lead_us,
        follows_besu=options.execute_before_voting or lead_us is not None,
    )
