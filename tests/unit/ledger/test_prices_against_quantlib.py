"""The cash of sales, and the prices and yields that follow from a fixing, against QuantLib."""

from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction

import pytest
import QuantLib as ql  # noqa: N813 - the name its own documentation uses
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.calendar import add_months
from nodes.ledger.instruments.quotes import cost_of
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.values.records import Series
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.ledger.quantlib_terms import DAY_COUNTS, day_of, quantlib_schedule, series_of
from tests.unit.ledger.support import GENESIS

pytestmark = pytest.mark.slow

FACE = 10**12
PRICE_TOLERANCE = 1e-6
"""Per 100 of face value; a price that follows from a yield has six decimal places."""


def drawn_days(stream: Stream, series: Series) -> list[date]:
    """The day of a fixing and a later one. On both, a buyer gets the next coupon."""
    days: set[date] = set()
    while len(days) < 2:
        life = (series.maturity_date - series.issue_date).days
        day = series.issue_date + timedelta(stream.below(life - 5))
        if not ex_coupons(series, GENESIS.closed, day):
            days.add(day)
    return sorted(days)


def after_fixing(series: Series, fixed: date, today: date, **quote: int) -> CurrentPrices:
    prices = CurrentPrices(replace(GENESIS, series=(series,)))
    prices.note(tx.PriceFixing(date=fixed, series=series.id, **quote))
    prices.note(tx.DayOpen(date=today))
    return prices


def per_100(price_e4: Fraction | int | None) -> float:
    assert price_e4 is not None
    return float(price_e4) / 10**4


def percent(yield_pct: Decimal | None) -> float:
    assert yield_pct is not None
    return float(yield_pct)


def test_random_bonds_have_the_prices_yields_and_interest_of_quantlib() -> None:
    for seed in range(sized(30, 100)):
        stream = Stream(seed, "bond")
        issue = date(2024, stream.between(1, 12), stream.between(1, 27))
        name, frequency = stream.pick(("ACT/ACT-ICMA", "30E/360")), stream.pick((1, 2, 4))
        terms = {"day_count": name, "frequency": frequency, "last_period_yield": "compound"}
        maturity = add_months(issue, 12 * stream.between(2, 15))
        series = series_of("bond", issue, maturity, stream.between(1, 180_000), **terms)
        count, coupon = DAY_COUNTS[name], series.coupon_e4 / 10**6
        bond = ql.FixedRateBond(0, 100, quantlib_schedule(series), [coupon], count)
        fixed, today = drawn_days(stream, series)
        basis = count, ql.Compounded, frequency, day_of(today)

        yield_e4 = stream.between(-5_000, 250_000)
        prices = after_fixing(series, fixed, today, yield_e4=yield_e4)
        clean = ql.BondFunctions.cleanPrice(bond, yield_e4 / 10**6, *basis)
        assert per_100(prices.price_e4("s")) == pytest.approx(clean, abs=PRICE_TOLERANCE), seed
        cash = cost_of(GENESIS, GENESIS.closed, series, FACE, prices.price_e4("s") or 0, today)
        dirty = clean + bond.accruedAmount(day_of(today))
        assert 100 * cash.amount / FACE == pytest.approx(dirty, abs=PRICE_TOLERANCE), seed

        price_e4 = round(clean * 10**4)
        prices = after_fixing(series, fixed, today, price_e4=price_e4)
        quoted = ql.BondPrice(price_e4 / 10**4, ql.BondPrice.Clean)
        expected = 100 * ql.BondFunctions.bondYield(bond, quoted, *basis, 1e-12)
        assert prices.price_e4("s") == price_e4
        assert percent(prices.yield_pct("s")) == pytest.approx(expected, abs=1e-7), seed


def test_random_bills_keep_the_yield_that_quantlib_finds_for_their_price() -> None:
    for seed in range(sized(30, 100)):
        stream = Stream(seed, "bill")
        issue, name = date(2027, 1, 1) + timedelta(seed), stream.pick(("ACT/365", "ACT/360"))
        maturity = issue + timedelta(weeks=stream.between(4, 52))
        series = series_of("bill", issue, maturity, 0, day_count=name, yield_basis="simple")
        fixed, today = drawn_days(stream, series)
        price_e4 = 10**6 - stream.between(-10, 600) * (maturity - fixed).days
        growth, rest = 10**6 / price_e4, (day_of(fixed), day_of(maturity))
        rate = ql.InterestRate.impliedRate(growth, DAY_COUNTS[name], ql.Simple, ql.Annual, *rest)
        expected = 100 * rate.discountFactor(day_of(today), day_of(maturity))

        prices = after_fixing(series, fixed, today, price_e4=price_e4)
        assert percent(prices.yield_pct("s")) == pytest.approx(100 * rate.rate(), abs=1e-9), seed
        assert per_100(prices.price_e4("s")) == pytest.approx(expected, abs=PRICE_TOLERANCE), seed
        prices.note(tx.DayOpen(date=maturity))
        assert (per_100(prices.price_e4("s")), prices.yield_pct("s")) == (100, None)
