"""Gives the price of a settled deal on the basis of official prices, for every screen.

The cash of a deal in debt includes the interest that has accrued since the last coupon. Prices are
quoted *clean*, without that interest. A receipt has only the cash, so the interest is computed
again. A trade's cash is fixed by its proposal, so the day that counts is its settlement date, or
else the business day of the proposal. For other deals it is the day on which they settled.
"""

import datetime
from bisect import bisect_right
from collections.abc import Mapping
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
from nodes.ledger.outcomes.deals import deal_of, types_of
from nodes.ledger.outcomes.settled_deals import SettledDeal
from nodes.ledger.store import kinds
from nodes.ledger.store.state import closed_days
from nodes.ledger.succession import first_state
from nodes.ledger.values.records import Series

_SETTLING_TYPES: Final = types_of("trade", effect="settles")
DATING_TYPES: Final = frozenset(
    ("DAY_OPEN", "HOLIDAYS_ADD", *types_of("trade", effect="opens"), *_SETTLING_TYPES)
)
"""The types of the receipts that ``DealPrices`` learns from."""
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
    """Prices the deals of one chain, whose business days, holidays and proposals it follows."""

    def __init__(self, genesis: Genesis) -> None:
        day, closed = genesis.first_business_day, genesis.closed
        if genesis.predecessor:  # The chain continues with the calendar of an earlier one.
            values = first_state(genesis).values
            if opened := values.get(kinds.DAY):
                day = opened.date
            closed = closed_days(genesis, values.get(kinds.HOLIDAYS))
        self._calendars: Final = [_Calendar((0, 0), day, closed)]
        self._proposed: Final[dict[str, _Calendar]] = {}
        """By id, for each trade that has not settled: the day for which its cash was agreed."""
        self._agreed: Final[dict[Place, _Calendar]] = {}
        """The same for settled trades, by the receipt that settled them."""

    @classmethod
    def of_stored(cls, database: Database, genesis: Genesis) -> DealPrices:
        """The prices of a stored chain."""
        prices = cls(genesis)
        for receipt in lookup.accepted(database, DATING_TYPES):
            place = receipt.height, receipt.position
            prices.learn(place, receipt.type, receipt.data, receipt.body)
        return prices

    def learn(
        self, place: Place, type_name: str, data: Mapping[str, str], body: tx.Body | None
    ) -> None:
        """Takes note of the next accepted receipt."""
        _, day, closed = self._calendars[-1]
        if isinstance(body, tx.DayOpen):
            self._calendars.append(_Calendar(place, body.date, closed))
        elif isinstance(body, tx.HolidaysAdd):
            self._calendars.append(_Calendar(place, day, closed.union(body.dates)))
        elif isinstance(body, tx.DvpPropose):
            self._proposed[body.id] = _Calendar(place, body.settlement_date or day, closed)
        elif type_name in _SETTLING_TYPES:
            _, id_ = deal_of(type_name, data, body)
            # The proposal may be in a missing block, or on an earlier chain.
            if agreed := self._proposed.pop(id_, None):
                self._agreed[place] = agreed

    def price(
        self, deal: SettledDeal, place: Place, series: Series | None, units: Units
    ) -> Decimal | None:
        """Like ``price_of``, but clean for a purchase of debt in its own currency. ``series`` has
        the latest terms of the deal's asset, with the rates that were set since its definition."""
        if series and deal.kind in _PURCHASES and deal.currency == series.currency:
            later = bisect_right(self._calendars, place, key=lambda calendar: calendar.since)
            _, day, closed = self._agreed.get(place, self._calendars[later - 1])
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
