"""Warns if a repeating auction (a *programme*) settles before that day's redemption.

Bidders often pay for a new series of bills with the cash from a maturing one. That fails if the
auction settles earlier in the day than the old series is redeemed.
"""

from collections.abc import Iterator, Mapping, Sequence

from nodes.ledger.transactions import Redeem
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.order import body_of
from scenarios.plan.submissions import workload_submissions
from scenarios.plan.timetable import timetable_of
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction
from scenarios.workload.coupons import Coupons


def rollover_warnings(
    scenario: Scenario, programmes: Mapping[str, Sequence[Auction]]
) -> Iterator[str]:
    """Yield a warning for each programme, given by its path, that settles too early in the day."""
    if not programmes:
        return
    timetable = timetable_of(scenario)
    redemptions = sorted((at_us, series) for series, at_us in _redemptions_us(scenario).items())
    last_of_day = {timetable.date_at(at_us): (at_us, series) for at_us, series in redemptions}
    for path, auctions in programmes.items():
        for auction in auctions:
            day = timetable.date_at(auction.settles)
            at_us, series = last_of_day.get(day, (-1, ""))
            if at_us >= auction.settles:
                yield (
                    f"{path}.settles: on {day}, {auction.series} is paid for before {series} is "
                    f"redeemed at {timetable.moment_at(at_us):%H:%M:%S}. To let the redemption "
                    "fund the purchase, settle later, or lower redeem_after of the coupons workload"
                )
                break


def _redemptions_us(scenario: Scenario) -> dict[str, int]:
    """For each series, the time at which a ``coupons`` workload begins to redeem it."""
    keys, times_us = cheap_keys(scenario), dict[str, int]()
    genesis = make_genesis(scenario, keys)
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Coupons):
            for step in workload_submissions(scenario, genesis, keys, index):
                if isinstance(body := body_of(step), Redeem):
                    times_us.setdefault(body.series, step.at_us)
    return times_us
