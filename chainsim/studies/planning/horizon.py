"""The *horizon* of ``chainsim costs``: the years over which it projects a network's costs.

Each year is split into market hours, in which the network carries its load, and idle time.
"""

from collections.abc import Sequence
from datetime import date, timedelta
from numbers import Real
from typing import Final, NamedTuple

import msgspec

from chainsim.support.exit_codes import Refused
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.calendar.weekdays import show_week
from scenarios.plan.openings import business_year, hours_of, planned_days
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US, HOUR_US

YEAR_DAYS: Final = 365
MAX_YEARS: Final = 50


class Period(NamedTuple):
    """A stretch of time, split into market hours and the rest."""

    market_us: int
    idle_us: int


class Year(msgspec.Struct, frozen=True):
    """Twelve months of a cost projection."""

    days: int = YEAR_DAYS
    business_days: int = YEAR_DAYS


class Horizon(msgspec.Struct, frozen=True):
    """The years of a cost projection; the load runs for ``market_us`` of each business day."""

    market_us: int = CLOCK_DAY_US
    years: tuple[Year, ...] = (Year(),)
    basis: str = f"{YEAR_DAYS} a year; --years, --market-hours and --business-days set a horizon"
    """The source of the number of business days, as printed among the assumptions."""

    @property
    def business_day(self) -> Period:
        return self.period([Year(1, 1)])

    @property
    def whole(self) -> Period:
        return self.period(self.years)

    def period(self, years: Sequence[Year]) -> Period:
        """The market hours and the idle time of ``years``."""
        market_us = self.market_us * sum(year.business_days for year in years)
        return Period(market_us, CLOCK_DAY_US * sum(year.days for year in years) - market_us)


ALWAYS_OPEN: Final = Horizon()
"""The default horizon: one year of constant load."""


def horizon_of(
    scenario: Scenario, years: int | None, market_hours: object, business_days: int | None
) -> Horizon:
    """Build the horizon from the command's options, starting at the scenario's first business day.

    Without options or opening hours, it is ``ALWAYS_OPEN``. Raises ``Refused``.
    """
    hours = hours_of(scenario)
    if years is None and market_hours is None and business_days is None and hours is None:
        return ALWAYS_OPEN
    if market_hours is None:
        market_us = hours.clock_us if hours else CLOCK_DAY_US
    elif isinstance(market_hours, Real) and 0.25 <= float(market_hours) <= 24:
        market_us = round(float(market_hours) * HOUR_US)
    else:
        raise Refused(f"market hours: expected a number from 0.25 to 24, got {market_hours!r}")
    first, closed, _ = planned_days(scenario)
    if first.year + (years or 1) > date.max.year:
        raise Refused(f"years: the projection can't extend beyond {date.max.year}")
    lengths = (business_year(first, closed, number) for number in range(years or 1))
    counted = tuple(Year(days, business_days or open_days) for days, open_days in lengths)
    last = add_months(first, 12 * len(counted)) - timedelta(1)
    basis = "as given" if business_days else _basis(closed, range(first.year, last.year + 1))
    total = sum(year.business_days for year in counted)
    return Horizon(market_us, counted, f"{total:,} from {first} to {last}: {basis}")


def _basis(closed: ClosedDays, years: range) -> str:
    """Says which days count as business days, and which ``years`` have no known holidays."""
    week = show_week(closed.weekend)
    if not closed.holidays:
        return f"{week}, since genesis.calendar has no holidays"
    lacking = sorted(set(years) - {day.year for day in closed.holidays})
    gaps = f", which has none for {', '.join(map(str, lacking))}" if lacking else ""
    return f"{week} without the holidays of genesis.calendar{gaps}"
