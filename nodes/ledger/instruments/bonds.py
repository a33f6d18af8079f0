"""Coupons, accrued interest, prices and yields of every bond and bill, from its conventions.

Per 100 of face, a coupon is 100 c t, with the rate c and the year fraction t of its period. With
the yield y, f periods a year and t years to a payment, that payment is discounted by

    compound  (1 + y/f) ^ -(f t)        simple  1 / (1 + y t)        discount  1 - y t

With ``last_period_yield = "simple"``, a compound yield is simple for settlement in the last period.

``ex_coupons`` is the number of coming coupons whose record date precedes settlement (see
``schedule.ex_coupons``). The buyer doesn't get them, and accrued interest is negative,
except on the first day of a period, when it is always zero.
Functions of a settlement date raise ``ValueError`` outside the life of the series.
"""

from datetime import date
from decimal import Decimal, localcontext
from fractions import Fraction
from functools import lru_cache
from typing import Final

from nodes.ledger.instruments.periods import YEAR, count_days, periods
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.pricing import (
    CONTEXT,
    FOR_LEDGER,
    HIGHEST_YIELD,
    HUNDRED,
    LOWEST_YIELD,
    PER_100_E4,
    ROUNDINGS,
    UNIT_E4,
    Accuracy,
    decimal_of,
    present_value,
    solve_yield,
    unrounded_cash_value,
)
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import Series
from nodes.ledger.versions import RULES_V2

MAX_COUPON_E4: Final = 1_000_000
"""The highest coupon rate: 100 %. Names that end in ``_e4`` are scaled by 10,000."""


def coupon_dates(series: Series) -> tuple[date, ...]:
    """Unadjusted coupon dates after issue, ascending; the last is the maturity."""
    if conventions(series).coupon_type == "zero":
        return ()
    return tuple(period.end for period in periods(series))


def rate_e4(series: Series, number: int) -> int:
    """The annual rate of coupon ``number`` (from 1), in 10^-4 percent.

    A floating rate is the latest fixing up to that coupon plus the spread, and at least zero.
    Before the first fixing it is the series' stated coupon.
    """
    terms = conventions(series)
    for fixing in reversed(terms.fixings):
        if fixing.number <= number:
            return max(0, fixing.rate_e4 + terms.spread_e4)
    return series.coupon_e4


def coupon_e4(series: Series, number: int) -> Fraction:
    """The payment of coupon ``number`` (from 1) per 100 of face, in 10^-4, unrounded."""
    terms = conventions(series)
    if terms.coupon_type == "zero":
        raise ValueError(f"{series.id} has no coupon {number}")
    period = periods(series)[number - 1]
    years = period.coupon_years(terms.day_count, equal_coupons=terms.equal_coupons)
    return rate_e4(series, number) * years


def cash_value(series: Series, face: int, price_e4: Fraction | int) -> int:
    """The cash for ``face`` at a price per 100, rounded as the series demands; at least 0."""
    return max(0, ROUNDINGS[conventions(series).rounding](unrounded_cash_value(face, price_e4)))


def coupon_amount(series: Series, face: int, payment_e4: Fraction) -> int:
    """The coupon on a holding in minor units, given its ``coupon_e4``."""
    if series.terms and series.terms.round_per_unit:
        return face // series.denomination * cash_value(series, series.denomination, payment_e4)
    return cash_value(series, face, payment_e4)


def is_discount_taxed(series: Series) -> bool:
    """Whether tax is withheld at redemption, on the discount at which each holding was issued."""
    if series.tax is None or series.is_token:
        return False
    return conventions(series).coupon_type == "zero"


def taxed_discount(series: Series, face: int, price: int) -> int:
    """The taxable discount of ``face`` that is issued for ``price`` in cash."""
    return max(0, face - price) if is_discount_taxed(series) else 0


def _check_settlement(series: Series, settlement: date) -> None:
    if series.metal:
        raise ValueError(f"{series.id} has no yield")
    if not series.issue_date <= settlement < series.maturity_date:
        raise ValueError(f"{series.id} can't settle on {settlement}")


def _current_period_number(series: Series, settlement: date) -> int:
    """The number (from 1) of the interest period that contains the date ``settlement``."""
    _check_settlement(series, settlement)
    return next(n for n, period in enumerate(periods(series), 1) if period.end > settlement)


@lru_cache(maxsize=1 << 8)
def accrued_e4(series: Series, settlement: date, ex_coupons: int = 0) -> Fraction:
    """Accrued interest per 100 of face, in 10^-4, unrounded."""
    terms = conventions(series)
    if terms.coupon_type == "zero":
        return Fraction(0)
    number = _current_period_number(series, settlement)
    period, rate = periods(series)[number - 1], rate_e4(series, number)
    if not ex_coupons or settlement == period.start:
        return rate * period.years(terms.day_count, period.start, settlement)
    later = sum(coupon_e4(series, number + offset) for offset in range(1, ex_coupons))
    return -rate * period.years(terms.day_count, settlement, period.end) - later


@lru_cache(maxsize=1 << 8)
def _whole_periods(series: Series) -> tuple[tuple[Fraction, Fraction], ...]:
    """Each interest period, as (its years for a yield, its coupon per 100 of face)."""
    terms = conventions(series)
    day_count = terms.yield_day_count or terms.day_count
    whole = []
    for number, period in enumerate(periods(series), 1):
        coupon = Fraction(0) if terms.coupon_type == "zero" else coupon_e4(series, number)
        whole.append((period.years(day_count, period.start, period.end), coupon / UNIT_E4))
    return tuple(whole)


@lru_cache(maxsize=1 << 8)
def _whole_flows(series: Series) -> tuple[tuple[Decimal, Decimal], ...]:
    """``_whole_periods`` as decimals, with regular periods in place of years. For a long bond,
    this conversion takes longer than the discounting, so it is done only once."""
    frequency = conventions(series).frequency
    return tuple(
        (decimal_of(years * frequency), decimal_of(coupon))
        for years, coupon in _whole_periods(series)
    )


def _next_payment(series: Series, settlement: date, ex_coupons: int) -> tuple[Fraction, Fraction]:
    """The next coupon, as (years until it is paid, what the buyer gets per 100 of face)."""
    terms, index = conventions(series), _current_period_number(series, settlement) - 1
    period, (years, coupon) = periods(series)[index], _whole_periods(series)[index]
    elapsed = period.years(terms.yield_day_count or terms.day_count, period.start, settlement)
    return years - elapsed, Fraction(0) if ex_coupons else coupon


def _flows(series: Series, settlement: date, ex_coupons: int) -> list[tuple[Decimal, Decimal]]:
    """The buyer's cash flows, as (periods since the previous flow, payment per 100 of face)."""
    years, coupon = _next_payment(series, settlement, ex_coupons)
    first = decimal_of(years * conventions(series).frequency), decimal_of(coupon)
    flows = [first, *_whole_flows(series)[_current_period_number(series, settlement) :]]
    flows[:ex_coupons] = [(wait, Decimal(0)) for wait, _ in flows[:ex_coupons]]
    flows[-1] = flows[-1][0], CONTEXT.add(flows[-1][1], HUNDRED)
    return flows


def _in_simple_last_period(series: Series, settlement: date) -> bool:
    is_simple = conventions(series).last_period_yield == "simple"
    return is_simple and _current_period_number(series, settlement) == len(periods(series))


def _last_period_price(series: Series, day: date, yield_pct: Decimal, ex_coupons: int) -> Decimal:
    years, coupon = _next_payment(series, day, ex_coupons)
    dirty = (100 + coupon) / (1 + Fraction(yield_pct) / 100 * years)
    return decimal_of(dirty - accrued_e4(series, day, ex_coupons) / UNIT_E4)


def _last_period_yield(series: Series, day: date, price: Decimal, ex_coupons: int) -> Decimal:
    years, coupon = _next_payment(series, day, ex_coupons)
    dirty = Fraction(price) + accrued_e4(series, day, ex_coupons) / UNIT_E4
    if price > 0 and dirty > 0 and years > 0:
        yield_pct = decimal_of(((100 + coupon) / dirty - 1) / years * 100)
        if LOWEST_YIELD <= yield_pct <= HIGHEST_YIELD:
            return yield_pct
    raise ValueError(f"no yield gives a price of {price}")


def _time_to_maturity(series: Series, settlement: date) -> tuple[int, int]:
    """(days to maturity, days in a year), for a simple yield or a discount rate."""
    _check_settlement(series, settlement)
    terms = conventions(series)
    day_count = terms.yield_day_count or terms.day_count
    return count_days(day_count, settlement, series.maturity_date), YEAR[day_count]


def clean_price(
    series: Series, settlement: date, yield_pct: Decimal, ex_coupons: int = 0
) -> Decimal:
    """Clean price per 100 of face at a yield in percent, to 50 significant digits."""
    if _in_simple_last_period(series, settlement):
        return _last_period_price(series, settlement, yield_pct, ex_coupons)
    terms = conventions(series)
    with localcontext(CONTEXT):
        if terms.yield_basis == "compound":
            growth = 1 + yield_pct / (terms.frequency * HUNDRED)
            dirty = present_value(_flows(series, settlement, ex_coupons), growth)
            return dirty - decimal_of(accrued_e4(series, settlement, ex_coupons) / UNIT_E4)
        days, year = _time_to_maturity(series, settlement)
        interest = yield_pct * days / (HUNDRED * year)
        if terms.yield_basis == "simple":
            return HUNDRED / (1 + interest)
        return HUNDRED * (1 - interest)


@lru_cache(maxsize=1 << 12)
def yield_of(
    series: Series,
    settlement: date,
    price: Decimal,
    ex_coupons: int = 0,
    accuracy: Accuracy = FOR_LEDGER,
) -> Decimal:
    """Yield in percent at a clean price per 100 of face; ``ValueError`` if no yield gives it."""
    if _in_simple_last_period(series, settlement):
        return _last_period_yield(series, settlement, price, ex_coupons)
    terms = conventions(series)
    with localcontext(CONTEXT):
        if terms.yield_basis == "compound":
            flows, per_period = _flows(series, settlement, ex_coupons), terms.frequency * HUNDRED
            dirty = price + decimal_of(accrued_e4(series, settlement, ex_coupons) / UNIT_E4)
            return solve_yield(
                lambda guess: present_value(flows, 1 + guess / per_period), dirty, accuracy
            )
        days, year = _time_to_maturity(series, settlement)
        if price <= 0 or not days:
            raise ValueError(f"no yield gives a price of {price}")
        gain = HUNDRED / price - 1 if terms.yield_basis == "simple" else 1 - price / HUNDRED
        return gain * year / days * HUNDRED


def price_at_yield_e4(
    series: Series,
    settlement: date,
    yield_e4: int,
    ex_coupons: int = 0,
    rules_version: int = RULES_V2,
) -> Fraction:
    """The clean price for a bid's yield, in 10^-4, rounded half up to ``price_decimals``. From
    rules version 3, a simple yield's price is not rounded unless the series sets
    ``price_decimals``."""
    terms = conventions(series)
    is_stated = series.terms and series.terms.price_decimals is not None
    is_exact = RuleSet(rules_version).exact_simple_yields and not is_stated
    if is_exact and terms.yield_basis == "simple":
        days, year = _time_to_maturity(series, settlement)
        return Fraction(PER_100_E4**2 * year, PER_100_E4 * year + yield_e4 * days)
    price = clean_price(series, settlement, Decimal(yield_e4).scaleb(-4), ex_coupons)
    return rounded_price_e4(series, price)


def rounded_price_e4(series: Series, price: Decimal) -> Fraction:
    """A price per 100 in 10^-4, rounded half up to the series' ``price_decimals``."""
    scale = 10 ** conventions(series).price_decimals
    return Fraction(ROUNDINGS["half-up"](Fraction(price) * scale) * UNIT_E4, scale)
