"""Generic bonds and bills against QuantLib and against published figures.

The money checks have their own arithmetic, which is compared with the same references.
"""

from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction
from functools import cache
from itertools import islice, pairwise
from typing import Any, get_args

import pytest
import QuantLib as ql  # noqa: N813 - the name its own documentation uses

from chainsim.checks.money import terms as model
from nodes.ledger.conventions import terms
from nodes.ledger.conventions.calendar import add_months, business_days
from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, ClosedDays, Weekend
from nodes.ledger.conventions.terms import Fixing
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.schedule import ex_coupons, payment_day, redemption_day, schedule
from nodes.ledger.values.records import Series
from nodes.ledger.versions import RULES_V7
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.quantlib_terms import (
    DAY_COUNTS,
    TOLERANCE,
    day_of,
    quantlib_schedule,
    series_of,
)

pytestmark = pytest.mark.slow

RULES = {
    "following": ql.Following,
    "modified-following": ql.ModifiedFollowing,
    "preceding": ql.Preceding,
    "modified-preceding": ql.ModifiedPreceding,
}
DATES = ((1, 1), (3, 31), (5, 1), (8, 30), (12, 25), (12, 26))
HOLIDAYS = frozenset(date(year, *day) for year in range(1999, 2075) for day in DATES)


@cache
def quantlib_calendar(weekend: Weekend) -> Any:
    calendar = ql.BespokeCalendar(str(weekend))
    for day in weekend:
        calendar.addWeekend({4: ql.Friday, 5: ql.Saturday, 6: ql.Sunday}[day])
    for holiday in sorted(HOLIDAYS):
        calendar.addHoliday(day_of(holiday))
    return calendar


CALENDAR = quantlib_calendar(USUAL_WEEKEND)


def random_series(stream: Stream) -> Series:
    """A bill, or a fixed, floating or zero bond; many dates are near the end of a month."""

    def near_month_end(day: date) -> date:
        last = add_months(day.replace(day=1), 1) - timedelta(days=stream.pick((1, 1, 2, 3)))
        return stream.pick((day, last))

    issue = near_month_end(date(2000, 1, 1) + timedelta(days=stream.below(12_000)))
    own: dict[str, Any] = {"business_day": stream.pick(get_args(terms.BusinessDay))}
    kind = stream.pick(("fixed", "fixed", "fixed", "floating", "zero", "bill"))
    if kind == "bill":
        own["day_count"] = stream.pick(get_args(terms.DayCount)[1:])
        own["yield_basis"] = stream.pick(("simple", "discount"))
        return series_of("bill", issue, issue + timedelta(days=stream.between(7, 366)), 0, **own)
    months = stream.pick((12 * stream.between(1, 30), stream.between(14, 120)))
    maturity = add_months(issue, months) + timedelta(days=stream.pick((0, stream.below(30))))
    maturity = stream.pick((maturity, near_month_end(maturity)))
    own |= {
        "coupon_type": kind,
        "frequency": stream.pick(get_args(terms.Frequency)),
        "day_count": stream.pick(("ACT/ACT-ICMA", stream.pick(get_args(terms.DayCount)))),
        "stub": stream.pick(get_args(terms.Stub)),
        "month_end": stream.pick((False, True)),
        "record_days": stream.pick((1, 2, 7, 10)),
    }
    coupon_e4 = 0 if kind == "zero" else stream.between(1, 200_000)
    if kind == "floating":
        count = len(bonds.coupon_dates(series_of("bond", issue, maturity, coupon_e4, **own)))
        numbers = range(1, stream.between(1, count) + 1)
        own["fixings"] = tuple(Fixing(n, stream.between(-10_000, 150_000)) for n in numbers)
        own["spread_e4"] = stream.between(-5_000, 20_000)
    return series_of("bond", issue, maturity, coupon_e4, **own)


def quantlib_day_count(series: Series) -> Any:
    """ICMA's rule gets the schedule for a long stub, which its other variant can't measure."""
    own = conventions(series)
    if own.day_count == "ACT/ACT-ICMA" and own.stub.startswith("long"):
        # QuantLib can't derive the notional periods from a schedule with a single period.
        is_single = len(quantlib_schedule(series)) == 2
        dates = quantlib_schedule(series, merged=not is_single)
        return ql.ActualActual(ql.ActualActual.ISMA, dates)
    return DAY_COUNTS[own.day_count]


def quantlib_leg(series: Series, payment_rule: Any, calendar: Any = CALENDAR) -> list[Any]:
    own = conventions(series)
    rates = [max(0, it.rate_e4 + own.spread_e4) for it in own.fixings] or [series.coupon_e4]
    leg = ql.FixedRateLeg(
        quantlib_schedule(series),
        quantlib_day_count(series),
        [100.0],
        [rate / 1e6 for rate in rates],
        payment_rule,
        paymentCalendar=calendar,
    )
    return [ql.as_fixed_rate_coupon(flow) for flow in leg]


def record_date(series: Series, payment: Any, calendar: Any = CALENDAR) -> Any:
    return calendar.advance(payment, -conventions(series).record_days, ql.Days)


def quantlib_bond(series: Series) -> Any:
    """The bond with unadjusted payments, as yields are quoted, and with its ex-coupon dates."""
    own = conventions(series)
    coupons = [
        ql.FixedRateCoupon(
            it.accrualEndDate(),
            100.0,
            it.rate(),
            it.dayCounter(),
            it.accrualStartDate(),
            it.accrualEndDate(),
            it.referencePeriodStart(),
            it.referencePeriodEnd(),
            record_date(series, it.date()) + 1,
        )
        for it in quantlib_leg(series, RULES[own.business_day])
    ]
    return ql.Bond(0, ql.NullCalendar(), day_of(series.issue_date), coupons)


def check_cash_flows(series: Series, closed: ClosedDays) -> None:
    own, calendar = conventions(series), quantlib_calendar(closed.weekend)
    rule = RULES[own.business_day]
    maturity = calendar.adjust(day_of(series.maturity_date), rule)
    assert day_of(redemption_day(series, closed)) == maturity
    flows = [] if own.coupon_type == "zero" else quantlib_leg(series, rule, calendar)
    for ours, theirs in zip(schedule(series, closed), flows, strict=True):
        assert day_of(ours.unadjusted) == theirs.accrualEndDate()
        assert day_of(ours.payment_date) == theirs.date()
        assert day_of(ours.record_date) == record_date(series, theirs.date(), calendar)
        amount_e4 = bonds.coupon_e4(series, ours.number)
        assert abs(amount_e4 / 10**4 - theirs.amount()) < TOLERANCE
        assert model.coupon_rate(series, ours.number) * 10**6 == amount_e4
        assert model.record_day(series, ours.number, closed) == ours.record_date


def quantlib_quote(series: Series, day: date, rate: float) -> tuple[float, float]:
    """(clean price, accrued interest) per 100."""
    own = conventions(series)
    count, dates = quantlib_day_count(series), (day_of(day), day_of(series.maturity_date))
    if own.yield_basis == "discount":
        return 100 * (1 - rate * count.yearFraction(*dates)), 0
    if own.yield_basis == "simple":
        return 100 * ql.InterestRate(rate, count, ql.Simple, ql.Annual).discountFactor(*dates), 0
    bond = quantlib_bond(series)
    price = ql.BondFunctions.cleanPrice(bond, rate, count, ql.Compounded, own.frequency, dates[0])
    return price, bond.accruedAmount(dates[0])


def check_quote(series: Series, stream: Stream) -> None:
    """Compare on a business day, which is often shortly before a coupon."""
    end = stream.pick((*bonds.coupon_dates(series), series.maturity_date))
    lead = stream.between(4, stream.pick((14, (series.maturity_date - series.issue_date).days)))
    day = payment_day(end - timedelta(days=lead), HOLIDAYS, "preceding")
    day = max(day, payment_day(series.issue_date, HOLIDAYS))
    yield_pct = Decimal(stream.between(-10_000, 250_000)).scaleb(-4)
    skipped = ex_coupons(series, HOLIDAYS, day)
    price, accrued = quantlib_quote(series, day, float(yield_pct) / 100)
    ours = bonds.clean_price(series, day, yield_pct, skipped)
    accrued_e4 = bonds.accrued_e4(series, day, skipped)
    assert abs(accrued_e4 / 10**4 - accrued) < TOLERANCE
    assert abs(float(ours) - price) < TOLERANCE
    assert abs(bonds.yield_of(series, day, ours, skipped) - yield_pct) < Decimal("1e-30")
    assert model.forgone_coupon_count(series, day, HOLIDAYS) == skipped
    assert model.accrued(series, day, skipped) * 10**6 == accrued_e4
    modelled = model.Pricer(series, day, skipped).price(float(yield_pct) / 100)
    assert abs(modelled / 10**4 - price) < TOLERANCE


def compare(seed: int) -> None:
    stream = Stream(seed, "terms")
    series = random_series(stream)
    check_cash_flows(series, ClosedDays(HOLIDAYS))
    check_quote(series, stream)


@pytest.mark.parametrize(
    "seeds",
    [range(100), *sized([], [range(100, 1_000)])],
    ids=str,
)
def test_random_terms_give_the_cash_flows_and_prices_of_quantlib(seeds: range) -> None:
    for seed in seeds:
        compare(seed)


@pytest.mark.parametrize("weekend", [(4, 5), (4,), (4, 6)], ids=str)
def test_other_weekends_give_the_business_days_and_coupon_dates_of_quantlib(weekend) -> None:
    closed, calendar = ClosedDays(HOLIDAYS, weekend), quantlib_calendar(weekend)
    days = islice(business_days(date(2000, 1, 3), closed), sized(300, 18_000))
    for day, following in pairwise(days):
        assert day_of(following) == calendar.advance(day_of(day), 1, ql.Days)
        assert following == model.business_day(day, 1, closed)
    drawn = (random_series(Stream(seed, "weekends")) for seed in range(9_999))
    for series in islice(filter(bonds.coupon_dates, drawn), sized(15, 1_000)):
        check_cash_flows(series, closed)


def test_bids_at_negative_yields_get_the_prices_of_quantlib() -> None:
    for seed in range(sized(50, 200)):
        stream = Stream(seed, "negative yields")
        series = random_series(stream)
        age = stream.below((series.maturity_date - series.issue_date).days // 2)
        day = payment_day(series.issue_date + timedelta(days=age), HOLIDAYS)
        yield_e4, skipped = -stream.between(1, 30_000), ex_coupons(series, HOLIDAYS, day)
        price = quantlib_quote(series, day, yield_e4 / 10**6)[0]
        paid_e4 = bonds.price_at_yield_e4(series, day, yield_e4, skipped, RULES_V7)
        assert abs(paid_e4 / 10**4 - price) < 0.5e-6 + TOLERANCE, seed  # rounded to 6 decimals
        assert model.Pricer(series, day, skipped, exact=True).quoted_price(yield_e4) == paid_e4


def test_us_bills_match_the_examples_of_31_cfr_356_appendix_b() -> None:
    bill = series_of("bill", date(1989, 11, 24), date(1990, 2, 22), 0, yield_basis="discount")
    assert bonds.price_at_yield_e4(bill, bill.issue_date, 76_100) == Fraction("98.097500") * 10**4
    bill = series_of("bill", date(1982, 12, 30), date(1983, 6, 30), 0, yield_basis="discount")
    assert round(bonds.yield_of(bill, bill.issue_date, Decimal("95.934567")), 3) == Decimal("8.042")


@pytest.mark.parametrize(
    ("day", "dirty"),
    [
        (date(1999, 5, 24), "145.012268"),
        (date(1999, 5, 26), "145.047301"),
        (date(1999, 5, 27), "141.070132"),  # ex dividend
        (date(1999, 6, 7), "141.257676"),
    ],
)
def test_gilt_matches_the_examples_of_the_uk_debt_management_office(day: date, dirty: str) -> None:
    """8 % Treasury 2015 at a yield of 4.445 %; the figures are as quoted by rateslib's tests."""
    gilt = series_of("bond", date(1995, 12, 7), date(2015, 12, 7), 80_000, record_days=7)
    skipped = ex_coupons(gilt, frozenset({date(1999, 5, 31)}), day)
    clean = Fraction(bonds.clean_price(gilt, day, Decimal("4.445"), skipped))
    assert round(clean + bonds.accrued_e4(gilt, day, skipped) / 10**4, 6) == Fraction(dirty)
