"""Finds the *spells* in which the backlog of a load with stages grew, and the rate that began each.

The number of waiting requests can't show that, because it follows the rate even in a network that
keeps up. Latency can: if requests arrive 10 % faster than they are served, it rises by 0.1 s each
second. So the load is cut into short *slices*, each with the mean latency of its requests.

1. A spell begins at the last slice after which latency rises at more than a mild slope, if it goes
   on to rise by over a second and two block intervals. It ends when latency is nearly back.
2. A rise doesn't count if large blocks explain it, or the chance of random arrivals.
3. Latency already creeps up near a network's capacity, so the first slice comes too early. The
   backlog really grows once the offered rate passes the rate served, which is measured while the
   queue is surely not empty.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.backlog import NOISE_DEVIATIONS
from chainsim.results.tables.requests.latency_trend import MILD, median_block_gap_us
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.load_stages import BacklogSpell
from chainsim.results.values.service.periods import absence_spans
from chainsim.results.values.spans import NEVER_US
from scenarios.values.units import HOUR_US, SECOND_US
from scenarios.workload.rate_profile import RateProfile

SLICE_US: Final = 250_000
SLICE_REQUESTS: Final = 5
"""A slice has at least this length and this many requests."""
MEASURED_RISES: Final = 4
"""The rate served is measured over this many times the least rise of latency: 4 s, or more."""


class Slice(NamedTuple):
    """Consecutive requests of a load, with the means of their due times and latencies."""

    rows: Sequence[RequestRow]
    due_us: int
    latency_us: int

    @property
    def served_us(self) -> int:
        return self.due_us + self.latency_us


def backlog_spells(
    requests: Requests, rows: Sequence[RequestRow], profile: RateProfile, block_interval_us: int
) -> Iterator[BacklogSpell]:
    """Yield the spells of a load's ``rows``, which are in order of due time."""
    min_rise_us = least_rise_us(block_interval_us)
    # A slice spans a block interval, so that its mean doesn't depend on the wait for a block.
    slices = _slices(requests, rows, max(SLICE_US, block_interval_us))
    for spell in _rises(slices, min_rise_us):
        if _is_backlog(requests, spell):
            yield _described(requests, spell, _first_queued(spell, min_rise_us), profile)


def _slices(requests: Requests, rows: Sequence[RequestRow], width_us: int) -> Iterator[Slice]:
    """Yield the slices of the requests that their clients didn't give up."""
    part: list[RequestRow] = []
    for row in rows:
        if len(part) >= SLICE_REQUESTS and row.due_us >= part[0].due_us + width_us:
            yield _slice_of(requests, part)
            part = []
        if row.refused_us is None:
            part.append(row)
    if part:
        yield _slice_of(requests, part)


def _slice_of(requests: Requests, rows: Sequence[RequestRow]) -> Slice:
    waited_us = sum(requests.wait_us(row) - requests.client_down_us(row) for row in rows)
    return Slice(rows, sum(row.due_us for row in rows) // len(rows), waited_us // len(rows))


def _rises(slices: Iterator[Slice], min_rise_us: int) -> Iterator[list[Slice]]:
    """Yield the slices of each rise of latency, from the calm one before it until it is over."""
    spell: list[Slice] = []
    has_risen = False
    for latest in slices:
        if spell:
            rise_us = latest.latency_us - spell[0].latency_us
            has_risen = has_risen or rise_us > min_rise_us
            if has_risen and is_nearly_back(rise_us, min_rise_us):
                yield spell
                spell, has_risen = [], False
            elif not has_risen and is_mild(rise_us, latest.due_us - spell[0].due_us):
                spell = []
        spell.append(latest)
    if has_risen:
        yield spell


def _is_backlog(requests: Requests, spell: Sequence[Slice]) -> bool:
    """Whether latency rose in these slices by more than blocks or chance explain."""
    rows = [row for each in spell for row in each.rows]
    rise_us = max(each.latency_us for each in spell) - spell[0].latency_us
    # Even without a queue, a request may wait for the block that is under way, and for its own.
    if rise_us <= 2 * median_block_gap_us(rows):
        return False
    backlogs = enumerate(_backlogs(requests, rows), 1)
    return any(is_beyond_chance(waiting, arrived) for arrived, waiting in backlogs)


def _backlogs(requests: Requests, rows: Sequence[RequestRow]) -> Iterator[int]:
    """Yield how many of ``rows`` were waiting just after each of them became due."""
    ended_us = sorted(map(requests.ended_us, rows))
    for arrived, row in enumerate(rows, 1):
        yield arrived - bisect_right(ended_us, row.due_us)


def _is_due_to_faults(requests: Requests, spell: Sequence[Slice]) -> bool:
    """Whether the time for which faults kept requests from being served explains at least half of
    a spell's rise of latency. An outage adds no more than its own length to any wait."""
    calm, worst = spell[0], max(spell, key=attrgetter("latency_us"))
    clients = {row.client for row in worst.rows}
    lost = requests.outages_by_faults
    for client in requests.service.clients:
        if client.id in clients:
            lost |= absence_spans(client.absences or ())
    return 2 * lost.within(calm.due_us, worst.served_us) >= worst.latency_us - calm.latency_us


def is_beyond_chance(excess: int, arrived: int) -> bool:
    """Whether arrivals outran the service by more than chance lets them, which is about the root of
    their number."""
    return excess > 0 and excess**2 > NOISE_DEVIATIONS**2 * arrived


def least_rise_us(block_interval_us: int) -> int:
    """The rise of latency beyond which a spell counts."""
    return max(SECOND_US, 2 * block_interval_us)


def is_nearly_back(rise_us: int, min_rise_us: int) -> bool:
    """Whether so little of a rise of latency remains that its spell is over."""
    return rise_us <= min_rise_us // 4


def is_mild(rise_us: int, elapsed_us: int) -> bool:
    """Whether latency rose too slowly for a spell to begin."""
    return rise_us * MILD.denominator <= elapsed_us * MILD.numerator


def _first_queued(spell: Sequence[Slice], min_rise_us: int) -> Sequence[Slice]:
    """At least two slices from the early part of a spell, in which the queue was never empty.
    Later, time-outs may lower the rate served."""
    calm_us = spell[0].latency_us + min_rise_us // 2
    first = last = next(index for index, each in enumerate(spell) if each.latency_us > calm_us)
    until_us = spell[first].served_us + MEASURED_RISES * min_rise_us
    for each in spell[first + 1 :]:
        if each.latency_us <= calm_us or spell[last].served_us >= until_us:
            break
        last += 1
    return spell[min(first, last - 1) : last + 1]


def _described(
    requests: Requests, spell: Sequence[Slice], queued: Sequence[Slice], profile: RateProfile
) -> BacklogSpell:
    rows = [row for each in spell for row in each.rows]
    calm_us, served_per_hour = rows[0].due_us, _served_per_hour(queued)
    fault_starts_us = [
        max(calm_us, fault.from_us)
        for fault in requests.history.faults
        if fault.began
        and fault.from_us <= queued[0].served_us
        and calm_us < (fault.until_us or NEVER_US)
    ]
    due_us = (row.due_us for row in rows if row.due_us <= queued[-1].due_us)
    from_us = next((us for us in due_us if profile.rate_at(us) >= served_per_hour), calm_us)
    from_us = max([from_us, *fault_starts_us[:1]])
    return BacklogSpell(
        from_us=from_us,
        offered_per_hour=profile.rate_at(from_us),
        cleared_us=None if any(row.open for row in rows) else max(map(requests.ended_us, rows)),
        in_fault=bool(fault_starts_us),
        is_due_to_faults=_is_due_to_faults(requests, spell),
        peak=max(_backlogs(requests, rows)),
    )


def _served_per_hour(queued: Sequence[Slice]) -> int:
    first, last = queued[0], queued[-1]
    # The times are means, so half of the first slice and half of the last lie outside them.
    count = sum(len(each.rows) for each in queued) - (len(first.rows) + len(last.rows)) // 2
    return count * HOUR_US // max(1, last.served_us - first.served_us)
