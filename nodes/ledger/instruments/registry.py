"""The table of instruments: the terms that a series of each kind may have, and its prices."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Final, Protocol

from nodes.ledger.compliance.identifiers import valid_isin
from nodes.ledger.instruments import bills, bonds, metals, sukuk
from nodes.ledger.instruments.pricing import AuctionRules
from nodes.ledger.records import Series


class Instrument(Protocol):
    """The interface of an instrument's module."""

    DENOMINATION: int
    """In minor units."""
    BACKING: str
    """The field of ``Series`` that names what covers all that is outstanding; "": nothing does."""
    AUCTION: AuctionRules | None
    """None: it isn't auctioned."""

    def coupon_dates(self, series: Series) -> tuple[date, ...]:
        """Unadjusted coupon dates after issue, ascending."""
        ...

    def coupon_e4(self, series: Series, number: int) -> Fraction:
        """What coupon ``number`` (from 1) pays per 100 of face, 10^-4, unrounded."""
        ...

    def problems(self, series: Series) -> Iterator[str]:
        """What is wrong with terms whose dates are in order."""
        ...

    def accrued_e4(self, series: Series, settlement: date) -> Fraction:
        """Accrued interest per 100 of face, 10^-4, unrounded."""
        ...

    def clean_price(self, series: Series, settlement: date, yield_pct: Decimal) -> Decimal:
        """Clean price per 100 at a yield in percent."""
        ...

    def yield_of(self, series: Series, settlement: date, price: Decimal) -> Decimal:
        """Yield in percent at a clean price. ``ValueError`` if no yield gives it."""
        ...


EARLIEST_YEAR: Final = 1900
LATEST_YEAR: Final = 2200
"""Terms outside these years are a mistake; inside them date arithmetic can't overflow."""

CURRENCY: Final = "PKR"
"""Of all securities: the programme values them in USD at the rate for it."""

INSTRUMENTS: Final[dict[str, Instrument]] = {
    "pib": bonds,
    "mtb": bills,
    "sukuk": sukuk,
    "commodity": metals,
}
"""By ``Series.instrument``."""


def instrument_of(series: Series) -> Instrument:
    """The rules of this series' instrument."""
    return INSTRUMENTS[series.instrument]


def auction_rules(series: Series) -> AuctionRules:
    """How this series is auctioned, if it is."""
    rules = instrument_of(series).AUCTION
    assert rules is not None, f"{series.id} isn't auctioned"
    return rules


def _backed_by(field: str) -> Iterator[str]:
    return (name for name, instrument in INSTRUMENTS.items() if field == instrument.BACKING)


def rule_problems(series: Series) -> list[str]:
    """What is wrong with the compliance modules of ``series``."""
    rules = series.rules
    found = [
        f"rules.{name}: must not be negative"
        for name in ("max_balance", "supply_limit", "window_days", "window_limit")
        if getattr(rules, name) < 0
    ]
    if bool(rules.window_days) != bool(rules.window_limit):
        found.append("rules.window_days: goes with window_limit")
    return found


def term_problems(series: Series) -> list[str]:
    """Everything that is wrong with the terms of ``series``; empty if nothing is."""
    for field, day in (("issue_date", series.issue_date), ("maturity_date", series.maturity_date)):
        if not EARLIEST_YEAR <= day.year <= LATEST_YEAR:
            return [f"{field}: the year must be from {EARLIEST_YEAR} to {LATEST_YEAR}"]
    if series.issue_date >= series.maturity_date:
        return ["maturity_date: must be after issue_date"]
    found = list(instrument_of(series).problems(series))
    if series.isin and not valid_isin(series.isin):
        found.append("isin: the check digit is wrong")
    found += rule_problems(series)
    found += [
        f"{field}: only a {' or '.join(_backed_by(field))} has one"
        for field in ("underlying", "metal")
        if getattr(series, field) and field != instrument_of(series).BACKING
    ]
    if series.currency != CURRENCY:
        found.append(f"currency: securities are in {CURRENCY}")
    return found
