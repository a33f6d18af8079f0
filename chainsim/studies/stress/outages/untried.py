"""Finds the costly starts that are missing from the outages of a stress test.

Outages that start at regular intervals can step over the two worst moments of a day. Such a *gap*
is named ``close`` if no outage ends exactly at the close of business, and ``bidding`` if none
covers an auction's bidding. ``variants`` collects the gaps, so that the user can be told.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from datetime import datetime
from typing import Literal

from chainsim.studies.stress.outages.key_times import bidding_of
from chainsim.support.text.moments import clock_of
from scenarios.faults.base import Fault
from scenarios.plan.openings import hours_of
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction

Gap = Literal["close", "bidding"]


def untried_starts(scenario: Scenario, outages: Sequence[Fault]) -> dict[Gap, datetime]:
    """For each kind of gap that the outages leave, the first start that would fill it.

    Outages of different lengths (``Fault.for_``) are examined separately.
    """
    clock, starts = clock_of(scenario), dict[Gap, datetime]()
    for length_us in sorted({outage.for_ for outage in outages if outage.for_}):
        tried_us = {outage.at or 0 for outage in outages if outage.for_ == length_us}
        for find in (_ending_at_the_close, _covering_the_bidding):
            for gap, start_us in find(scenario, length_us, tried_us):
                if moment := clock.moment(start_us):
                    starts.setdefault(gap, moment)
    return starts


def _ending_at_the_close(
    scenario: Scenario, length_us: int, tried_us: Set[int]
) -> Iterator[tuple[Gap, int]]:
    """Yield the first start from which an outage ends at a close, unless such a start is tried."""
    # A payment is late only if the outage lasts from its planned time to the close. So an outage
    # that ends there can make payments late that neither an earlier nor a later one does.
    hours = hours_of(scenario)
    starts_us = [
        closes_us - length_us
        for opens_us, closes_us in (hours.periods(0, scenario.duration + 1) if hours else ())
        if opens_us + length_us <= closes_us <= scenario.duration
    ]
    if starts_us and tried_us.isdisjoint(starts_us):
        yield "close", starts_us[0]


def _covering_the_bidding(
    scenario: Scenario, length_us: int, tried_us: Set[int]
) -> Iterator[tuple[Gap, int]]:
    """Yield a start for each auction in the tested period whose bidding no outage covers."""
    for auction in scenario.workload:
        if isinstance(auction, Auction):
            covering_us = bidding_of(auction).covering_starts(length_us)
            is_tested = min(tried_us) < auction.closes and auction.opens < max(tried_us) + length_us
            if is_tested and covering_us and not any(at_us in covering_us for at_us in tried_us):
                yield "bidding", auction.first_bid
