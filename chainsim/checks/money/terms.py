"""Calendar and interest arithmetic for the audit of money, from nodes/ledger/README.md.

It shares no code with the ledger's own arithmetic. A *series* is one bond, bill or commodity token,
and its *terms* are its conventions, such as the day count. Besides "bond" and "bill", there are
Pakistan's instruments: "mtb" (treasury bill), "pib" (investment bond) and "sukuk" (Islamic bond).

Payments are exact fractions of face value. Prices and yields are floats, so callers allow for
rounding. Names ending in ``_e4`` are percentages scaled by 10,000.
"""

import re
from bisect import bisect_right
from calendar import isleap, monthrange
from collections.abc import Iterator
from datetime import date, timedelta
from fractions import Fraction
from functools import lru_cache
from itertools import pairwise, takewhile
from math import ceil
from typing import Any, Final

from msgspec import UNSET

from chainsim.checks.money.versions import AuditRules
from nodes.ledger.conventions.closed_days import Closed, ClosedDays
from nodes.ledger.values.records import OPEN_ENDED, Rules, Series

PAR_E4: Final = 1_000_000
"""A price of 100, or a rate of 100 %, in 10^-4."""
DENOMINATIONS: Final = {"mtb": 500_000, "pib": 10_000_000, "sukuk": 10_000_000, "commodity": 1}
"""The only denominations that version 1 of the ledger's rules allows, in minor units."""
YIELDS: Final = (-0.99, 1000.0)
"""The lowest and highest annual yield (-99 % and 100,000 %) that a bond's price may imply."""
LIMIT_RANGES: Final = {
    "max_abroad_e4": range(PAR_E4 + 1),
    "max_share_e4": range(PAR_E4 + 1),
    "max_investors": range(10**9 + 1),
    "hold_days": range(1, 3_661),
}
"""The valid values of each limit on a series' holders."""


TIE_MARGIN: Final = Fraction(1, 10**7)
"""A fraction of a price tick, added so that an exact tie rounds up despite floating-point error."""

DEFAULTS: Final[dict[str, Any]] = {
    "coupon_type": "fixed", "frequency": 2, "day_count": "ACT/ACT-ICMA", "stub": "short-first",
    "month_end": False, "business_day": "following", "record_days": 1, "rounding": "half-up",
    "round_per_unit": False, "spread_e4": 0, "fixings": (), "yield_basis": "compound",
    "yield_day_count": None, "bids": "price", "pricing": "multiple", "price_decimals": 6,
    "equal_coupons": False, "last_period_yield": "compound", "first_coupon_date": None,
}  # fmt: skip
"""The conventions of a series that states none, unless ``PRESETS`` has others for its
instrument."""
PRESETS: Final[dict[str, dict[str, Any]]] = {
    "bill": {"coupon_type": "zero", "day_count": "ACT/360", "yield_basis": "simple"},
    "mtb": {"coupon_type": "zero", "day_count": "ACT/365", "yield_basis": "simple"},
    "commodity": {"coupon_type": "zero"},
    "token": {"coupon_type": "zero"},
    "sukuk": {
        "day_count": "ACT/365", "yield_day_count": "ACT/ACT-ICMA",
        "bids": "coupon", "pricing": "uniform",
    },
}  # fmt: skip


def term(series: Series, name: str) -> Any:
    """The series' value of convention ``name``, or else the default for its instrument type."""
    if (stated := getattr(series.terms, name, None)) is not None and stated is not UNSET:
        return stated
    # Two defaults depend on other terms: an auction that sets the coupon has a uniform price, and
    # otherwise a bond with a rate of 0 is a zero-coupon bond.
    if getattr(series.terms, "bids", None) == "coupon":
        if name == "pricing":
            return "uniform"
    elif (name, series.instrument, series.coupon_e4) == ("coupon_type", "bond", 0):
        return "zero"
    return PRESETS.get(series.instrument, {}).get(name, DEFAULTS[name])


def round_payment(series: Series, value: Fraction) -> int:
    """Round a payment to minor units by the series' rule; it is never negative."""
    numerator, denominator = value.as_integer_ratio()
    whole, rest = divmod(max(numerator, 0), denominator)
    rule = term(series, "rounding")
    if rule == "half-even" and 2 * rest == denominator:
        return whole + whole % 2
    return whole + (rule != "down" and 2 * rest >= denominator)


def cents_up(cents: Fraction) -> int:
    """Round a use of the programme cap up to whole US cents; a billionth of a cent is ignored."""
    return ceil(cents - Fraction(1, 10**9))


def half_up(value: Fraction) -> int:
    """Round a non-negative amount to the nearest integer, ties upwards."""
    return (2 * value.numerator + value.denominator) // (2 * value.denominator)


def is_business_day(day: date, closed: Closed) -> bool:
    """Whether ``day`` is a business day."""
    calendar = ClosedDays.of(closed)
    return day.isoweekday() - 1 not in calendar.weekend and day not in calendar.holidays


def business_day(day: date, offset: int, closed: Closed) -> date:
    """The business day ``offset`` business days after ``day``, or before it if negative."""
    stride = timedelta(days=1 if offset > 0 else -1)
    for _ in range(abs(offset)):
        day += stride
        while not is_business_day(day, closed):
            day += stride
    return day


def payment_day(series: Series, due: date, closed: Closed) -> date:
    """The business day on which a payment of the series that is ``due`` is made."""
    later = business_day(due - timedelta(days=1), 1, closed)
    earlier = business_day(due + timedelta(days=1), -1, closed)
    return {
        "following": later,
        "modified-following": later if later.month == due.month else earlier,
        "preceding": earlier,
        "modified-preceding": earlier if earlier.month == due.month else later,
    }[term(series, "business_day")]


def record_day(series: Series, number: int, closed: Closed) -> date:
    """The record date of coupon ``number``."""
    paid = payment_day(series, periods(series)[number], closed)
    return business_day(paid, -term(series, "record_days"), closed)


@lru_cache(maxsize=1 << 12)
def forgone_coupon_count(series: Series, due: date, closed: ClosedDays) -> int:
    """The number of upcoming coupons that a buyer misses by settling ex-coupon on ``due``."""
    dates = periods(series)
    recorded = (
        record_day(series, number, closed) for number in range(bisect_right(dates, due), len(dates))
    )
    return len(list(takewhile(lambda day: business_day(day, 1, closed) <= due, recorded)))


def first_coupon(series: Series, due: date, closed: ClosedDays) -> int:
    """The number of the first coupon that the buyer gets in a deal that is due on ``due``."""
    due = sorted((series.issue_date, due, series.maturity_date))[1]  # clamped to the series' life
    return bisect_right(periods(series), due) + forgone_coupon_count(series, due, closed)


def is_discount_taxed(series: Series) -> bool:
    """Whether the discount of the series is taxed at redemption."""
    return bool(series.tax) and not series.is_token and term(series, "coupon_type") == "zero"


def _months_later(day: date, months: int, month_end: bool = False) -> date:
    years, month = divmod(day.month - 1 + months, 12)
    year = day.year + years
    wanted = 31 if month_end and day.day == monthrange(day.year, day.month)[1] else day.day
    return date(year, month + 1, min(wanted, monthrange(year, month + 1)[1]))


def _has_whole_tenor(series: Series) -> bool:
    """Whether the series must run for whole years (or weeks, for "mtb"). Pakistan's instruments
    must, unless their terms state a stub (an irregular coupon period) or a first coupon date."""
    is_free = getattr(series.terms, "stub", None) or term(series, "first_coupon_date")
    return series.instrument in ("pib", "sukuk", "mtb") and not is_free


def _add_periods(series: Series, day: date, count: int) -> date:
    """The date ``count`` regular periods after ``day``, or before it if negative."""
    return _months_later(day, count * 12 // term(series, "frequency"), term(series, "month_end"))


def _regular_dates(series: Series, start: date, sign: int) -> set[date]:
    """Enough regular dates from ``start``, in the direction ``sign``, to span the series' life."""
    years = series.maturity_date.year - series.issue_date.year + 1
    return {_add_periods(series, start, sign * n) for n in range(years * term(series, "frequency"))}


@lru_cache(maxsize=1 << 10)
def _bounds(series: Series) -> tuple[tuple[date, ...], dict[int, int]]:
    """Return the dates that delimit the coupon periods, and a dict of the irregular periods
    (stubs).

    Interest in a stub is computed from *notional* regular periods. The dict maps a stub's number to
    the direction in which those are counted: 1 forwards from its start, -1 backwards from its end.
    """
    issue, maturity, stub = series.issue_date, series.maturity_date, term(series, "stub")
    first = term(series, "first_coupon_date")
    begin = first or issue
    # Regular dates count back from maturity, unless the odd period is the last one.
    at_end = "last" in stub or (first and first not in _regular_dates(series, maturity, -1))
    start, end, sign = (begin, maturity, 1) if at_end else (maturity, begin, -1)
    grid = _regular_dates(series, start, sign)
    inner = sorted(day for day in grid if begin < day < maturity)
    # There is no stub if stepping from ``start`` lands exactly on the series' other end.
    is_whole = _has_whole_tenor(series) and series.instrument != "mtb"
    is_regular = is_whole or end in (*grid, _add_periods(series, [start, *inner[::sign]][-1], sign))
    if not is_regular and stub == ("long-last" if at_end else "long-first"):
        inner = inner[:-1] if at_end else inner[1:]  # a long stub absorbs its neighbour
    dates = tuple(sorted({issue, begin, *inner, maturity}))
    irregular = {} if is_regular else {len(dates) - 1 if at_end else 1: sign}
    # With a stated first coupon date, the first period may be a stub as well.
    if first and issue != _add_periods(series, start, -1 if at_end else 1 - len(dates)):
        irregular[1] = -1
    return dates, irregular


def _notional_periods(series: Series, number: int) -> list[tuple[date, date]]:
    """The regular periods that cover coupon period ``number``."""
    bounds, irregular = _bounds(series)
    low, high = days = list(bounds[number - 1 : number + 1])
    if sign := irregular.get(number):
        days = [low if sign > 0 else high]
        while len(days) < 2 or low < days[-1] < high:
            days.append(_add_periods(series, days[-1], sign))
    return list(pairwise(sorted(days)))


def periods(series: Series) -> tuple[date, ...]:
    """The issue date, then the unadjusted coupon dates: coupon n is due on element n."""
    return (series.issue_date,) if term(series, "coupon_type") == "zero" else _bounds(series)[0]


def _years(series: Series, basis: str, number: int, start: date, end: date) -> Fraction:
    """The years from ``start`` to ``end`` by day count ``basis``, in coupon period ``number``."""
    if basis in ("ACT/365", "ACT/360"):
        return Fraction((end - start).days, int(basis[4:]))
    if basis.startswith("30"):
        # The 31st may count as the 30th.
        cut = end.day == 31 and (start.day >= 30 or basis == "30E/360")
        months = 12 * (end.year - start.year) + end.month - start.month
        return Fraction(30 * months + end.day - cut - min(30, start.day), 360)
    if basis == "ACT/ACT-ISDA":
        elapsed = [Fraction(d.timetuple().tm_yday - 1, 365 + isleap(d.year)) for d in (start, end)]
        return end.year - start.year + elapsed[1] - elapsed[0]
    # ACT/ACT-ICMA: the share of each regular period that is covered, divided by periods per year.
    shares = (
        Fraction((min(end, last) - max(start, first)).days, (last - first).days)
        for first, last in _notional_periods(series, number)
    )
    return Fraction(sum(share for share in shares if share > 0), term(series, "frequency"))


def _interest(series: Series, number: int, start: date, end: date, basis: str = "") -> Fraction:
    """The interest from ``start`` to ``end`` in coupon period ``number``, as a share of face value.
    A floating rate is the latest fixing up to that period, plus the spread."""
    fixed = {
        fixing.number: fixing.rate_e4
        for fixing in term(series, "fixings")
        if fixing.number <= number
    }
    rate = max(fixed[max(fixed)] + term(series, "spread_e4"), 0) if fixed else series.coupon_e4
    years = _years(series, basis or term(series, "day_count"), number, start, end)
    return years * Fraction(rate, PAR_E4)


@lru_cache(maxsize=1 << 12)
def coupon_rate(series: Series, number: int) -> Fraction:
    """The share of face value that coupon ``number`` pays."""
    start, end = periods(series)[number - 1 : number + 1]
    if not term(series, "equal_coupons"):
        return _interest(series, number, start, end)
    # With equal coupons, each full regular period pays the same, whatever its number of days.
    share = Fraction(0)
    for regular in _notional_periods(series, number):
        part = max(start, regular[0]), min(end, regular[1])
        share += _interest(series, number, *part, "ACT/ACT-ICMA" if part == regular else "")
    return share


@lru_cache(maxsize=1 << 12)
def accrued(series: Series, day: date, skipped: int = 0) -> Fraction:
    """Interest accrued on ``day`` as a share of face value. It is negative if the buyer misses the
    next ``skipped`` coupons (ex-coupon)."""
    dates = periods(series)
    if len(dates) == 1:
        return Fraction(0)
    number = bisect_right(dates, day)
    if not skipped or day in dates:
        return _interest(series, number, dates[number - 1], day)
    following = sum(coupon_rate(series, later) for later in range(number + 1, number + skipped))
    return -_interest(series, number, day, dates[number]) - following


class Pricer:
    """Converts between clean prices (10^-4) and annual yields (0.07 is 7 %) on one day."""

    def __init__(self, series: Series, day: date, skipped: int = 0, exact: bool = False) -> None:
        """``skipped`` is the number of coupons that the buyer misses. With ``exact``, a price from
        a simple yield is rounded only if the series states its ``price_decimals``."""
        self._basis: Final = term(series, "yield_basis")
        self._frequency: Final = term(series, "frequency")
        self._tick: Final = Fraction(10_000, 10 ** term(series, "price_decimals"))
        is_stated = getattr(series.terms, "price_decimals", None) is not None
        self._is_exact: Final = exact and self._basis == "simple" and not is_stated
        self._accrued: Final = accrued(series, day, skipped)
        self._last_payment = Fraction(1)
        """The share of face value that a simple yield discounts."""
        self._flows: Final[list[tuple[float, float]]] = []
        """(years from the day, share of face value); empty unless the yield is compounded."""
        day_count = term(series, "yield_day_count") or term(series, "day_count")
        if self._basis != "compound":
            self._years = _years(series, day_count, 0, day, series.maturity_date)
            return
        dates = _bounds(series)[0]
        first = bisect_right(dates, day)
        self._years = -_years(series, day_count, first, dates[first - 1], day)
        for number in range(first, len(dates)):
            self._years += _years(series, day_count, number, dates[number - 1], dates[number])
            if first + skipped <= number < len(periods(series)):
                self._flows.append((float(self._years), float(coupon_rate(series, number))))
        # Add the redemption. But in the last period a series may use a simple yield, which
        # discounts the redemption and the last coupon together.
        if first < len(dates) - 1 or term(series, "last_period_yield") == "compound":
            self._flows.append((float(self._years), 1.0))
        elif self._flows:
            self._flows.clear()
            self._last_payment += coupon_rate(series, first)

    def _simple(self, rate: Fraction) -> Fraction:
        """The clean price at a simple (not compounded) yield or discount rate."""
        interest = rate * self._years
        factor = 1 - interest if self._basis == "discount" else 1 / (1 + interest)
        return PAR_E4 * (self._last_payment * factor - self._accrued)

    def price(self, rate: float) -> float:
        if not self._flows:
            return float(self._simple(Fraction(rate)))
        growth = 1 + rate / self._frequency
        dirty: float = sum(flow * growth ** (-wait * self._frequency) for wait, flow in self._flows)
        return PAR_E4 * (dirty - float(self._accrued))

    def quoted_price(self, rate_e4: int) -> Fraction:
        """The rounded price of a yield bid."""
        rate = Fraction(rate_e4, PAR_E4)
        price = Fraction(self.price(float(rate))) if self._flows else self._simple(rate)
        if self._is_exact:
            return price
        return half_up(price / self._tick + (TIE_MARGIN if self._flows else 0)) * self._tick

    def has_yield(self, price_e4: int) -> bool:
        """Whether a price implies a valid yield."""
        low, high = YIELDS
        if self._flows:
            return price_e4 > 0 and self.price(low) >= price_e4 >= self.price(high)
        if price_e4 <= 0 or price_e4 + PAR_E4 * self._accrued <= 0 or self._years <= 0:
            return False
        return self._basis != "compound" or low <= self.yield_at(price_e4) <= high

    def yield_at(self, price_e4: int) -> float:
        if self._basis == "discount":
            return float((1 - Fraction(price_e4, PAR_E4)) / self._years)
        if not self._flows:
            dirty = Fraction(max(price_e4, 1), PAR_E4) + self._accrued
            return float((self._last_payment / dirty - 1) / self._years)
        low, high = YIELDS
        for _ in range(64):  # bisection; the price falls as the yield rises
            middle = (low + high) / 2
            low, high = (middle, high) if self.price(middle) > price_e4 else (low, middle)
        return low


def digits(code: str) -> str:
    """An LEI or ISIN with each letter as a number from 10 to 35, for its check digits."""
    return "".join(str(int(character, 36)) for character in code)


def _is_isin(code: str) -> bool:
    """Whether ``code`` has the form of an ISIN, and a valid Luhn check digit."""
    if not re.fullmatch("[A-Z]{2}[A-Z0-9]{9}[0-9]", code):
        return False
    doubled = "".join(str(2 * int(digit)) for digit in digits(code)[-2::-2])
    return sum(map(int, digits(code)[::-2] + doubled)) % 10 == 0


def _is_valid_coupon(series: Series) -> bool:
    kind = term(series, "coupon_type")
    if kind == "zero" or series.instrument in ("bill", "mtb", "commodity"):
        return kind == "zero" and not series.coupon_e4
    may_be_unset = term(series, "fixings") or (kind, term(series, "bids")) == ("fixed", "coupon")
    return (0 if may_be_unset else 1) <= series.coupon_e4 <= PAR_E4


def _are_valid_conventions(series: Series) -> bool:
    """Whether the conventions that a series states are consistent with each other."""
    kind, numbers = (
        term(series, "coupon_type"),
        [fixing.number for fixing in term(series, "fixings")],
    )
    count = term(series, "yield_day_count") or term(series, "day_count")
    is_set_by_bids = kind == "fixed" and term(series, "bids") == "coupon" and not series.coupon_e4
    first = term(series, "first_coupon_date")
    return (
        series.instrument != "commodity"
        and not (kind == "zero" and (first or term(series, "equal_coupons")))
        and "compound" in (term(series, "yield_basis"), term(series, "last_period_yield"))
        and (kind == "floating" or not (numbers or term(series, "spread_e4")))
        # The fixings are for existing periods, in order and without duplicates.
        and numbers == [number for number in range(len(periods(series))) if number in numbers]
        and (term(series, "yield_basis") == "compound" or (kind == "zero" and "ICMA" not in count))
        and not (is_set_by_bids and term(series, "pricing") == "multiple")
    )


def are_valid_limits(rules: Rules) -> bool:
    """Whether each limit on holders that is set lies in its range."""
    limits = ((getattr(rules, name), valid) for name, valid in LIMIT_RANGES.items())
    return all(limit is UNSET or limit in valid for limit, valid in limits)


def invalid_terms(series: Series, in_force: AuditRules) -> Iterator[str]:
    """Yield the names of the terms that the series' instrument doesn't allow."""
    kind, rules = series.instrument, series.rules
    issue, maturity = series.issue_date, series.maturity_date
    days, months = (maturity - issue).days, 12 * (maturity.year - issue.year)
    first = term(series, "first_coupon_date") or maturity
    if not date(1900, 1, 1) <= issue < first <= maturity <= OPEN_ENDED:
        tenor = False
    elif kind == "commodity":
        tenor = maturity == OPEN_ENDED
    elif not _has_whole_tenor(series):
        tenor = months <= 1200 and len(periods(series)) <= 1000  # at most 100 years
    elif kind == "mtb":
        tenor = days % 7 == 0 and days <= 364  # whole weeks, at most 52
    else:  # 1 to 50 whole years
        tenor = 12 <= months <= 600 and (
            _months_later(issue, months) == maturity or _months_later(maturity, -months) == issue
        )
    is_free = in_force.custom_terms and kind != "commodity"
    limits = (rules.max_balance, rules.supply_limit, rules.window_days, rules.window_limit)
    countries = [rate.country for rate in series.tax.countries] if series.tax else []
    holders = [rate.party for rate in series.tax.holders or ()] if series.tax else []
    valid = {
        "tenor": tenor,
        "denomination": is_free or series.denomination == DENOMINATIONS.get(kind),
        "coupon": _is_valid_coupon(series),
        "conventions": not series.terms or (tenor and _are_valid_conventions(series)),
        "currency": in_force.any_currency or series.currency == "PKR",
        "underlying": bool(series.underlying) == (kind == "sukuk"),
        "ISIN": not series.isin or _is_isin(series.isin),
        "metal": bool(series.metal) == (kind == "commodity"),
        "unit": not series.unit or kind == "commodity",
        "tax": all(len(listed) == len(set(listed)) for listed in (countries, holders)),
        "rules": min(limits) >= 0 and bool(rules.window_days) == bool(rules.window_limit),
        "limit on holders": are_valid_limits(rules),
    }
    return (name for name, is_valid in valid.items() if not is_valid)
