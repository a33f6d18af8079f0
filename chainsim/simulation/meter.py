"""Measures the busy time and the queueing delay of a node's CPU, uplink, downlink or disk.

The results show where a network's bottleneck is. A *window* is one interval of the time series, and
a *busy period* is a span of work without a break. A delay is *notable*, and is recorded in the
trace, if it exceeds a small fraction of the protocol's time-out.

A busy period is *slow* if it delays some work by a quarter of the time-out. Slow periods that are
separated only by short breaks form one congestion. If that lasts for a whole time-out or more, the
resource counts as *saturated* during it.
"""

from collections.abc import Callable
from itertools import pairwise
from typing import Final

import msgspec

from chainsim.trace.records import DELAY_RESOLUTION, Delayed, Queue
from consensus.types import NodeId
from scenarios.support.rng import PPM

MAX_WINDOWS: Final = 32
"""The maximum length of a usage time series; longer runs merge neighbouring intervals."""
SATURATION_SHARE: Final = 4
"""A busy period is slow once its delay reaches the request time-out divided by this."""


class ResourceUse(msgspec.Struct, frozen=True, kw_only=True):
    """The load on one resource of one node during a run."""

    node: NodeId
    resource: str
    """``cpu``, ``link``, ``downlink`` or ``disk``."""
    busy_ppm: int
    max_wait_us: int
    """The longest time that a piece of work spent in the queue."""
    saturated_us: int
    """The busy time during which the resource was saturated: it delayed work by a quarter of a
    time-out or more, for at least a whole time-out. Breaks shorter than the delay are ignored."""
    window_us: int
    busy_series_ppm: tuple[int, ...]
    """The busy share in each window of ``window_us``, from time 0."""
    wait_series_us: tuple[int, ...]
    """The longest wait in each window."""


class Meter:
    """Accounts for one resource in constant memory, and emits ``Delayed`` for notable delays."""

    # fmt: off
    __slots__ = (
        "_busy", "_carried_us", "_emit", "_free_us", "_node", "_notable_us", "_period_delay_us",
        "_period_us", "_reported", "_resource", "_saturated_us", "_timeout_us", "_total_us",
        "_waits", "_window_us", "known_wait_us", "window_end_us",
    )
    # fmt: on

    def __init__(
        self, node: NodeId, resource: Queue, timeout_us: int, emit: Callable[[Delayed], None]
    ) -> None:
        self._node: Final = node
        self._resource: Final = resource
        self.scale_to(timeout_us)
        self._emit: Final = emit
        self._reported: Final[dict[Queue, Delayed]] = {}
        self._total_us = self._free_us = self._saturated_us = 0
        """All busy time, the time at which the queued work ends, and all past saturation."""
        self._period_us = self._period_delay_us = 0
        """Start of the current busy period, and the longest notable delay in it."""
        self._carried_us = 0
        """The length of the current congestion's earlier busy periods."""
        self._window_us = self.window_end_us = timeout_us
        self._busy = [0]
        """Cumulative busy time at the start of each window."""
        self._waits = [0]
        self.known_wait_us = 0
        """A wait already seen in this window. For speed, callers skip ``wait`` for shorter ones."""

    def scale_to(self, timeout_us: int) -> None:
        """Measure delays against this time-out from now on."""
        self._timeout_us = timeout_us
        self._notable_us = timeout_us // DELAY_RESOLUTION
        self.known_wait_us = 0

    def work(self, now_us: int, start_us: int, end_us: int) -> None:
        """Account for work that is queued now and occupies the resource from start to end."""
        if now_us >= self.window_end_us:
            self._close_ended_windows(now_us)
        if start_us > self._free_us:
            if self._period_delay_us or self._carried_us:
                self._end_period(now_us, start_us - self._free_us)
            self._period_us = start_us
        elif start_us > now_us and start_us - now_us > self._waits[-1]:
            self._waits[-1] = start_us - now_us
        self._total_us += end_us - start_us
        self._free_us = end_us
        if end_us - now_us > self._notable_us:
            self._report(now_us, now_us, end_us, self._resource)

    def wait(self, now_us: int, since_us: int, until_us: int, queue: Queue) -> None:
        """Account for time in a queue that ``work`` doesn't cover."""
        if now_us >= self.window_end_us:
            self._close_ended_windows(now_us)
        wait_us = until_us - since_us
        if wait_us > self._waits[-1]:
            self._waits[-1] = wait_us
        if wait_us > self._notable_us:
            self._report(now_us, since_us, until_us, queue)
        elif wait_us > self.known_wait_us:
            self.known_wait_us = wait_us

    def lasts(self, now_us: int, end_us: int) -> None:
        """Report a delay for work that lasts until ``end_us`` but uses only some of the cores."""
        if end_us - now_us > self._notable_us:
            self._report(now_us, now_us, end_us, self._resource)

    def repeat(self, since_us: int, period_us: int, times: int, busy_us: int) -> None:
        """Account for idle time that the simulator skipped: from ``since_us`` on, ``times`` equal
        periods, each with ``busy_us`` of work."""
        before_us = self._total_us
        while self.window_end_us <= since_us + times * period_us:
            passed_us = max(0, self.window_end_us - since_us)
            self._total_us = before_us + busy_us * passed_us // period_us
            self._close_ended_windows(self.window_end_us)
        self._total_us = before_us + times * busy_us

    @property
    def busy_us(self) -> int:
        """The length of all work so far, including the work in progress."""
        return self._total_us

    def abort(self, now_us: int) -> None:
        """Cancel the rest of the work in progress, after a crash or at a pause."""
        self._close_ended_windows(now_us)
        self._total_us = self._busy_before_us(now_us)
        self._free_us = min(self._free_us, now_us)

    def read(self, now_us: int) -> ResourceUse:
        """Return the resource's load from time 0 until now."""
        self._close_ended_windows(now_us - 1)
        total_us, width_us = self._busy_before_us(now_us), self._window_us
        shares = [PPM * (end - start) // width_us for start, end in pairwise(self._busy)]
        last_us = min(width_us, now_us - len(shares) * width_us)
        shares.append(PPM * (total_us - self._busy[-1]) // max(1, last_us))
        return ResourceUse(
            node=self._node,
            resource=self._resource,
            busy_ppm=PPM * total_us // max(1, now_us),
            max_wait_us=max(self._waits),
            saturated_us=self.saturated_us(now_us),
            window_us=width_us,
            busy_series_ppm=tuple(shares),
            wait_series_us=tuple(self._waits),
        )

    def saturated_us(self, now_us: int) -> int:
        """The time for which the resource has been saturated so far."""
        return self._saturated_us + self._saturation_us(now_us)

    def _busy_before_us(self, at_us: int) -> int:
        ahead_us = self._free_us - at_us
        return self._total_us - ahead_us if ahead_us > 0 else self._total_us

    @property
    def _is_slow(self) -> bool:
        return SATURATION_SHARE * self._period_delay_us >= self._timeout_us

    def _congestion_us(self, now_us: int) -> int:
        """The length of the current congestion so far, including this busy period if it is slow."""
        length_us = min(self._free_us, now_us) - self._period_us
        return self._carried_us + (length_us if self._is_slow else 0)

    def _saturation_us(self, now_us: int) -> int:
        slow_us = self._congestion_us(now_us)
        return slow_us if slow_us >= self._timeout_us else 0

    def _end_period(self, now_us: int, break_us: int) -> None:
        """End a busy period. Its congestion carries over if the break is shorter than its delay."""
        if self._is_slow and break_us < self._period_delay_us:
            self._carried_us = self._congestion_us(now_us)
        else:
            self._saturated_us += self._saturation_us(now_us)
            self._carried_us = 0
        self._period_delay_us = 0

    def _close_ended_windows(self, now_us: int) -> None:
        """Close the windows that have ended; at ``MAX_WINDOWS``, merge them in pairs."""
        while now_us >= self.window_end_us:
            if len(self._busy) == MAX_WINDOWS:
                self._busy = self._busy[::2]
                self._waits = list(map(max, self._waits[::2], self._waits[1::2]))
                self._window_us *= 2
            self._busy.append(self._busy_before_us(self.window_end_us))
            self._waits.append(0)
            self.known_wait_us = 0
            self.window_end_us += self._window_us

    def _report(self, now_us: int, since_us: int, until_us: int, queue: Queue) -> None:
        delay_us = until_us - since_us
        self._period_delay_us = max(self._period_delay_us, delay_us)
        last = self._reported.get(queue)
        if last is None or delay_us > last.delay_us or until_us > last.until_us:
            # Overstate the delay and its duration, so that similar delays need no new record.
            delay_us += delay_us // 8
            until_us += self._timeout_us // 2
            record = Delayed(now_us, self._node, queue, since_us, until_us, delay_us)
            self._reported[queue] = record
            self._emit(record)
