"""How long correct PBFT may take, at most, to serve whoever a steady quorum can hear."""

from __future__ import annotations

from bisect import bisect_right
from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.trace.records import Executed, Hindered, Reached
from consensus.types import NodeId
from scenarios.rng import PPM

STATUSES: Final = 4
"""Status intervals that catching up may take: peers resend what two successive STATUS lack."""
RETURNS: Final = 3 * STATUSES
"""Status intervals until a member that was away votes again: it catches up with the epoch, with the
view, and with the blocks or the state."""
MESSAGES: Final = 4
"""Messages in a row that must arrive for a request to be final: each may be lost."""
FSYNCS: Final = 2
"""What a node says or records may wait for so many: the one under way, and its own."""
DELAYS: Final = 8
"""A time-out that is shorter than this many delays grows until it isn't."""
MOST_LOSS_PPM: Final = 750_000
"""What loses more is counted as this: the bound would be without end."""


class Patience:
    """The bound B = (2^(r+2) T + 4 status intervals + 2 client retries) / (1-p)^4.

    r: leaders in a row that may fail to lead. T: the longest time-out in force when the wait began,
    at least what an honest leader needs. Delay and loss p are the worst since then, faults
    included.
    """

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        parameters = context.parameters
        self._timeout_us: Final = max(
            parameters.view_change_timeout_us, parameters.request_timeout_us
        )
        self._rest_us: Final = (
            STATUSES * parameters.status_interval_us + 2 * context.client_retry_us
        )
        self._doublings: dict[NodeId, int] = {}
        self._changing: set[NodeId] = set()
        """Who left a view and isn't in the next one yet."""
        self._longest: list[tuple[int, int]] = [(-1, 0)]
        """(from when on, the most doublings of any honest validator)"""
        self._lines: list[tuple[int, int, int]] = [(-1, 0, 0)]
        """(from when on, latency, loss) that faults add to lines"""

    def view_change_started(self, record: Reached) -> None:
        """An honest validator gives up on a view, and waits twice as long for the next."""
        self._changing.add(record.node)
        self._set(record, self._doublings.get(record.node, 0) + 1)

    def view_entered(self, record: Reached) -> None:
        """It takes part in a view again."""
        self._changing.discard(record.node)

    def executed(self, record: Executed) -> None:
        """The view works: time-outs fall back (rule 20)."""
        if record.node not in self._changing:
            self._set(record, 0)

    def hindered(self, record: Hindered) -> None:
        """Faults make lines slower or more lossy from now on."""
        self._lines.append((record.at_us, record.latency_us, record.loss_ppm))

    def _set(self, record: Reached | Executed, doublings: int) -> None:
        if self._doublings.get(record.node, 0) == doublings:
            return
        self._doublings[record.node] = doublings
        longest = max(self._doublings.values())
        if longest != self._longest[-1][1]:
            self._longest.append((record.at_us, longest))

    @property
    def request_timeout_us(self) -> int:
        """The longest request time-out that an honest validator may have now."""
        return self._context.parameters.request_timeout_us << self._longest[-1][1]

    @property
    def last_replies_us(self) -> int:
        """How long it takes at most until all have heard of what was executed."""
        return self._rest_us

    @property
    def shortest_us(self) -> int:
        """No bound is below this."""
        return 4 * self._timeout_us + self._rest_us

    @property
    def return_us(self) -> int:
        """How long it takes at least until a member that was away must take part again."""
        return RETURNS * self._context.parameters.status_interval_us

    def returned_us(self, since_us: int) -> int:
        """The same for one that could since then, on the lines as they are."""
        delay_us, arrives_ppm = self._worst_lines(since_us)
        quiet_us = self.return_us + RETURNS * delay_us
        return quiet_us * PPM**MESSAGES // arrives_ppm**MESSAGES

    def in_time(self, since_us: int) -> bool:
        """Whether what a leader is told, once, is executed within the configured time-outs: no
        message was lost since then, and nothing is too slow for them."""
        _, arrives_ppm = self._worst_lines(since_us)
        return arrives_ppm == PPM and not self.is_slow(since_us)

    def is_slow(self, since_us: int) -> bool:
        """Whether lines, disks or CPUs were so slow since then that the configured request
        time-out may expire under an honest leader."""
        delay_us, _ = self._worst_lines(since_us)
        return self._needed_us(delay_us) > self._context.parameters.request_timeout_us

    def _needed_us(self, delay_us: int) -> int:
        """The time-out that an honest leader needs on lines with this delay."""
        context = self._context
        step_us = delay_us + FSYNCS * context.fsync_us + context.cpu_us
        return max(context.parameters.block_interval_us + MESSAGES * step_us, DELAYS * delay_us)

    def bound_us(self, since_us: int, leaders: int) -> int:
        """How long a wait may last that began at ``since_us``, if ``leaders`` in a row fail."""
        first = bisect_right(self._longest, since_us, key=lambda entry: entry[0]) - 1
        timeout_us = self._timeout_us << self._longest[first][1]
        delay_us, arrives_ppm = self._worst_lines(since_us)
        quiet_us = (max(timeout_us, self._needed_us(delay_us)) << (leaders + 2)) + self._rest_us
        bound_us = quiet_us * PPM**MESSAGES // arrives_ppm**MESSAGES
        return max(bound_us, self._context.within_us or 0)

    def _worst_lines(self, since_us: int) -> tuple[int, int]:
        """The longest delay since then, and the smallest share of messages that arrived."""
        context = self._context
        begun = bisect_right(self._lines, since_us, key=lambda entry: entry[0]) - 1
        worst_us = max(latency_us for _, latency_us, _ in self._lines[begun:])
        worst_ppm = max(loss_ppm for _, _, loss_ppm in self._lines[begun:])
        arrives_ppm = (PPM - context.loss_ppm) * (PPM - worst_ppm) // PPM
        return max(context.delay_us, worst_us), max(arrives_ppm, PPM - MOST_LOSS_PPM)
