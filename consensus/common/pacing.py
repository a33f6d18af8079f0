"""Flow control for proposals (PBFT rule 7, QBFT rule 3).

A full block can take longer to send or execute than the time-outs allow. Under overload every
leader would propose such blocks and be replaced, although none is faulty. So a leader limits the
requests that it has in flight to what recent blocks have shown to fit. The backlog then waits in
the pool, where it delays no vote. There is no limit until blocks are slow or the leader changes.

The *load* of a block is the number of requests that were in flight (proposed but not executed) with
it. A block is *slow* if it takes longer than ``target_us``. Only slowness that is due to load
should lower the limit. So the pacer allows for the network's own latency, and *excuses* (ignores)
slow blocks after a lost message.
"""

from typing import Final

from consensus.protocol import Parameters

MIN_IN_FLIGHT: Final = 4
"""The lowest limit on requests in flight; so small a block measures only network latency."""
LARGE_LOAD: Final = 64
"""From this many requests in flight, one slow block lowers the limit. With fewer it takes two in a
row, because a lost message or a short fault is the likelier cause."""
EXCUSED_PER_LOSS: Final = 4
"""The number of slow blocks after each lost message that don't lower the request limit."""
MIN_RESTART: Final = 16
"""A leader change never lowers the limit on requests in flight below this."""


def slow_block_us(parameters: Parameters) -> int:
    """The block latency above which flow control may throttle: half the shorter time-out."""
    return min(parameters.request_timeout_us, parameters.view_change_timeout_us) // 2


class Pacer:
    """Flow control: adapts ``limit``, the number of requests proposed but not yet executed."""

    def __init__(self, parameters: Parameters) -> None:
        self._max: Final = 2 * parameters.window * parameters.block_max_txs
        self._slow_us: Final = slow_block_us(parameters)
        self.limit = self._max
        self._took_us = self.executed_us = 0
        """The latency of the last measured block, and the time of the last execution."""
        self._excused = 0
        """How many more slow blocks are put down to lost messages, and so ignored."""
        self._latency_us = 0
        """The estimated network latency of a block: the time that no smaller batch could save."""
        self._first_slow: tuple[int, int, int] | None = None
        """(load, duration, end) of the first in the current series of slow blocks."""
        self._period_us: Final = parameters.request_timeout_us
        self._period_end_us = self._executed = self._executed_before = 0
        """Throughput is counted in periods of one request time-out. These are the end of the
        current period, and the number of requests executed in it and in the previous one."""

    @property
    def is_limiting(self) -> bool:
        return self.limit < self._max

    @property
    def target_us(self) -> int:
        """The longest block time that does not count as slow."""
        return max(self._slow_us, 3 * self._latency_us // 2, 1)

    def is_late(self, age_us: int) -> bool:
        """Whether an undecided block of age ``age_us`` indicates overload. False straight after a
        fast block, when a delay more likely means a stall."""
        late_us = max(self._slow_us // 2, 5 * self._latency_us // 4)
        return age_us > late_us and 3 * self._took_us > self._slow_us

    def is_in_transit(self, sent_us: int, now_us: int) -> bool:
        """Whether a block sent at ``sent_us`` may still be under way, and so needs no resend."""
        return self.is_limiting and now_us - sent_us < min(self._took_us, self.target_us)

    def executed(self, count: int, now_us: int) -> None:
        """Count the requests of an executed block, whichever leader proposed it."""
        if count and now_us >= self._period_end_us:
            self._period_end_us = now_us + self._period_us
            self._executed_before, self._executed = self._executed, 0
        self._executed += count
        self.executed_us = now_us

    def lost(self) -> None:
        """Note a lost message, so that the next few slow blocks don't lower the request limit."""
        # Under frequent loss there may never be a fast block to raise the limit, so raise it here.
        if self._excused > EXCUSED_PER_LOSS:
            self.limit = min(self._max, 2 * self.limit)
        self._excused = min(self._excused + EXCUSED_PER_LOSS, 4 * EXCUSED_PER_LOSS)

    def restart(self) -> None:
        """After a leader change, lower the limit on requests in flight to fit recent throughput."""
        proven = max(self._executed, self._executed_before)
        if proven and not self._excused:  # under loss, throughput says nothing about capacity
            self.limit = min(self.limit, max(MIN_RESTART, 3 * proven // 2))

    def measured(self, load: int, began_us: int, now_us: int) -> None:
        """Adapt the limit on requests in flight to the latency of a block that just finished.
        ``load`` is the number of requests that were in flight with that block."""
        took_us = max(1, now_us - began_us)
        if self._excused and took_us > self.target_us:
            self._excused -= 1
            return
        self._took_us = took_us
        self._update_latency(load, took_us)
        target_us = self.target_us
        # The load that would have taken just the target time, if time is proportional to load.
        fitting = 7 * load * target_us // (8 * took_us)  # an eighth is left as margin
        if took_us <= target_us:
            self._first_slow = None
            self._excused = max(0, self._excused - 1)
            # A block that took at most a quarter of the target doubles the limit.
            floor = 2 * self.limit if 4 * took_us <= target_us else self.limit
            self.limit = min(self._max, max(floor, fitting))
            return
        # A single stall delays several blocks, which must not count as several slow ones. They end
        # together, so each takes less time than the one before. A block is new evidence if it began
        # after the first slow one had ended, or took even longer. A large load needs no second one.
        self._first_slow = self._first_slow or (load, took_us, now_us)
        _, first_took_us, first_end_us = self._first_slow
        if load >= LARGE_LOAD or began_us >= first_end_us or took_us > first_took_us:
            self.limit = min(self._max, max(MIN_IN_FLIGHT, min(fitting, 3 * load // 4)))

    def _update_latency(self, load: int, took_us: int) -> None:
        """Estimate the network's own latency from blocks whose duration isn't due to load."""
        first = self._first_slow
        # Load isn't the cause if a quarter of the first slow block's load still takes three
        # quarters of its time.
        unaffected = first is not None and 4 * load <= first[0] and 4 * took_us >= 3 * first[1]
        is_tiny = load == 1 or max(load, self.limit) <= MIN_IN_FLIGHT
        if is_tiny or unaffected or took_us < self._latency_us:
            # A latency below a third of the threshold for slow blocks is treated as none.
            self._latency_us = took_us if 3 * took_us > self._slow_us else 0
