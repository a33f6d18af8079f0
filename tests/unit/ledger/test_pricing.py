"""Prices, yields, accrued interest and schedules against QuantLib, an oracle we didn't write.

Hypothesis draws the terms; agreement is to 1e-6. QuantLib computes in floats, so it says nothing
of ties and rounding: those are tested by hand below it.
"""

import os
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction

import pytest
import QuantLib as ql  # noqa: N813 - the name its own documentation uses
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.instruments import bonds, pricing
from nodes.ledger.instruments.registry import term_problems
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.values.records import Series
from tests.unit.ledger.support import BILL, PIB, SETTLEMENT_DAY

pytestmark = pytest.mark.slow

EXACT = 1e-6
EXAMPLES = int(os.environ.get("ORACLE_TERMS", "100"))
"""Random terms per instrument; ``make acceptance AREA=ledger`` asks for 1,000."""

days = st.dates(date(2001, 1, 1), date(2060, 12, 31))


def quantlib_date(day: date) -> ql.Date:
    return ql.Date(day.day, day.month, day.year)


def has_regular_schedule(series: Series) -> bool:
    """To QuantLib a bond from 29 February to the 28th has a first period that is a day short."""
    return add_months(series.maturity_date, -6 * len(bonds.coupon_dates(series))) == (
        series.issue_date
    )


@st.composite
def bond_terms(draw: st.DrawFn) -> tuple[Series, date]:
    years = draw(st.integers(1, 30))
    issue = draw(days)
    series = replace(
        PIB,
        issue_date=issue,
        maturity_date=add_months(issue, 12 * years),
        coupon_e4=draw(st.integers(1_000, 250_000)),
    )
    assert not term_problems(series)
    assume(has_regular_schedule(series))
    length = (series.maturity_date - issue).days
    return series, issue + timedelta(draw(st.integers(0, length - 1)))


def quantlib_bond(series: Series) -> ql.FixedRateBond:
    dates = ql.Schedule(
        quantlib_date(series.issue_date),
        quantlib_date(series.maturity_date),
        ql.Period(ql.Semiannual),
        ql.NullCalendar(),
        ql.Unadjusted,
        ql.Unadjusted,
        ql.DateGeneration.Backward,
        False,
    )
    day_count = ql.ActualActual(ql.ActualActual.ISMA, dates)
    return ql.FixedRateBond(0, 100.0, dates, [series.coupon_e4 / 1e6], day_count)


@settings(max_examples=EXAMPLES)
@given(bond_terms(), st.integers(1, 300_000))
def test_bond_prices_and_yields_match_quantlib(terms: tuple[Series, date], yield_e4: int) -> None:
    series, settlement = terms
    oracle, on = quantlib_bond(series), quantlib_date(settlement)
    dates = [quantlib_date(day) for day in bonds.coupon_dates(series)]
    assert dates == [flow.date() for flow in oracle.cashflows()][:-1]
    accrued = bonds.accrued_e4(series, settlement)
    assert float(accrued) / 1e4 == pytest.approx(oracle.accruedAmount(on), abs=EXACT)
    yield_pct = Decimal(yield_e4).scaleb(-4)
    price = bonds.clean_price(series, settlement, yield_pct)
    expected = oracle.cleanPrice(
        float(yield_pct) / 100, oracle.dayCounter(), ql.Compounded, ql.Semiannual, on
    )
    assert float(price) == pytest.approx(expected, abs=EXACT)
    back = bonds.yield_of(series, settlement, price)
    assert abs(back - yield_pct) < Decimal("1e-30")
    oracle_yield = oracle.bondYield(
        ql.BondPrice(float(price), ql.BondPrice.Clean),
        oracle.dayCounter(), ql.Compounded, ql.Semiannual, on, 1e-12, 1000,
    )  # fmt: skip
    assert float(back) == pytest.approx(oracle_yield * 100, abs=EXACT)


@st.composite
def sukuk_terms(draw: st.DrawFn) -> tuple[Series, date]:
    issue = draw(days)
    series = replace(
        PIB,
        instrument="sukuk",
        underlying="m-2",
        issue_date=issue,
        maturity_date=add_months(issue, 12 * draw(st.integers(1, 10))),
        coupon_e4=draw(st.integers(1_000, 250_000)),
    )
    assert not term_problems(series)
    assume(has_regular_schedule(series))
    length = (series.maturity_date - issue).days
    return series, issue + timedelta(draw(st.integers(0, length - 1)))


@pytest.mark.parametrize(
    ("series", "maturity", "sound"),
    [
        *(
            (PIB, date(PIB.issue_date.year + years, 8, 20), years <= 50)
            for years in (2, 15, 30, 51)
        ),
        *((BILL, BILL.issue_date + timedelta(days), True) for days in (28, 84, 168, 182, 364)),
        *((BILL, BILL.issue_date + timedelta(days), False) for days in (90, 371)),
    ],
)
def test_tenor_must_be_up_to_50_years_or_52_whole_weeks(
    series: Series, maturity: date, sound: bool
) -> None:
    assert (term_problems(replace(series, maturity_date=maturity)) == []) is sound


@pytest.mark.parametrize(
    ("issue", "maturity", "first", "last_but_one"),
    [
        (date(2020, 2, 29), date(2023, 2, 28), date(2020, 8, 28), date(2022, 8, 28)),
        (date(2020, 2, 29), date(2024, 2, 29), date(2020, 8, 29), date(2023, 8, 29)),
        (date(2021, 2, 28), date(2024, 2, 29), date(2021, 8, 29), date(2023, 8, 29)),
        (date(2020, 8, 30), date(2023, 8, 30), date(2021, 2, 28), date(2023, 2, 28)),
        (date(2020, 8, 31), date(2023, 8, 31), date(2021, 2, 28), date(2023, 2, 28)),
        (date(2020, 12, 31), date(2023, 12, 31), date(2021, 6, 30), date(2023, 6, 30)),
    ],
)
def test_month_end_bond_has_two_regular_coupons_a_year(
    issue: date, maturity: date, first: date, last_but_one: date
) -> None:
    """Two coupons a year, each of half the annual rate, however long the month is."""
    series = replace(PIB, issue_date=issue, maturity_date=maturity)
    assert term_problems(series) == []
    dates = bonds.coupon_dates(series)
    assert (dates[0], dates[-2], dates[-1]) == (first, last_but_one, maturity)
    assert len(dates) == 2 * (maturity.year - issue.year)
    assert bonds.accrued_e4(series, issue) == 0
    day_before = bonds.accrued_e4(series, first - timedelta(1))
    days_of_period = (first - issue).days
    assert day_before == Fraction(35_000 * (days_of_period - 1), days_of_period)
    rental = replace(series, instrument="sukuk", underlying="m-2")
    assert bonds.coupon_e4(rental, 1) == Fraction(70_000 * days_of_period, 365)


@pytest.mark.parametrize("maturity", [date(2023, 8, 30), date(2023, 9, 1), date(2024, 2, 29)])
def test_bond_maturing_off_its_issue_anniversary_is_invalid(maturity: date) -> None:
    series = replace(PIB, issue_date=date(2020, 8, 31), maturity_date=maturity)
    assert "whole years" in term_problems(series)[0]


@pytest.mark.parametrize(("years", "is_valid"), [(50, True), (51, False)])
def test_a_bond_runs_at_most_fifty_years(years: int, is_valid: bool) -> None:
    series = replace(PIB, issue_date=date(2020, 8, 31), maturity_date=date(2020 + years, 8, 31))
    assert (term_problems(series) == []) is is_valid


@settings(max_examples=EXAMPLES)
@given(sukuk_terms(), st.integers(1, 300_000))
def test_sukuk_prices_and_yields_match_quantlib(terms: tuple[Series, date], yield_e4: int) -> None:
    """Rentals by ACT/365, discounted over half-years: two day counts in one bond."""
    series, settlement = terms
    bond, on = quantlib_bond(series), quantlib_date(settlement)
    half_years = bond.dayCounter()
    oracle = ql.FixedRateBond(
        0,
        100.0,
        ql.Schedule(
            quantlib_date(series.issue_date), quantlib_date(series.maturity_date),
            ql.Period(ql.Semiannual), ql.NullCalendar(), ql.Unadjusted, ql.Unadjusted,
            ql.DateGeneration.Backward, False,
        ),
        [series.coupon_e4 / 1e6],
        ql.Actual365Fixed(),
    )  # fmt: skip
    rentals = [flow.amount() for flow in oracle.cashflows()][:-1]
    ours = [float(bonds.coupon_e4(series, n)) / 1e4 for n in range(1, len(rentals) + 1)]
    assert ours == pytest.approx(rentals, abs=EXACT)
    accrued = bonds.accrued_e4(series, settlement)
    assert float(accrued) / 1e4 == pytest.approx(oracle.accruedAmount(on), abs=EXACT)
    yield_pct = Decimal(yield_e4).scaleb(-4)
    price = bonds.clean_price(series, settlement, yield_pct)
    rate = ql.InterestRate(float(yield_pct) / 100, half_years, ql.Compounded, ql.Semiannual)
    dirty = ql.CashFlows.npv(oracle.cashflows(), rate, False, on, on)
    assert float(price) == pytest.approx(dirty - oracle.accruedAmount(on), abs=EXACT)
    back = bonds.yield_of(series, settlement, price)
    assert abs(back - yield_pct) < Decimal("1e-30")
    oracle_yield = ql.CashFlows.yieldRate(
        oracle.cashflows(),
        dirty,
        half_years,
        ql.Compounded,
        ql.Semiannual,
        False,
        on,
        on,
        1e-12,
        1000,
    )
    assert float(back) == pytest.approx(oracle_yield * 100, abs=EXACT)


@settings(max_examples=EXAMPLES)
@given(days, st.integers(1, 52).map(lambda weeks: 7 * weeks), st.data(), st.integers(1, 300_000))
def test_bill_prices_and_yields_match_quantlib(
    issue: date, tenor: int, data: st.DataObject, yield_e4: int
) -> None:
    series = replace(BILL, issue_date=issue, maturity_date=issue + timedelta(tenor))
    assert not term_problems(series)
    settlement = issue + timedelta(data.draw(st.integers(0, tenor - 1)))
    yield_pct = Decimal(yield_e4).scaleb(-4)
    price = bonds.clean_price(series, settlement, yield_pct)
    rate = ql.InterestRate(float(yield_pct) / 100, ql.Actual365Fixed(), ql.Simple, ql.Annual)
    start, end = quantlib_date(settlement), quantlib_date(series.maturity_date)
    assert float(price) == pytest.approx(100 * rate.discountFactor(start, end), abs=EXACT)
    implied = ql.InterestRate.impliedRate(
        100 / float(price), ql.Actual365Fixed(), ql.Simple, ql.Annual, start, end
    )
    back = bonds.yield_of(series, settlement, price)
    assert float(back) == pytest.approx(implied.rate() * 100, abs=EXACT)
    assert bonds.accrued_e4(series, settlement) == 0


@settings(max_examples=EXAMPLES)
@given(bond_terms(), st.lists(st.integers(0, 20 * 366), max_size=40))
def test_payment_and_record_dates_match_quantlib(
    terms: tuple[Series, date], holidays: list[int]
) -> None:
    series, _ = terms
    closed = frozenset(series.issue_date + timedelta(days) for days in holidays)
    calendar = ql.BespokeCalendar("weekends and holidays")
    for weekday in (ql.Saturday, ql.Sunday):
        calendar.addWeekend(weekday)
    for day in closed:
        calendar.addHoliday(quantlib_date(day))
    for coupon in schedule(series, closed):
        pays = calendar.adjust(quantlib_date(coupon.unadjusted), ql.Following)
        assert quantlib_date(coupon.payment_date) == pays
        assert quantlib_date(coupon.record_date) == calendar.advance(pays, -1, ql.Days)


def test_accrued_interest_matches_the_published_auction() -> None:
    """12 of 181 days of half of 7 %."""
    accrued = bonds.accrued_e4(PIB, SETTLEMENT_DAY)
    assert accrued == Fraction(35_000 * 12, 181)


@pytest.mark.parametrize(
    ("value", "rounded"),
    [
        (Fraction(1, 2), 1), (Fraction(-1, 2), -1), (Fraction(3, 2), 2), (Fraction(5, 2), 3),
        (Fraction(49, 100), 0), (Fraction(51, 100), 1), (Fraction(-49, 100), 0), (Fraction(7), 7),
    ],
)  # fmt: skip
def test_round_half_up_rounds_ties_away_from_zero(value: Fraction, rounded: int) -> None:
    assert pricing.round_half_up(value) == rounded


def test_bill_price_with_half_a_paisa_rounds_up() -> None:
    """PKR 5,000 at 95.6713 is 4,783.565 rupees: half a paisa, which goes up."""
    assert pricing.unrounded_cash_value(500_000, 956_713) == Fraction(956_713, 2)
    assert pricing.round_half_up(pricing.unrounded_cash_value(500_000, 956_713)) == 478_357


@pytest.mark.parametrize(
    ("day", "months", "expected"),
    [
        (date(2023, 8, 31), -6, date(2023, 2, 28)),
        (date(2024, 8, 30), -6, date(2024, 2, 29)),
        (date(2024, 2, 29), 12, date(2025, 2, 28)),
        (date(2023, 1, 31), 3, date(2023, 4, 30)),
        (date(2023, 1, 15), -1, date(2022, 12, 15)),
        (date(2023, 12, 15), 1, date(2024, 1, 15)),
    ],
)
def test_add_months_clamps_to_the_end_of_the_month(day: date, months: int, expected: date) -> None:
    assert add_months(day, months) == expected


def test_yield_of_an_impossible_price_or_date_raises() -> None:
    last_day = PIB.maturity_date - timedelta(1)
    for price in (Decimal("0.0001"), Decimal(1), Decimal(200)):
        with pytest.raises(ValueError, match="no yield"):
            bonds.yield_of(PIB, last_day, price)
    with pytest.raises(ValueError, match="no yield"):
        bonds.yield_of(BILL, BILL.issue_date, Decimal(0))
    for series in (PIB, BILL):
        with pytest.raises(ValueError, match="can't settle"):
            bonds.yield_of(series, series.maturity_date, Decimal(99))


# Old version: rules 1 allow only the standard terms of each instrument.
@pytest.mark.parametrize(
    ("series", "changes"),
    [
        (PIB, {"maturity_date": date(2024, 2, 20)}),
        (PIB, {"maturity_date": PIB.issue_date}),
        (PIB, {"denomination": 1}),
        (PIB, {"coupon_e4": 0}),
        (PIB, {"coupon_e4": 1_000_001}),
        (PIB, {"issue_date": date(9990, 1, 1), "maturity_date": date(9993, 1, 1)}),
        (BILL, {"maturity_date": date(2022, 1, 14)}),
        (BILL, {"denomination": 1}),
        (BILL, {"coupon_e4": 1}),
    ],
)
def test_invalid_bond_or_bill_terms_are_reported(
    series: Series, changes: dict[str, object]
) -> None:
    assert term_problems(series) == []
    assert term_problems(replace(series, **changes), rules_version=1) != []
