"""The consensus settings. This is their only declaration: the scenario tables ``[consensus]``,
``[consensus.qbft]`` and ``[consensus.limits]`` are derived from it.

A field's docstring is its description in ``chainsim schema``. A field ``NAME_us`` is the duration
``NAME`` in a scenario, and ``NAME_ppm`` the probability ``NAME``. In these descriptions, "Left
out:" gives the value that applies if a scenario omits the field. "Live from X" means that liveness
needs a value of at least X. Besu and GoQuorum are the Ethereum clients that implement QBFT.
"""

from typing import Annotated, Final

import msgspec

CLOCK_DRIFT_US: Final = 500_000
"""The drift bound: a validator whose clock is wrong by more counts as Byzantine."""

MAX_BLOCK_BYTES: Final = 7 << 20
"""The highest ``block_max_bytes``. It leaves 1 MiB of the largest message for the block's
justification."""

OPTIONAL: Final = "optional"
"""Marks a setting that is written to a *resolved* scenario (one with its defaults filled in) only
if the user gave it. Every new setting needs this or the default None. Otherwise it would change the
hash of the resolved scenario, by which an interrupted search finds its saved progress."""
FIXED: Final = "fixed"
"""Marks a field that scenarios cannot set."""

Positive = Annotated[int, msgspec.Meta(ge=1, le=10**9)]
BlockBytes = Annotated[int, msgspec.Meta(ge=1, le=MAX_BLOCK_BYTES)]
Limit = Annotated[int, msgspec.Meta(ge=1, le=10**9), OPTIONAL]


class QbftOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The rules in which implementations of QBFT differ; ``consensus/qbft/README.md`` has them."""

    early_round_change: bool = True
    """Join a later round as soon as f+1 validators ask for one. If false, it takes a quorum. After
    a lost quorum, this rule lets blocks resume when the current round ends, if f+1 validators kept
    running and the next proposer is up. It is no help after a partition. True models Besu's
    experimental ``--Xqbft-enable-early-round-change``, which has no effect from 26.4.0 to 26.8.0.
    """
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
    """Relay the proposals, votes and round changes of other validators. That bypasses cut links.
    With n validators, it multiplies the number of messages by n - 1."""
    resend: Annotated[bool, OPTIONAL] = True
    """Send proposals, votes and round changes again to a validator that lacks them. If false, each
    is sent once, and not again when a peer reconnects, so a loss can cost the round. Left out:
    true."""
    empty_block_interval_us: int | None = None
    """The time after a block at which an empty one follows; never less than ``block_interval``. The
    rounds of empty blocks can time out too. Left out: no empty blocks."""
    max_round_timeout_us: int | None = None
    """The cap on the doubling time-out of later rounds; GoQuorum's ``maxrequesttimeoutseconds``,
    which Besu lacks. The network then waits at most this long for a failed proposer.
    Validators that are in different rounds at the cap meet only through ``early_round_change``.
    Left out: ``max_view_timeout``, or else no limit."""
    execute_before_voting: Annotated[bool, OPTIONAL] = False
    """Execute a block not only after the decision, but also when building it, before each PREPARE,
    and twice for each ROUND-CHANGE that carries it. That counts against the round's time-out. Left
    out: false."""
    max_build_percent: Positive | None = None
    """The execution time that a new block may hold, in percent of ``block_interval``; Besu's
    ``--poa-block-txs-selection-max-time``. A slower transaction is never proposed, so the
    run violates liveness. Left out, or with an interval of 0: no limit."""
    max_clock_lead_us: int | None = None
    """Reject a block whose time is ahead of the local clock by more than this, or less than the
    block interval after its parent's. Round 0 then starts one block interval after the previous
    block's timestamp. Left out: a proposal that is ahead is postponed."""
    late_commits: Annotated[bool, OPTIONAL] = True
    """Count the COMMITs for a prepared block after leaving its round. If false, a round that ends
    too early everywhere is lost. Left out: true."""

    def capped(self, timeout_us: int) -> int:
        """A round's doubled time-out, limited to the cap if there is one."""
        return min(timeout_us, self.max_round_timeout_us or timeout_us)


class Limits(msgspec.Struct, frozen=True, kw_only=True):
    """The sizes of the pools, caches and buffers of validators and clients. No value affects
    safety. Liveness holds down to 1, unless a field names a higher minimum."""

    pool_per_client: Limit = 1_024
    """Waiting requests of one client in a mempool. Live from ``request_window``. Left out: 1024."""
    pool_total: Limit = 65_536
    """Waiting requests in a mempool. Live from ``pool_per_client`` times the number of clients.
    Left out: 65536."""
    pool_proposed: Limit = 65_536
    """Proposed requests that a mempool remembers without having them. An excess one may be
    proposed twice, but executes once. Left out: 65536."""
    forwards_kept: Limit = 65_536
    """Requests forwarded to the leader per status interval. Live from ``pool_total``. Left out:
    65536."""
    replies_kept: Limit = 8_192
    """Recent replies that can be resent without another signature. Left out: 8192."""
    heights_ahead: Limit = 4
    """Later heights whose messages QBFT buffers; a larger lag needs a catch-up. Left out: 4."""
    blocks_per_resend: Limit = 64
    """Certified batches sent at once in answer to a STATUS. Live from ``window``; with fewer, a
    lagging validator may never catch up under load. Left out: 64."""
    batches_ahead: Limit = 256
    """Certified batches buffered until their predecessors arrive. Live from ``window``. Left out:
    256."""
    blocks_kept: Limit = 64
    """Blocks up to the stable checkpoint that are retained for lagging peers; never fewer than two
    windows. Left out: 64."""
    epochs_per_proof: Limit = 64
    """Epochs in one STATE-PROOF; a further request fetches the rest. Left out: 64."""
    snapshots_kept: Limit = 64
    """Retained snapshots, stable or not, besides one for each peer that fetches a state. Live from
    two more than the checkpoints of a window, and under load from those of a status interval and a
    round trip. Left out: 64."""
    piece_bytes: Limit = 16 * 1024
    """Size of the keys and values in one piece of a transferred state, unless it is a single
    entry. A larger subtree is sent as its children's hashes. Smaller pieces make a transfer take
    more round trips. On a slow link, lower it until a piece arrives within ``status_interval``.
    Left out: 16384."""
    pieces_per_source: Limit = 64
    """Outstanding requests for pieces of a state, per member; fewer while answers queue up. Left
    out: 64."""
    trees_kept: Limit = 16
    """Recent checkpoints whose balances can be proven to light observers. Live from
    ``snapshots_kept``'s minimum. Left out: 16."""
    client_queue: Limit = 65_536
    """Submissions that a client queues behind its window; it refuses more. Left out: 65536."""
    client_rewrite_after: Limit = 1_024
    """Obsolete records after which a client compacts its log. Left out: 1024."""
    backlog_kept: Limit = 65_536
    """Older blocks and their transactions that are retained while a peer catches up, in addition
    to one for each entry of the state. A peer that needs more fetches a later state. Under load,
    live from what is decided during a state transfer. Left out: 65536."""

    @property
    def early_per_sender(self) -> int:
        """The number of messages for future heights or rounds that QBFT buffers per sender: one for
        each of its four message types and each height."""
        return 4 * (self.heights_ahead + 1)


DEFAULT_LIMITS: Final = Limits()


class Parameters(msgspec.Struct, frozen=True, kw_only=True):
    """Tuning that all validators share; times in microseconds of local clock."""

    block_max_txs: Positive = 200
    """Maximum number of transactions in one block. More gives more throughput under load; fewer
    gives shorter blocks when a queue has built up."""
    block_max_bytes: BlockBytes | None = None
    """Maximum size of the signed transactions in one block, as sent, up to 7 MiB; a larger
    transaction gets a block of its own. Only the leader applies it; other validators accept larger
    blocks. More gives more throughput with large blocks or payloads; smaller blocks take less time
    to send. Left out: 256 KiB, counting only operations and payloads, about 2,200 transfers."""
    block_interval_us: int = 100_000
    """The shortest time between two proposals of a primary, unless a block is full. A longer one
    gives fewer and larger blocks, so less work per transaction; a shorter one gives quicker
    finality."""
    checkpoint_interval: Positive = 10
    """K: validators take a checkpoint (a signed state) every K blocks. A higher value saves
    messages; with a lower one, logs are shorter and membership changes take effect sooner."""
    window: Positive = 20
    """L: the maximum number of blocks in progress above the last checkpoint; at least twice
    ``checkpoint_interval``. A higher value helps over long distances; a lower one takes less
    memory, and membership changes take effect sooner."""
    request_timeout_us: int = 2_000_000
    """The time a request may wait for execution before validators replace the primary. A client
    sends a request again after the same time. It must be above the longest time until a transaction
    is final, at full load without faults, or validators replace working primaries. A higher value
    slows the recovery from a failed primary, and a Byzantine one can delay each block by almost
    this long. If a scenario leaves it out, it is at least twice ``block_interval``, except under
    ``besu``."""
    view_change_timeout_us: int = 2_000_000
    """The time a new view may take to execute a request, before validators go to the next one. It
    should be above three message trips with their fsyncs. It doubles with each view that fails,
    until one works. With a higher value, each failed view costs more time. Its default grows
    with ``block_interval`` too."""
    max_view_timeout_us: int | None = None
    """The cap at which PBFT and QBFT stop doubling both time-outs; no shorter than either. After a
    long outage, each failed leader can cost this long. A lower cap gives more view changes during
    an outage, and if a view needs longer than the cap, every view fails and the ledger stops. Left
    out: no cap."""
    status_interval_us: int = 1_000_000
    """The interval at which a validator requests missing messages; more than twice the largest
    round trip. With a lower value, lost messages are replaced sooner."""
    clock_drift_us: Annotated[int, FIXED] = CLOCK_DRIFT_US
    """Maximum lead of a proposal's block time over the local clock; later ones are postponed."""
    qbft: QbftOptions = QbftOptions()
    limits: Limits = DEFAULT_LIMITS

    @property
    def max_timeout_us(self) -> int | None:
        """The cap on doubled time-outs, if there is one. Of two caps, the lower one applies."""
        if self.max_view_timeout_us is None:
            return self.qbft.max_round_timeout_us
        return self.qbft.capped(self.max_view_timeout_us)

    def capped(self, timeout_us: int) -> int:
        """A doubled time-out, limited to the cap if there is one."""
        return min(timeout_us, self.max_timeout_us or timeout_us)

    @property
    def answer_us(self) -> int:
        """The longest wait for a result that counts as normal."""
        return self.block_interval_us + self.request_timeout_us

    @property
    def retained_blocks(self) -> int:
        """The number of blocks up to the stable checkpoint that a validator retains."""
        return max(self.limits.blocks_kept, 2 * self.window)
