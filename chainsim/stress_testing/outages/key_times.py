"""The times at which an outage does special harm, and the starts that a grid needs to hit them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from scenarios.plan.openings import hours_of
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction

_MINUTE_US: Final = 60_000_000


class KeyTime(NamedTuple):
    """A period that an outage must cover to do its worst."""

    from_us: int
    until_us: int

    def covering_starts(self, length_us: int) -> range:
        """The starts of the outages that cover it; none if they are too short."""
        return range(self.until_us - length_us + 1, self.from_us + 1)


def _moment(at_us: int) -> KeyTime:
    # An outage that starts or ends at the very moment only races with it.
    return KeyTime(at_us - 1, at_us)


def bidding_of(auction: Auction) -> KeyTime:
    """A bid is lost only if its bidder is down from the time of the bid until bidding ends."""
    return KeyTime(auction.first_bid, auction.closes)


def auction_times(scenario: Scenario) -> Iterator[KeyTime]:
    """Yield the bidding and the settlement of each auction of the run."""
    for auction in scenario.workload:
        if isinstance(auction, Auction):
            for time in (bidding_of(auction), _moment(auction.settles)):
                if time.until_us <= scenario.duration:
                    yield time


def closes(scenario: Scenario) -> Iterator[KeyTime]:
    """Yield the close of each day, if the market has opening hours."""
    if hours := hours_of(scenario):
        for _, close_us in hours.periods(0, scenario.duration + 1):
            if close_us <= scenario.duration:
                yield _moment(close_us)


def with_covering_starts(
    regular_us: Sequence[int], length_us: int, times: Iterable[KeyTime]
) -> list[int]:
    """Add an outage that is centred on each key time which none covers; return all starts."""
    starts_us = list(regular_us)
    for time in times:
        covering = time.covering_starts(length_us)
        if not covering:
            # The bidding is longer than the outage. One that just outlasts it loses most bids.
            first_us = time.until_us - length_us + 1
            covering = range(first_us, first_us + min(length_us - 1, _MINUTE_US))
        if not covering or any(at_us in covering for at_us in starts_us):
            continue
        start_us = covering[len(covering) // 2]
        # A whole minute makes a better label. The clock's minutes begin with the first opening.
        earlier_us = start_us - (start_us - regular_us[0]) % _MINUTE_US
        whole_us = [us for us in (earlier_us, earlier_us + _MINUTE_US) if us in covering]
        starts_us.append(max(0, whole_us[0] if whole_us else start_us))
    return sorted(starts_us)
