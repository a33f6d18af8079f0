"""Checks the prices and yields that *verbs* (a scenario's actions, such as ``sell``) state.

A *series* is one bond, bill or commodity token, and a *quote* is its price or yield on a day. Debt
is priced per 100 of face value, and a commodity per unit, in the home currency. Names that end in
``_e4`` are in ten-thousandths. Functions raise ``VerbError`` for a value that makes no sense.
"""

import datetime
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from typing import Final

from msgspec import UNSET

from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.instruments.pricing import LOWEST_YIELD, UNIT_E4, round_half_up
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote, price_on
from nodes.ledger.transactions import PriceFixing
from nodes.ledger.values.records import Series
from scenarios.values.quotes import rounded_e4, rounded_price_e4, rounded_rate
from scenarios.values.units import UnitError, in_dollars, is_price_change
from scenarios.verbs.spec import Verb, VerbError

PAR: Final = Decimal(100)
"""The price per 100 of face value that applies if the scenario states none."""
MAX_DEBT_PRICE: Final = 1000
MAX_COMMODITY_PRICE: Final = 10**9
"""The highest price of a commodity that the ledger accepts, in the market's home currency."""


def in_e4(value: Decimal, field: str, above: int, at_most: int) -> int:
    """Round the value of a verb's field to ten-thousandths, and check its range."""
    try:
        value_e4 = rounded_price_e4(value) if above == 0 else rounded_e4(value)
    except UnitError as error:
        raise VerbError(field, str(error)) from None
    if not above < value <= at_most:
        raise VerbError(field, f"expected a {field} above {above} and at most {at_most:,}")
    return value_e4


def stated_price_e4(price: Decimal | str, series: Series, current_e4: PriceE4 | None) -> int:
    """The value of a verb's ``price``, which may be a change such as "+50%" to ``current_e4``."""
    if isinstance(price, str):
        if current_e4 is None:
            raise VerbError("price", f"{series.id} has no price yet; give a price, not a change")
        factor = 1 + Fraction(price.removesuffix("%")) / 100
        price = Decimal(round_half_up(current_e4 * factor)).scaleb(-4)
    return in_e4(price, "price", 0, _highest_price(series))


def stated_rate(per_usd: Decimal) -> Fraction:
    """The value of a verb's ``per_usd``."""
    try:
        return rounded_rate(per_usd)
    except UnitError as error:
        raise VerbError("per_usd", str(error)) from None


def _highest_price(series: Series) -> int:
    return MAX_COMMODITY_PRICE if series.metal else MAX_DEBT_PRICE


def stated_quote(
    verb: Verb, series: Series, day: datetime.date, closed: ClosedDays, current_e4: PriceE4 | None
) -> PriceQuote | None:
    """The quote that a verb states for ``day`` with ``price`` or ``yield``; None with neither."""
    if verb.yield_ is None:
        if verb.price is None:
            return None
        return PriceQuote(day, stated_price_e4(verb.price, series, current_e4))
    if series.metal:
        raise VerbError("yield", f"{series.id} bears no interest; give a `price`")
    if verb.price is not None:
        raise VerbError("yield", "expected a `price` or a `yield`, but not both")
    _require_before_maturity(series, day, "yield")
    quote = PriceQuote(day, yield_e4=in_e4(verb.yield_, "yield", int(LOWEST_YIELD), 100))
    with suppress(ArithmeticError):
        if 0 < price_on(series, quote, day, closed) <= MAX_DEBT_PRICE * UNIT_E4:
            return quote
    raise VerbError("yield", f"expected a yield that gives a price from 0 to {MAX_DEBT_PRICE:,}")


def commodity_quote(
    price: Decimal | str,
    series: Series,
    day: datetime.date,
    current: PriceQuote | None,
    per_usd: Fraction | None,
) -> PriceQuote:
    """The quote that a verb's ``price`` gives a commodity. A price in US dollars stays in dollars,
    and so does a change to such a price. ``per_usd`` is the home currency's rate, if any."""
    if (dollars := in_dollars(price)) is not None:
        usd_price_e4 = stated_price_e4(dollars, series, None)
    elif isinstance(price, str) and current and current.usd_price_e4:
        usd_price_e4 = stated_price_e4(price, series, current.usd_price_e4)
    else:
        current_e4 = current.price_e4 if current else None
        return PriceQuote(day, stated_price_e4(price, series, current_e4))
    quote = PriceQuote(day, usd_price_e4=usd_price_e4).at_rate(per_usd)
    if quote is None:
        remedy = "give the price in that currency, or first fix its `per_usd`"
        raise VerbError("price", f"the home currency has no rate against {USD} yet; {remedy}")
    return quote


def commodity_fixing(series: Series, day: datetime.date, quote: PriceQuote) -> PriceFixing:
    """The transaction that fixes a commodity at ``quote`` on ``day``."""
    assert quote.price_e4 is not None
    # An extreme exchange rate can take a dollar price beyond the range that the ledger accepts.
    price_e4 = min(max(round_half_up(Fraction(quote.price_e4)), 1), MAX_COMMODITY_PRICE * UNIT_E4)
    return PriceFixing(
        date=day, metal=series.metal, price_e4=price_e4, usd_price_e4=quote.usd_price_e4 or UNSET
    )


def price_fixing(
    verb: Verb,
    series: Series,
    day: datetime.date,
    closed: ClosedDays,
    current: PriceQuote | None,
    per_usd: Fraction | None,
) -> PriceFixing:
    """The transaction with which a verb prices a series whose quote is ``current``."""
    fields = "`price`" if series.metal else "`price` or `yield`"
    if verb.per_usd is not None:
        raise VerbError("per_usd", f"{series.id} is no currency; give its {fields}")
    if series.metal and verb.price is not None and verb.yield_ is None:
        stated = commodity_quote(verb.price, series, day, current, per_usd)
        return commodity_fixing(series, day, stated)
    current_e4 = None
    if current and is_price_change(verb.price):  # The price of a yield is costly, so ask only then.
        current_e4 = price_on(series, current, day, closed)
    quote = stated_quote(verb, series, day, closed, current_e4)
    if quote is None:
        raise VerbError("price", f"expected the new {fields} of {series.id}")
    _require_before_maturity(series, day, "fix")
    price_e4 = UNSET if quote.price_e4 is None else int(quote.price_e4)
    yield_e4 = UNSET if quote.yield_e4 is None else quote.yield_e4
    return PriceFixing(date=day, series=series.id, price_e4=price_e4, yield_e4=yield_e4)


def _require_before_maturity(series: Series, day: datetime.date, field: str) -> None:
    if day >= series.maturity_date:
        problem = f"{series.id} matures on {series.maturity_date}, so it has no price or yield"
        raise VerbError(field, f"{problem} on {day}; choose an earlier day")
