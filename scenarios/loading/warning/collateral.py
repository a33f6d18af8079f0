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
        at_par = {balance.asset for balance in genesis.balances}
        if genesis.rules.market_prices:
            # A bill counts at its current price, which its own `price` or its issue gives it.
            at_par -= dict(genesis.prices or ()).keys()
        elif scenario.duration > scenario.calendar.day:
            # A bill that is issued during the run is pledged from the next day on.
            at_par = {series.id for series in genesis.series}
        unpriced = [
            series.id
            for series in genesis.series
            if series.id in at_par
            and not (series.metal or coupon_dates(series) or series.id in (credit.prices or ()))
        ]
        if unpriced:
            bills = join_capped(unpriced, 3)
            remedy = f"add {bills} to prices"
            if genesis.rules.market_prices:
                remedy = f"give {bills} a `price` in genesis.series"
            yield (
                f"workload[{index}]: bills without a price count at face value, which overstates "
                f"the credit; {remedy}"
            )
