"""Finds the worst start times for an outage that a stress test has not tried.

A test that starts outages at regular intervals can miss the two worst moments of a day. Each is a
kind of *gap*: ``close`` if no outage ends exactly at the close of business, and ``bidding`` if none
covers the whole of an auction's bidding. The module ``variants`` reports the gaps to the user.
"""

from collections.abc import Iterator, Sequence, Set
from datetime import datetime
from typing import Literal

from chainsim.studies.stress.outages.key_times import bidding_period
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
        for find in (_starts_ending_at_close, _starts_covering_bidding):
            for gap, start_us in find(scenario, length_us, tried_us):
                if moment := clock.moment(start_us):
                    starts.setdefault(gap, moment)
    return starts


def _starts_ending_at_close(
    scenario: Scenario, length_us: int, tried_us: Set[int]
) -> Iterator[tuple[Gap, int]]:
    """Yield the first start time at which an outage would end exactly at a close of business,
    unless a tried outage does so on some day."""
    # A payment is late only if the outage lasts from its planned time until the close. An earlier
    # outage ends in time for it to settle, and a later one delays fewer payments.
    hours = hours_of(scenario)
    starts_us = [
        closes_us - length_us
        for opens_us, closes_us in (hours.periods(0, scenario.duration + 1) if hours else ())
        if opens_us + length_us <= closes_us <= scenario.duration
    ]
    if starts_us and tried_us.isdisjoint(starts_us):
        yield "close", starts_us[0]


def _starts_covering_bidding(
    scenario: Scenario, length_us: int, tried_us: Set[int]
) -> Iterator[tuple[Gap, int]]:
    """Yield a start for each auction in the tested period whose bidding no outage covers."""
    for auction in scenario.workload:
        if isinstance(auction, Auction):
            covering_us = bidding_period(auction).covering_starts(length_us)
            is_tested = min(tried_us) < auction.closes and auction.opens < max(tried_us) + length_us
            if is_tested and covering_us and not any(at_us in covering_us for at_us in tried_us):
                yield "bidding", auction.first_bid
