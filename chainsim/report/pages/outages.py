"""Gives the uptime of the days on which service was interrupted."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from typing import NamedTuple

from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.summary import RunSummary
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
