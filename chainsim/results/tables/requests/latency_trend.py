"""Decides whether a network keeps up with a steady load, by the trend of its latency.

If the network is overloaded, a queue grows, and each request waits longer than the one before.
Counting completed requests would not reveal that, because a short load fits into the queues.

1. Take the part of the load after the last start or end of a fault. Split it into thirds by the
   time at which requests were due, and take each third's median latency. Latency *grew* if the last
   median clearly exceeds an earlier one.
2. The network *keeps up* if latency didn't grow, and is short in relation to the time observed.
3. It *falls behind* if latency rose from each third to the next, steeply or for a long time, and by
   more than two blocks' time in all. Even without a queue, a request may wait for the block that is
   under way and then for its own, and blocks grow for a while after the load has begun.
4. Otherwise, the load is too short to tell.

Under heavy overload, most requests of a third are still unanswered when the run ends, so that third
has no median. The rules are then applied to the requests before the first unanswered one. Counting
an unanswered request as waiting until the end of the run would be wrong: those waits shrink towards
the end, and look like a network that recovers.

The thresholds come from comparisons with loads of several minutes. Don't loosen them: one Raft
network's latency rose for 25 s and then stayed flat.

Latency excludes the time in which a request's own client was down.
"""

from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import pairwise
from math import ceil
from statistics import median_low
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.spans import NEVER_US
from scenarios.values.units import HOUR_US, SECOND_US
from scenarios.workload.steady import drain_us

SHORTEST_US: Final = 2_000_000
"""The shortest load that can be judged."""
SHORTEST_BLOCKS: Final = 3
"""A load must also last this many block intervals, so that each third has a typical wait."""
GROWN: Final = Fraction(3, 2)
NEGLIGIBLE: Final = Fraction(1, 100)
"""Latency grew if it rose by the factor ``GROWN``, and by this share of the time observed."""
LATENCIES: Final = 8
"""To pass, a load must last this many times its latency, and this many block intervals. An overload
of 15 % then can't be mistaken for a steady state."""
STEEP: Final = Fraction(1, 2)
"""The growth of latency, in seconds per second, that shows an overload in a short load."""
MILD: Final = Fraction(1, 50)
"""The growth of latency that suffices to show an overload in a long load."""
LONG_US: Final = 60_000_000
LONG_REQUESTS: Final = 10_000
"""A load that lasts this long, or has this many requests, counts as *long*: warming up can't
explain a growth of its latency."""
LONG_BLOCKS: Final = 30
"""If blocks are rare, a mild overload needs this many block intervals to show."""


class RequestWait(NamedTuple):
    """The wait of one request of the load. If it got no result, its latency is ``NEVER_US``."""

    due_us: int
    latency_us: int
    client_down_us: int = 0
    """The time, not included in the latency, that it waited while its client was down."""


class Trend(NamedTuple):
    """The verdict on one period of a load."""

    keeps_up: bool | None
    """None if the load is too short to tell."""
    judged_us: tuple[int, int]
    """The part of the period on which the verdict rests."""
    growth: Fraction | None = None
    """The growth of latency, in seconds per second; None if it can't be measured. The network
    serves ``1 / (1 + growth)`` of the offered load."""
    needs_us: int | None = None
    """If there is no verdict: a duration of the load that would probably give one."""
    cleared_us: int | None = None
    """The time by which the backlog of a fault had cleared."""


def long_load_us(requests_per_hour: int, block_interval_us: int) -> int:
    """The duration that a load at this rate needs to show a mild overload; see ``LONG_US``."""
    wanted_us = max(LONG_US, LONG_BLOCKS * block_interval_us)
    return min(wanted_us, LONG_REQUESTS * HOUR_US // requests_per_hour)


def median_block_gap_us(rows: Iterable[RequestRow]) -> int:
    """The median time between the blocks that executed ``rows``; 0 with fewer than two blocks."""
    times_us = {row.batch.executed_us for row in rows if row.batch and row.batch.executed_us}
    gaps_us = [later - earlier for earlier, later in pairwise(sorted(times_us))]
    return median_low(gaps_us) if gaps_us else 0


def trend_of(
    waits: Sequence[RequestWait],
    period: tuple[int, int],
    *,
    changes_us: Sequence[int],
    end_us: int,
    long_us: int,
    block_interval_us: int,
    block_gap_us: int = 0,
) -> Trend:
    """Judges the ``waits`` of a ``period``, which are in order of due time.

    ``changes_us`` are the times at which faults or settings changed, and ``end_us`` is the end of
    the run. ``long_us`` is from ``long_load_us``. ``block_gap_us`` is the measured time between
    blocks, which exceeds the setting ``block_interval_us`` if blocks take long to make.
    """
    start_us, stop_us = period
    has_waited = end_us >= stop_us + drain_us(block_interval_us)
    is_stalled = has_waited and _lacks_result(waits[2 * len(waits) // 3 :])
    # Faults count until the last result arrives, even after the load has stopped: a client that
    # comes back only then sends all its requests at that time.
    ends_us = (wait.due_us + wait.client_down_us + wait.latency_us for wait in waits)
    drained_us = min(end_us, max(ends_us, default=0))
    since_us = max(
        (at_us for at_us in changes_us if start_us < at_us < drained_us), default=start_us
    )
    span_us = stop_us - since_us
    is_long = span_us >= min(long_us, LONG_US)
    judged_us = (since_us, stop_us) if span_us > 0 else period

    def undecided(wanted_us: int, growth: Fraction | None = None) -> Trend:
        """Returns no verdict, but suggests a load of ``wanted_us`` or more. A network that left
        requests unanswered for ``drain_us`` has fallen behind all the same."""
        if is_stalled:
            return Trend(False, judged_us, growth)
        wanted_us = max(wanted_us, 2 * span_us, 2 * SHORTEST_US, LATENCIES * block_interval_us)
        seconds = ceil(Fraction(since_us - start_us + wanted_us, SECOND_US))
        return Trend(None, judged_us, growth, needs_us=seconds * SECOND_US)

    thirds = _latencies_per_part(waits, since_us, stop_us, 3)
    if span_us < max(SHORTEST_US, SHORTEST_BLOCKS * block_interval_us) or not all(thirds):
        return undecided(0)
    first_us, second_us, last_us = map(median_low, thirds)
    if NEVER_US in (first_us, second_us, last_us):
        open_us = min(wait.due_us for wait in waits if wait.latency_us == NEVER_US)
        answered = trend_of(
            [wait for wait in waits if wait.due_us < open_us],
            (since_us, open_us),
            changes_us=(),
            end_us=open_us,
            # If the whole load was long, its unanswered requests rule out mere warming up. So the
            # shorter part is judged as a long load too.
            long_us=0 if is_long else long_us,
            block_interval_us=block_interval_us,
            block_gap_us=block_gap_us,
        )
        if answered.keeps_up is False:
            return Trend(False, judged_us, answered.growth)
        return undecided(long_us)

    lower_us = min(first_us, second_us)
    if last_us > max(GROWN * lower_us, lower_us + NEGLIGIBLE * span_us):
        third_us = Fraction(span_us, 3)
        growth = max(0, last_us - first_us) / (2 * third_us)
        least_rise_us = (MILD if is_long else STEEP) * third_us
        is_rising = min(second_us - first_us, last_us - second_us) >= least_rise_us
        if is_rising and last_us - first_us > 2 * max(block_interval_us, block_gap_us):
            return Trend(False, judged_us, growth)
        return undecided(long_us, growth)
    if _lacks_result(waits):
        return undecided(0)
    if span_us < LATENCIES * max(last_us, block_interval_us):
        # Suggest a load that is two latencies longer than needed, in case latency still rises.
        return undecided(min((LATENCIES + 2) * last_us, max(LONG_US, long_us)), Fraction(0))
    cleared_us = _backlog_cleared_us(waits, since_us, stop_us) if since_us > start_us else None
    return Trend(True, judged_us, Fraction(0), cleared_us=cleared_us)


def _lacks_result(waits: Sequence[RequestWait]) -> bool:
    return any(wait.latency_us == NEVER_US for wait in waits)


def _latencies_per_part(
    waits: Sequence[RequestWait], since_us: int, until_us: int, count: int
) -> list[list[int]]:
    """The latencies in each of ``count`` equal parts of a period."""
    parts: list[list[int]] = [[] for _ in range(count)]
    for due_us, latency_us, _ in waits:
        if since_us <= due_us < until_us:
            parts[count * (due_us - since_us) // (until_us - since_us)].append(latency_us)
    return parts


def _backlog_cleared_us(waits: Sequence[RequestWait], since_us: int, stop_us: int) -> int | None:
    """Returns the time at which a fault's backlog had cleared. That is when the last unusually slow
    request got its result; the usual latency is taken from the load's last third.

    Returns None if no request was that slow. It also does if latency is still falling within the
    last third, since the usual value is then unknown.
    """
    *_, earlier, later = _latencies_per_part(waits, since_us, stop_us, 6)
    if not (earlier and later):
        return None
    if median_low(earlier) - median_low(later) > NEGLIGIBLE * (stop_us - since_us):
        return None
    usual_us = GROWN * max(*earlier, *later)
    delayed = (wait for wait in waits if wait.latency_us > usual_us)
    return max((wait.due_us + wait.latency_us for wait in delayed), default=None)
