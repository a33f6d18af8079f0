"""Warns where the central bank's intraday credit is likely to be overstated.

Banks borrow against their securities. A bill pays no coupon and so trades below its face value, but
counts at face value unless the scenario gives it a price.
"""

from collections.abc import Iterator

from nodes.ledger.instruments.bonds import coupon_dates
from scenarios.market.genesis import cheap_genesis
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.workload.intraday_credit import NO_CREDIT, IntradayCredit


def collateral_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of bills that count at face value."""
    for index, credit in enumerate(scenario.workload):
        if not isinstance(credit, IntradayCredit) or credit.haircut == NO_CREDIT:
            continue
        genesis = cheap_genesis(scenario)
        held = {balance.asset for balance in genesis.balances}
        # A bill that is issued during the run is pledged only from the next day on.
        has_later_days = scenario.duration > scenario.calendar.day
        unpriced = [
            series.id
            for series in genesis.series
            if (has_later_days or series.id in held)
            and not (series.metal or coupon_dates(series) or series.id in (credit.prices or ()))
        ]
        if unpriced:
            yield (
                f"workload[{index}]: bills without a price count at face value, which overstates "
                f"the credit; add {join_capped(unpriced, 3)} to prices"
            )
