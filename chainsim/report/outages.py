"""Gives the uptime of the days on which service was interrupted, and who else lost service."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from itertools import groupby, pairwise
from typing import NamedTuple

from chainsim.report.story.recovery import interruptions
from chainsim.report.wording.names import Names
from chainsim.results.values.service.periods import OUTAGE_STATES, Absence, Service, spans_of
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import MAX_NAMED
from chainsim.support.text.quantities import long_duration
from scenarios.support.rng import PPM


class Day(NamedTuple):
    """The uptime of one business day, within its opening hours if the run has them."""

    uptime_ppm: int
    date: datetime.date
    is_complete: bool
    """Whether the run covers at least 99 % of the day. Uptime counts only the covered part."""


def days_with_outages(summary: RunSummary) -> Iterator[Day]:
    """Yields each day with an interruption; none without dates, if service is partly unknown, or if
    the run was lengthened, since the added time would dilute a day's uptime."""
    service = summary.service
    if summary.clock.first is None or service.unknown_us or service.lengthened_from_us:
        return
    days = summary.clock.timetable
    touched = {day for it in interruptions(summary) for day in days.dates(it.from_us, it.until_us)}
    down = service.spans(*OUTAGE_STATES)
    for date, from_us, length_us in sorted(touched):
        day_us = service.counted_us(from_us, from_us + length_us)
        until_us = min(from_us + length_us, service.length_us)
        if (covered_us := service.counted_us(from_us, until_us)) > 0:
            down_us = sum(service.counted_us(*span) for span in down.between(from_us, until_us))
            uptime_ppm = PPM * (covered_us - down_us) // covered_us
            yield Day(uptime_ppm, date, 100 * covered_us >= 99 * day_us)


def absences(
    service: Service, names: Names, width: int
) -> list[tuple[str, list[tuple[bool, int]]]]:
    """A label and a bar for each group of parties that lost service at the same times. A bar has
    segments of (is absent, cells), and is empty if the times are not on record."""
    alike: dict[tuple[str, tuple[Absence, ...]], list[str]] = {}
    for client in service.clients:
        times_us = {"down": client.down_us, "cut off": client.cut_off_us}
        how = ", ".join(f"{state} for {long_duration(us)}" for state, us in times_us.items() if us)
        alike.setdefault((how, client.absences or ()), []).append(client.id)
    edges_us = [service.length_us * cell // width for cell in range(width + 1)]
    bars = []
    for (how, periods), ids in list(alike.items())[:MAX_NAMED]:
        spans = spans_of(periods)
        cells = (spans.within(*cell) > 0 for cell in pairwise(edges_us) if periods)
        segments = [(is_absent, len([*run])) for is_absent, run in groupby(cells)]
        bars.append((f"{names.of(ids)}: {how}", segments))
    if rest := [id_ for ids in list(alike.values())[MAX_NAMED:] for id_ in ids]:
        bars.append((f"{names.of(rest)}: also without service for a time", []))
    return bars
