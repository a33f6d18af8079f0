"""Computes the uptime of each day on which the network had an outage.

The HTML report shows the worst of these days at its top, in place of the whole run's uptime.
"""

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
    """Yields each day with an outage, in order.

    Yields nothing if the run has no dates, or if the state of its service is partly unknown. The
    same holds if the run went on past its planned end, since that time would dilute the uptime.
    """
    service = summary.service.measured
    if summary.clock.first is None or service.unknown_us or service.lengthened_from_us:
        return
    days = summary.clock.timetable
    spans = [(outage.from_us, outage.until_us) for outage in interruptions(summary)]
    spans += ((each.period.from_us, each.period.until_us) for each in service.recurring or ())
    touched = {day for span in spans for day in days.dates(*span)}
    for date, from_us, length_us in sorted(touched):
        # ``counted_us`` counts only the time within opening hours.
        day_us = service.counted_us(from_us, from_us + length_us)
        until_us = min(from_us + length_us, service.length_us)
        if (covered_us := service.counted_us(from_us, until_us)) > 0:
            down_us = service.time_between_us(from_us, until_us, *OUTAGE_STATES)
            uptime_ppm = PPM * (covered_us - down_us) // covered_us
            yield Day(uptime_ppm, date, 100 * covered_us >= 99 * day_us)
