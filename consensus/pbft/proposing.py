"""Decides when the primary proposes a batch, and how large it is (rule 7 of README.md).

A batch is proposed when it is full or the block interval has passed, and several may be in progress
at once. If blocks took longer than the time-outs, backups would replace an honest primary. So *flow
control* (``core.pacer``) times the blocks, and limits the *load*: the number of requests that are
proposed but not yet executed. A *slot* is the replica's state for one sequence number.
"""

from typing import Final

from consensus.common.pacing import MIN_IN_FLIGHT
from consensus.effects import TimerKey
from consensus.messages import NULL_BATCH, Batch, PrePrepare
from consensus.pbft.core import Core
from consensus.pbft.slot import Phase, Slot
from consensus.records import AcceptedRecord
from consensus.types import Sequence

BATCH: Final[TimerKey] = ("batch",)
"""The timer that ends the wait for a fuller batch."""
PACE: Final[TimerKey] = ("pace",)
"""A timer with no delay, set after a block is executed. It fires once the CPU has finished that
work, which tells the replica how long the execution took."""
TIMED_BATCH: Final = 16
"""The batch size from which flow control measures a block until it is executed. Smaller blocks are
measured only until they are committed."""


class Proposer:
    """Puts waiting requests into batches, and proposes them in the next free slots."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._next: Sequence = 1
        self._batch_armed = False
        self._last_proposal_us: int | None = None
        self._cut_short: Sequence = 0
        """The sequence number of the last proposal that hit the size limit ``BATCH_BYTES``. The
        next proposal waits for its execution, because several batches of that size at once could
        take longer to send than the time-outs allow."""
        self._executing: tuple[int, int] | None = None
        """While a block's execution is timed: its load, and the time from which its latency
        counts."""

    def begin_at(self, sequence: Sequence) -> None:
        """Set the next slot to propose, at the start of a view or epoch or after boot."""
        self._next = sequence
        self._cut_short = 0

    def skip_to(self, sequence: Sequence) -> None:
        """Skip the slots below ``sequence``, which are already decided."""
        self._next = max(self._next, sequence)

    def view_left(self) -> None:
        if self._batch_armed:
            self._batch_armed = False
            self.core.cancel_timer(BATCH)
        self._last_proposal_us = None

    def propose_soon(self) -> None:
        """Propose now if a batch is full or the block interval has passed, else set a timer."""
        core = self.core
        if not core.is_primary or not (len(core.pool) or self._must_fill_epoch):
            return
        if self._cut_short > core.executed:
            return
        if self._executing is not None and core.pacer.is_limiting:
            return  # wait for that block's measurement, which may change the limit on the load
        wait = 0
        is_partial = len(core.pool) and not core.pool.fills_block(self._batch_limit)
        if self._last_proposal_us is not None and is_partial:
            wait = self._last_proposal_us + core.parameters.block_interval_us - core.now_us
        if wait <= 0:
            self._propose()
        elif not self._batch_armed:
            self._batch_armed = True
            core.set_timer(BATCH, wait)

    @property
    def _must_fill_epoch(self) -> bool:
        """Whether the validator set is about to change, and the epoch's remaining slots still need
        proposals, if necessary empty ones (rule 27)."""
        boundary = self.core.boundary
        return boundary is not None and self._next <= boundary

    @property
    def _batch_limit(self) -> int:
        """Requests per batch: half of what may be in flight, so that two batches overlap."""
        half = max(MIN_IN_FLIGHT, self.core.pacer.limit // 2)
        return min(self.core.parameters.block_max_txs, half)

    def _in_flight(self) -> int:
        """The number of requests in this view's proposals that are not executed yet."""
        count = 0
        for sequence in range(self.core.executed + 1, self._next):
            slot = self.core.slots.get(sequence)
            if slot is not None and slot.pre_prepare and slot.pre_prepare.batch:
                count += len(slot.pre_prepare.batch.requests)
        return count

    def _is_late(self) -> bool:
        """Whether the oldest undecided proposal is overdue, so that more would only queue up."""
        core = self.core
        slot = core.slots.get(core.executed + 1)
        if slot is None or not slot.load or slot.phase is Phase.COMMITTED:
            return False
        return core.pacer.is_late(core.now_us - slot.accepted_us)

    def committed(self, slot: Slot, batch: Batch) -> None:
        """Report the slot's lost votes, and a small batch's commit latency, to flow control."""
        slot.committed_us = self.core.now_us
        if slot.commits.votes.keys() - slot.prepares.votes.keys() - {self.core.position}:
            # A peer's COMMIT arrived without its PREPARE, which suggests that messages get lost.
            self.core.pacer.lost()
        if len(batch.requests) < TIMED_BATCH:
            self.core.pacer.measured(slot.load, slot.accepted_us, slot.committed_us)

    def executed(self, slot: Slot, batch: Batch) -> None:
        """Start timing a large batch's execution; flow control adds that to its commit latency."""
        core = self.core
        if len(batch.requests) >= TIMED_BATCH:
            # Backdate the start by the commit latency, so that one measurement covers both.
            self._executing = slot.load, core.now_us - (slot.committed_us - slot.accepted_us)
        # The timer has a second use when requests pile up: waiting for it lets an overloaded host
        # read its incoming requests between blocks (rule 32).
        if self._executing is not None or len(core.pool) > core.pacer.limit:
            core.set_timer(PACE, 0)

    def pace_timer_fired(self) -> None:
        if self._executing is not None:
            self.core.pacer.measured(*self._executing, self.core.now_us)
            self._executing = None
            self.propose_soon()

    def _must_wait(self, in_flight: int, limit: int) -> bool:
        """Whether flow control delays the next batch until another block is executed."""
        size = min(limit, len(self.core.pool))
        is_small = size < self.core.parameters.block_max_txs
        return in_flight + size > self.core.pacer.limit or (is_small and self._is_late())

    def batch_timer_fired(self) -> None:
        self._batch_armed = False
        self.propose_soon()

    def end_interval(self) -> None:
        """Propose as if the block interval had passed."""
        self._last_proposal_us = None
        self.batch_timer_fired()

    def _propose(self) -> None:
        """Propose batches until the requests run out, the window is full or flow control stops."""
        core = self.core
        limit = self._batch_limit
        # Backups accept nothing above the high watermark; it moves on with the next stable
        # checkpoint.
        while self._next <= core.high:
            in_flight = self._in_flight()
            if len(core.pool):
                if in_flight and self._must_wait(in_flight, limit):
                    return
                batch = Batch(core.clock_us, core.pool.select(limit))
            elif self._must_fill_epoch:
                batch = NULL_BATCH
            else:
                break
            # The next epoch begins with the leader that this one's last batch names (rule 27). Only
            # the highest open slot can be that last one, even before the change is known here.
            if self._next == core.high and core.keeps_leader():
                batch = Batch(batch.time_us, batch.requests, core.id)
            proposal = core.sign(
                PrePrepare(*core.origin, core.view, self._next, batch.digest, batch=batch)
            )
            slot = core.slot(self._next)
            self._next += 1
            if proposal is None or slot is None:
                continue
            self._last_proposal_us = core.now_us
            slot.load = in_flight + len(batch.requests)
            # Write before sending. After a crash, the primary must not propose another batch for
            # this slot, which would be provable misbehaviour (rules 23 and 24).
            core.persist(AcceptedRecord(proposal))
            core.broadcast(proposal)
            core.normal.accept(slot, proposal)
            is_cut_short = len(core.pool) and 0 < len(batch.requests) < limit
            if is_cut_short and core.parameters.block_max_bytes is None:
                self._cut_short = proposal.sequence
                return
            if not core.pool.fills_block(limit) and not self._must_fill_epoch:
                break
        if len(core.pool) and self._next <= core.high and not self._batch_armed:
            self._batch_armed = True
            core.set_timer(BATCH, core.parameters.block_interval_us)
