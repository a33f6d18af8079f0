"""The times at which an outage does special harm: during auctions, and at the market's close.

A stress test starts its outages at regular intervals, which may miss these times. The functions
here add the starts that hit them, and move those that would give a misleading result.
"""

import datetime
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from chainsim.support.text.moments import clock_of
from scenarios.plan.openings import hours_of
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US, MINUTE_US
from scenarios.workload.auction import Auction


class KeyTime(NamedTuple):
    """A period that an outage must cover to do its worst."""

    from_us: int
    until_us: int

    def covering_starts(self, length_us: int) -> range:
        """The starts at which an outage of this length covers the period; possibly none."""
        return range(self.until_us - length_us + 1, self.from_us + 1)


def _moment(at_us: int) -> KeyTime:
    # Begin just before the moment, since an outage that starts exactly then might miss it.
    return KeyTime(at_us - 1, at_us)


def bidding_period(auction: Auction) -> KeyTime:
    """The period from an auction's first bid to its close.

    A bid is lost only if its bidder is down from the time of the bid until bidding ends.
    """
    return KeyTime(auction.first_bid, auction.closes)


def auction_times(scenario: Scenario) -> Iterator[KeyTime]:
    """Yield the bidding and the settlement of each auction of the run."""
    for auction in scenario.workload:
        if isinstance(auction, Auction):
            for time in (bidding_period(auction), _moment(auction.settles)):
                if time.until_us <= scenario.duration:
                    yield time


def closes(scenario: Scenario) -> Iterator[KeyTime]:
    """Yield the close of each day, if the market has opening hours."""
    if hours := hours_of(scenario):
        for _, close_us in hours.periods(0, scenario.duration + 1):
            if close_us <= scenario.duration:
                yield _moment(close_us)


def _cut_offs_us(scenario: Scenario) -> list[int]:
    """The close of each day, with any extension."""
    hours = hours_of(scenario)
    extension_us = scenario.calendar.extension or 0
    return [hours.extended(us, extension_us) for _, us in closes(scenario)] if hours else []


def clear_of_close(scenario: Scenario, start_us: int, length_us: int) -> int:
    """Move a start a minute earlier if the outage would end exactly at the close or at midnight.

    Everything that waited would then be late by a second. Any tiny change of settings would cure
    that, and so look like a large improvement.
    """
    end_us = start_us + length_us
    end = clock_of(scenario).moment(end_us)
    if end_us in _cut_offs_us(scenario) or (end and end.time() == datetime.time.min):
        return max(0, start_us - MINUTE_US)
    return start_us


def day_ends_us(scenario: Scenario) -> list[int]:
    """The times after which a payment counts as late or as overnight: closes and midnights."""
    start = clock_of(scenario).moment(0)
    assert start is not None, "a stress test has real days"
    since_midnight = start - start.replace(hour=0, minute=0, second=0, microsecond=0)
    first_us = CLOCK_DAY_US - since_midnight // datetime.timedelta(microseconds=1)
    return [*_cut_offs_us(scenario), *range(first_us, scenario.duration + 1, CLOCK_DAY_US)]


def clear_of_ends(ends_us: Iterable[int], returns_us: Collection[int], start_us: int) -> int:
    """Move a start back until nobody returns within a minute of a day's end, on either side.

    ``returns_us`` has the times after the start at which parties are served again. This is stricter
    than ``clear_of_close``, for a study in which the largest late amount is itself the answer.
    """
    # An outage from one of these starts would let a party return exactly at a day's end.
    exact_us = [end_us - return_us for end_us in ends_us for return_us in returns_us]
    for avoided_us in sorted(exact_us, reverse=True):
        if abs(start_us - avoided_us) < MINUTE_US:
            start_us = avoided_us - MINUTE_US
    return max(0, start_us)


def times_between_closes(one: Scenario, other: Scenario, length_us: int) -> Iterator[KeyTime]:
    """Yield key times for comparing two settings that close at different times. An outage that
    covers one ends between the two closes, which is the case in which the later close helps."""
    for pair in zip(_cut_offs_us(one), _cut_offs_us(other), strict=False):
        early_us, late_us = sorted(pair)
        time = KeyTime(min(early_us, late_us - length_us) - MINUTE_US, early_us + MINUTE_US)
        if time.covering_starts(length_us):
            yield time


def with_covering_starts(
    regular_us: Sequence[int], length_us: int, times: Iterable[KeyTime]
) -> list[int]:
    """Return the regular starts, plus one for each key time that no outage covers yet."""
    starts_us = list(regular_us)
    for time in times:
        covering = time.covering_starts(length_us)
        if not covering:
            # The outage is too short to cover the bidding. Ending just after it loses most bids.
            first_us = time.until_us - length_us + 1
            covering = range(first_us, first_us + min(length_us - 1, MINUTE_US))
        if not covering or any(at_us in covering for at_us in starts_us):
            continue
        start_us = covering[len(covering) // 2]
        # Prefer a whole minute, for the report. Minutes count from the first regular start.
        earlier_us = start_us - (start_us - regular_us[0]) % MINUTE_US
        whole_us = [us for us in (earlier_us, earlier_us + MINUTE_US) if us in covering]
        starts_us.append(max(0, whole_us[0] if whole_us else start_us))
    return sorted(starts_us)
