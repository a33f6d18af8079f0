"""Measures the growth of the backlog, the number of requests that are due but not final.

The growth is only reported. Whether a network keeps up is decided in ``latency_trend``, because a
backlog also grows while a sustainable load warms up.
"""

from collections import Counter
from collections.abc import Sequence
from math import isqrt
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.steady_load import Backlog
from nodes.client import QUEUE_FULL
from scenarios.values.units import HOUR_US

NOISE_REQUESTS: Final = 2
NOISE_DIVISOR: Final = 10
"""The backlog counts as steady if it grows by at most ``NOISE_REQUESTS`` plus a tenth of its
size."""
NOISE_DEVIATIONS: Final = 3
"""Standard deviations by which random arrivals may further vary a steady backlog."""


def backlog_of(
    requests: Requests, rows: Sequence[RequestRow], period: tuple[int, int], *, is_random: bool
) -> Backlog:
    """Compares the lowest backlog of ``rows`` in the period's last quarter with that in its second.

    Using the minimum ignores the sawtooth of blocks, and faults whose backlog has drained. Only
    a longer run can tell steady growth from a single step, as after a failover.
    """
    changes: Counter[int] = Counter()
    for row in rows:
        if row.refused_us is None:  # time in which the client was down doesn't count
            changes[row.due_us + requests.client_down_us(row)] += 1
        if row.final_us is not None:
            changes[row.final_us] -= 1
    start_us, stop_us = period
    quarter_us = (stop_us - start_us) // 4
    early = _step_function_min(changes, start_us + quarter_us, start_us + 2 * quarter_us)
    late = _step_function_min(changes, stop_us - quarter_us, stop_us)
    noise = NOISE_REQUESTS + early // NOISE_DIVISOR
    if is_random:
        noise += NOISE_DEVIATIONS * isqrt(late)
    return Backlog(
        growing=late - early > noise or any(row.reason == QUEUE_FULL for row in rows),
        growth_per_hour=(late - early) * HOUR_US // max(1, 2 * quarter_us),
    )


def _step_function_min(changes: Counter[int], since_us: int, until_us: int) -> int:
    """The minimum of a step function within a period, given its steps by time."""
    level = lowest = sum(step for at_us, step in changes.items() if at_us <= since_us)
    for at_us in sorted(at_us for at_us in changes if since_us < at_us < until_us):
        level += changes[at_us]
        lowest = min(lowest, level)
    return lowest
