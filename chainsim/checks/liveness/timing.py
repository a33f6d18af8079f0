"""Tracks the consensus settings from which the liveness check computes its deadlines.

The settings may change from one *epoch* to the next. A wait is judged by the *least favourable*
settings that could act during it, which are those that give the latest deadline. So a wait that
spans a change gets the longer of the two time-outs, and a later wait gets only the new one.

- An epoch's settings can act until the next epoch has decided a block. Before that, validators may
  still be entering the new epoch, or waiting for a timer of the old one.
- A client may miss the announcement of a change, so its old retransmission interval counts until it
  gets a result in the new epoch.
"""

from bisect import bisect_right
from typing import Final, NamedTuple

from chainsim.checks.context import CheckContext
from consensus.parameters import Parameters
from consensus.types import NodeId
from nodes.client_retries import max_retry_us

FOREVER_US: Final = 1 << 62


class Timing(NamedTuple):
    """The settings of one epoch, or the least favourable values of several."""

    min_timeout_us: int
    """The shorter of the two configured time-outs."""
    timeout_us: int
    """The longer of the two configured time-outs."""
    meter_us: int
    """The time-out against which the simulator decides whether a delay is worth recording."""
    interval_us: int
    """The block interval."""
    resend_us: int
    """A client's first retransmission interval."""
    retry_us: int
    """A client's longest retransmission interval."""
    block_txs: int
    """The number of requests for which a block always has room."""
    is_serial: bool
    """Whether requests are so large that a PBFT primary proposes one batch at a time (rule 7)."""


class Timings:
    """The ``Timing`` of each epoch that changed the settings, and which one each client knows."""

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        self.parameters = context.parameters
        """The parameters of the newest epoch."""
        self.newest = self._timing_of(context.parameters, context.client_retry_us)
        self._timings: Final = [self.newest]
        self._began_us: Final = [-1]
        """The time at which each of ``_timings`` came into force."""
        self._over_us: Final[list[int]] = []
        """For each of ``_timings`` that has been replaced: the time from which it can't act."""
        self._learnt: Final[dict[NodeId, list[tuple[int, int]]]] = {}
        """For each client: (time, index of the oldest timing that it may follow from then on)."""

    def block_decided(self, at_us: int, following: Parameters) -> None:
        """Note a decided block. ``following`` has the parameters that apply to the next block."""
        if len(self._over_us) < len(self._timings) - 1:
            self._over_us.append(at_us)
        if following != self.parameters:
            self.parameters = following
            self.newest = self._timing_of(following, max_retry_us(following))
            self._timings.append(self.newest)
            self._began_us.append(at_us)

    def client_answered(self, client: NodeId, sent_us: int, at_us: int, *, is_idle: bool) -> None:
        """Note that a client got a result at ``at_us`` for a request that it sent at ``sent_us``.

        The client then knows the settings that were in force at ``sent_us``. If it has other open
        requests (``is_idle`` is false), their timers still run out once with the old interval.
        """
        index, known = bisect_right(self._began_us, sent_us) - 1, self._learnt.get(client, [])
        if index > (known[-1][1] if known else 0):
            from_us = at_us if is_idle else at_us + self.since(at_us, client).retry_us
            self._learnt[client] = [*known, (from_us, index)]

    def client_stopped(self, client: NodeId) -> None:
        """Note a crash, in which a client may lose what it has learnt."""
        self._learnt.pop(client, None)

    def since(self, since_us: int, *nodes: NodeId) -> Timing:
        """The least favourable settings that could act at any time from ``since_us`` on.

        A client among ``nodes`` may still follow older settings, so the retransmission intervals
        take those into account too.
        """
        if len(self._timings) == 1:
            return self.newest
        first = oldest = bisect_right(self._over_us, since_us)
        for node in nodes:
            if node in self._context.clients:
                learnt = (index for at_us, index in self._learnt.get(node, ()) if at_us <= since_us)
                oldest = min(oldest, max(learnt, default=0))
        acting, followed = self._timings[first:], self._timings[oldest:]
        return Timing(
            min_timeout_us=min(timing.min_timeout_us for timing in acting),
            timeout_us=max(timing.timeout_us for timing in acting),
            meter_us=max(timing.meter_us for timing in acting),
            interval_us=max(timing.interval_us for timing in acting),
            resend_us=max(timing.resend_us for timing in followed),
            retry_us=max(timing.retry_us for timing in followed),
            block_txs=min(timing.block_txs for timing in acting),
            is_serial=any(timing.is_serial for timing in acting),
        )

    def _timing_of(self, parameters: Parameters, retry_us: int) -> Timing:
        context = self._context
        timeouts = parameters.request_timeout_us, parameters.view_change_timeout_us
        conduct = context.protocol.conduct(parameters)
        max_txs = max(1, conduct.block_txs(parameters.block_max_txs, context.cpu_us))
        block_txs = min(max_txs, context.block_room(parameters))
        return Timing(
            min_timeout_us=min(timeouts),
            timeout_us=max(timeouts),
            meter_us=min(timeouts),
            interval_us=parameters.block_interval_us,
            resend_us=parameters.request_timeout_us,
            retry_us=retry_us,
            block_txs=block_txs,
            is_serial=parameters.block_max_bytes is None and block_txs < parameters.block_max_txs,
        )
