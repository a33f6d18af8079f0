"""Gives the price of a settled deal on the basis of official prices, for every screen.

The cash of a deal in debt includes the interest that has accrued since the last coupon. Prices are
quoted *clean*, without that interest. A receipt has only the cash, so the interest is computed
again, for the business day on which the deal settled.
"""

import datetime
from bisect import bisect_right
from decimal import Decimal
from fractions import Fraction
from typing import Final, NamedTuple

from chainsim.chain import lookup
from chainsim.chain.database import Database
from chainsim.support.text.amounts import Units
from chainsim.support.text.deals import price_of
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.quotes import accrued_on
from nodes.ledger.outcomes.settled_deals import SettledDeal
from nodes.ledger.store import kinds
from nodes.ledger.store.state import closed_days
from nodes.ledger.succession import first_state
from nodes.ledger.values.records import Series

CALENDAR_TYPES: Final = ("DAY_OPEN", "HOLIDAYS_ADD")
"""The types of the transactions that ``DealPrices`` learns from."""
_PURCHASES: Final = ("trade", "allotment", "buy-back")
_DECIMALS: Final = 4
"""The ledger takes prices with this many decimals."""

type Place = tuple[int, int]
"""The height of a receipt's block, and the receipt's position in that block."""


class _Calendar(NamedTuple):
    """The ledger's business day and closed days from one receipt on."""

    since: Place
    day: datetime.date
    closed: ClosedDays


class DealPrices:
    """Prices the deals of one chain, whose business days and holidays it follows."""

    def __init__(self, genesis: Genesis) -> None:
        day, closed = genesis.first_business_day, genesis.closed
        if genesis.predecessor:  # The chain continues with the calendar of an earlier one.
            values = first_state(genesis).values
            if opened := values.get(kinds.DAY):
                day = opened.date
            closed = closed_days(genesis, values.get(kinds.HOLIDAYS))
        self._calendars: Final = [_Calendar((0, 0), day, closed)]

    @classmethod
    def of_stored(cls, database: Database, genesis: Genesis) -> DealPrices:
        """The prices of a stored chain."""
        prices = cls(genesis)
        for receipt in lookup.accepted(database, CALENDAR_TYPES):
            prices.learn((receipt.height, receipt.position), receipt.body)
        return prices

    def learn(self, place: Place, body: tx.Body | None) -> None:
        """Takes note of the next accepted transaction."""
        _, day, closed = self._calendars[-1]
        if isinstance(body, tx.DayOpen):
            self._calendars.append(_Calendar(place, body.date, closed))
        elif isinstance(body, tx.HolidaysAdd):
            self._calendars.append(_Calendar(place, day, closed.union(body.dates)))

    def price(
        self, deal: SettledDeal, place: Place, series: Series | None, units: Units
    ) -> Decimal | None:
        """Like ``price_of``, but clean for a purchase of debt in its own currency. ``series`` has
        the latest terms of the deal's asset, with the rates that were set since its definition."""
        if series and deal.kind in _PURCHASES and deal.currency == series.currency:
            later = bisect_right(self._calendars, place, key=lambda calendar: calendar.since)
            _, day, closed = self._calendars[later - 1]
            accrued = Fraction(accrued_on(series, closed, day), 10**_DECIMALS)
            if accrued and deal.quantity and deal.cash:
                return _clean_price(deal.cash, deal.quantity, accrued)
        return price_of(deal, units)


def _clean_price(cash: int, face: int, accrued: Fraction) -> Decimal:
    """The cash per 100 of ``face``, less the interest per 100. The cash was rounded to a minor
    unit, so this is the shortest price that gives the same cash: 99, and not 98.9999."""
    exact = Fraction(100 * cash, face) - accrued
    half_a_minor_unit = Fraction(50, face)
    for decimals in range(_DECIMALS + 1):
        if abs(round(exact, decimals) - exact) <= half_a_minor_unit:
            break
    text = f"{Decimal(f'{round(exact * 10**decimals)}E-{decimals}'):f}"
    return Decimal(text.rstrip("0").rstrip(".") if decimals else text)
