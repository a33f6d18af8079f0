"""The terms of rules version 6, in the ledger and in the money checks, against QuantLib.

A QuantLib coupon has one day count, so the reference is built from its schedules and day counts.
"""

from datetime import date, timedelta
from decimal import Decimal
from itertools import pairwise
from typing import Any, get_args

import pytest
import QuantLib as ql  # noqa: N813 - the name its own documentation uses

from chainsim.checks.money import terms as model
from nodes.ledger.conventions import terms
from nodes.ledger.conventions.calendar import ONE_DAY, add_months
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.values.records import Series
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

FACE = 10**15


def random_bond(stream: Stream) -> Series:
    """A bond whose first and last periods are each regular, short or long, often at month ends."""
    frequency = stream.pick(get_args(terms.Frequency))
    months, anchor = 12 // frequency, date(2002, 1, 1) + timedelta(stream.below(12_000))
    anchor = stream.pick((anchor, anchor.replace(day=1) - timedelta(stream.pick((1, 1, 2, 3)))))
    first = add_months(anchor, months)
    odd = first - timedelta(stream.between(2, 56 * months))
    maturity = add_months(anchor, months * stream.between(4, 24))
    maturity += timedelta(stream.pick((0, stream.below(28 * months))))
    own = {
        "frequency": frequency,
        "day_count": stream.pick(get_args(terms.DayCount)),
        "yield_day_count": stream.pick((None, "ACT/ACT-ICMA")),
        "stub": stream.pick(get_args(terms.Stub)),
        "month_end": stream.pick((False, True)),
        "equal_coupons": stream.pick((False, True, True)),
        "last_period_yield": stream.pick(("compound", "simple", "simple")),
    }
    if stream.below(4):
        own["first_coupon_date"] = first
    issue = stream.pick((anchor, odd, odd))
    return series_of("bond", issue, maturity, stream.between(1, 200_000), **own)


class Reference:
    """QuantLib's dates, coupons and quotes of a bond, per 100 of face."""

    def __init__(self, series: Series) -> None:
        self.own, self.rate = conventions(series), series.coupon_e4 / 10**4
        self.tenor = ql.Period(12 // self.own.frequency, ql.Months)
        self.dates, self.is_regular = self._schedule(series)

    def _schedule(self, series: Series) -> tuple[list[Any], list[bool]]:
        own, first = self.own, self.own.first_coupon_date
        if first is None:
            schedule = quantlib_schedule(series)
            return list(schedule), list(schedule.isRegular())
        ends = day_of(series.issue_date), day_of(series.maturity_date)
        common = (*ends, self.tenor, ql.NullCalendar(), ql.Unadjusted, ql.Unadjusted)
        plain = ql.Schedule(*common, ql.DateGeneration.Backward, own.month_end)
        is_backward = own.stub.endswith("first") and day_of(first) in list(plain)
        rule = ql.DateGeneration.Backward if is_backward else ql.DateGeneration.Forward
        schedule = ql.Schedule(*common, rule, own.month_end, day_of(first))
        dates, regular = list(schedule), list(schedule.isRegular())
        regular[0] = is_backward and dates == list(plain) and plain.isRegular(1)
        if own.stub == "long-last" and not regular[-1] and self._step(dates[-2], 1) != dates[-1]:
            del dates[-2], regular[-2]
        return dates, regular

    def _step(self, day: Any, sign: int) -> Any:
        return ql.NullCalendar().advance(day, self.tenor * sign, ql.Unadjusted, self.own.month_end)

    def _parts(self, index: int, start: Any, end: Any) -> list[tuple[Any, ...]]:
        """Split some days of a period into (start, end, reference start, reference end)."""
        low, high = days = self.dates[index : index + 2]
        if not self.is_regular[index]:
            days = [low if index else high]
            while len(days) == 1 or low < days[-1] < high:
                days.append(self._step(days[-1], 1 if index else -1))
        parts = [(max(start, a), min(end, b), a, b) for a, b in pairwise(sorted(days))]
        return [part for part in parts if part[0] < part[1]]

    def years(self, name: str, index: int, start: Any, end: Any) -> float:
        parts = self._parts(index, start, end) if name == "ACT/ACT-ICMA" else [(start, end)]
        return sum(DAY_COUNTS[name].yearFraction(*part) for part in parts)

    def coupon(self, index: int) -> float:
        name, period = self.own.day_count, self.dates[index : index + 2]
        if not self.own.equal_coupons:
            return self.rate * self.years(name, index, *period)
        return self.rate * sum(
            DAY_COUNTS["ACT/ACT-ICMA" if part[:2] == part[2:] else name].yearFraction(*part)
            for part in self._parts(index, *period)
        )

    def quote(self, index: int, day: Any, rate: float, is_ex: int) -> tuple[float, float]:
        """(clean price, accrued interest) on a day of the period ``index``."""
        own, (start, end) = self.own, self.dates[index : index + 2]
        accrued = self.rate * self.years(own.day_count, index, start, day)
        if is_ex:
            accrued = -self.rate * self.years(own.day_count, index, day, end)
        name = own.yield_day_count or own.day_count
        is_simple = own.last_period_yield == "simple" and end == self.dates[-1]
        basis = ql.Simple if is_simple else ql.Compounded
        discount = ql.InterestRate(rate, DAY_COUNTS[name], basis, own.frequency).discountFactor
        dirty, years = 0.0, -self.years(name, index, start, day)
        for later in range(index, len(self.dates) - 1):
            years += self.years(name, later, *self.dates[later : later + 2])
            dirty += self.coupon(later) * discount(years) * (later >= index + is_ex)
        return dirty + 100 * discount(years) - accrued, accrued


def check_quote(series: Series, reference: Reference, index: int, stream: Stream) -> None:
    start, end = model.periods(series)[index : index + 2]
    day = start + timedelta(stream.below((end - start).days))
    skipped = int(day > start and not stream.below(4))
    yield_pct = Decimal(stream.between(-10_000, 250_000)).scaleb(-4)
    price, accrued = reference.quote(index, day_of(day), float(yield_pct) / 100, skipped)
    ours = bonds.clean_price(series, day, yield_pct, skipped)
    assert abs(float(ours) - price) < TOLERANCE
    assert abs(bonds.accrued_e4(series, day, skipped) / 10**4 - accrued) < TOLERANCE
    assert abs(model.accrued(series, day, skipped) * 100 - accrued) < TOLERANCE
    pricer = model.Pricer(series, day, skipped)
    assert abs(pricer.price(float(yield_pct) / 100) / 10**4 - price) < TOLERANCE
    if day + ONE_DAY < end == series.maturity_date:  # under 30/360, the last day may take no time
        assert abs(bonds.yield_of(series, day, ours, skipped) - yield_pct) < Decimal("1e-30")


@pytest.mark.parametrize("seeds", [range(sized(80, 1_000))], ids=str)
def test_random_bonds_have_the_dates_coupons_and_prices_of_quantlib(seeds: range) -> None:
    for seed in seeds:
        stream = Stream(seed, "coupon terms")
        series = random_bond(stream)
        reference, dates = Reference(series), bonds.coupon_dates(series)
        assert list(map(day_of, dates)) == reference.dates[1:], series
        assert model.periods(series)[1:] == dates
        for index in range(len(dates)):
            paid = bonds.coupon_amount(series, FACE, bonds.coupon_e4(series, index + 1))
            assert abs(paid - reference.coupon(index) / 100 * FACE) < 1, series
            assert paid == model.round_payment(series, FACE * model.coupon_rate(series, index + 1))
        for index in (0, stream.below(len(dates)), len(dates) - 1):
            check_quote(series, reference, index, stream)


@pytest.mark.parametrize("issue", [date(2026, 6, 20), date(2026, 2, 3)], ids=["short", "long"])
@pytest.mark.parametrize("name", DAY_COUNTS)
def test_bond_with_two_stubs_has_the_prices_of_a_whole_quantlib_bond(issue: date, name) -> None:
    first, maturity, count = date(2026, 10, 10), date(2031, 6, 20), DAY_COUNTS[name]
    own = {"day_count": name, "first_coupon_date": first, "last_period_yield": "simple"}
    series = series_of("bond", issue, maturity, 35_000, **own)
    rules = (ql.NullCalendar(), ql.Unadjusted, ql.Unadjusted, ql.DateGeneration.Forward, False)
    dates = ql.Schedule(day_of(issue), day_of(maturity), ql.Period("6M"), *rules, day_of(first))
    bond = ql.FixedRateBond(0, 100, dates, [0.035], count)
    for day, basis in ((date(2026, 7, 1), ql.Compounded), (date(2031, 5, 2), ql.Simple)):
        price = ql.BondFunctions.cleanPrice(bond, 0.09, count, basis, 2, day_of(day))
        assert abs(float(bonds.clean_price(series, day, Decimal(9))) - price) < TOLERANCE
