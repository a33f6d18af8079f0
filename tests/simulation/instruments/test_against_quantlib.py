"""An amortising and an inflation-linked bond pay a holder what QuantLib computes."""

from collections import Counter
from datetime import date
from decimal import Decimal

import pytest
import QuantLib as ql  # noqa: N813 - the name its own documentation uses
from msgspec.structs import replace

from chainsim.examples.contracts.inflation_linked import InflationLinked
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.conventions.calendar import add_months, previous_business_day
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.instruments.schedule import payment_day
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.simulation.instruments.pilots import Amortising
from tests.unit.ledger.contracts.market import Market
from tests.unit.ledger.quantlib_terms import DAY_COUNTS, day_of, quantlib_schedule, series_of
from tests.unit.ledger.support import GENESIS

pytestmark = pytest.mark.slow

SEEDS = range(sized(5, 50))
HOLDER = "dealer-1/main"
INDEX_LAG_MONTHS = 3


class DrawnBond:
    """A bond of two to six regular periods, with one holder. Amounts are in minor units."""

    def __init__(self, seed, day_counts):
        self.stream = stream = Stream(seed, "governed bond")
        self.frequency = stream.pick((2, 4, 12))
        months, periods = 12 // self.frequency, stream.between(2, 6)
        self.issued = date(2021, 3, stream.between(1, 28))
        self.dates = [add_months(self.issued, months * (n + 1)) for n in range(periods)]
        self.rate_e4 = stream.between(1_000, 150_000)
        self.day_count = stream.pick(day_counts)
        # Every instalment is a multiple of the denomination, as QuantLib has none.
        self.face = 100 * periods * stream.between(1, 10**6)

    def series(self, coupon_e4):
        terms = {"frequency": self.frequency, "day_count": self.day_count}
        series = series_of("bond", self.issued, self.dates[-1], coupon_e4, **terms)
        return replace(series, issuer_account="mof/proceeds", contract="terms")

    def market(self, series, kind, **settings):
        balances = (
            OpeningBalance(account="mof/proceeds", asset="PKR", amount=10 * self.face),
            OpeningBalance(account=HOLDER, asset="s", amount=self.face, fx_rate_e4=1_600_000),
        )
        first_day = payment_day(self.issued, GENESIS.closed)
        genesis = replace(
            GENESIS, series=(series,), balances=balances, first_business_day=first_day, fx_fixes=()
        )
        return Market(ContractProgram(kind, "terms", {"series": "s", **settings}), genesis=genesis)


def received_on(market, bond, number, *, has_coupons):
    """Opens the payment day of a period, sends what the ledger waits for, and returns the cash."""
    closed, before = market.ledger.closed, market.ledger.balance(HOLDER, "PKR", "free")
    day = payment_day(bond.dates[number - 1], closed)
    market.skip_to(previous_business_day(day, closed))
    market.open_day(day)
    if has_coupons:
        market.ok("sbp", "COUPON_DECLARE", series="s", number=number)
        market.ok("sbp", "COUPON_PAY", series="s", number=number)
    market.ok("sbp", "PAY_DUE", series="s")
    if number == len(bond.dates):
        market.ok("sbp", "REDEEM", series="s")
    return market.ledger.balance(HOLDER, "PKR", "free") - before


def flows_by_day(quantlib_bond):
    flows = Counter()
    for flow in quantlib_bond.cashflows():
        flows[flow.date().to_date()] += flow.amount()
    return [amount for _, amount in sorted(flows.items())]


@pytest.mark.parametrize("seed", SEEDS)
def test_an_amortising_bond_pays_the_coupons_and_instalments_of_quantlib(seed):
    bond = DrawnBond(seed, ("ACT/ACT-ICMA", "30/360", "30E/360"))
    series, periods = bond.series(bond.rate_e4), len(bond.dates)
    market = bond.market(series, Amortising, repayments=bond.dates[:-1])
    paid = [received_on(market, bond, n + 1, has_coupons=True) for n in range(periods)]

    notionals = [bond.face * (periods - n) / periods for n in range(periods)]
    reference = ql.AmortizingFixedRateBond(
        0, notionals, quantlib_schedule(series), [bond.rate_e4 / 1e6], DAY_COUNTS[bond.day_count]
    )
    assert paid == pytest.approx(flows_by_day(reference), abs=0.5001, rel=0)


@pytest.mark.parametrize("seed", SEEDS)
def test_an_inflation_linked_bond_pays_what_quantlib_computes_but_at_least_par(seed):
    bond = DrawnBond(seed, ("30/360",))
    base = Decimal(bond.stream.between(10_000, 30_000)) / 100
    levels = [base * bond.stream.between(950, 1_200) / 1_000 for _ in bond.dates]
    market = bond.market(
        bond.series(0),
        InflationLinked,
        statistician="dealer-2",
        base_index=base,
        real_coupon=Decimal(bond.rate_e4) / 10_000,
        coupon_dates=bond.dates,
        frequency=bond.frequency,
    )
    paid = []
    for number, level in enumerate(levels, 1):
        market.result("dealer-2", "terms.publish", index=level)
        paid.append(received_on(market, bond, number, has_coupons=False))

    with ql.SavedSettings():
        ql.Settings.instance().evaluationDate = day_of(add_months(bond.dates[-1], 12))
        index = ql.USCPI()
        index.clearFixings()
        for day, level in zip(bond.dates, levels, strict=True):
            index.addFixing(day_of(add_months(day.replace(day=1), -INDEX_LAG_MONTHS)), float(level))
        reference = ql.CPIBond(
            0,
            bond.face,
            False,
            float(base),
            ql.Period(INDEX_LAG_MONTHS, ql.Months),
            index,
            ql.CPI.Flat,
            quantlib_schedule(bond.series(bond.rate_e4)),
            [bond.rate_e4 / 1e6],
            DAY_COUNTS[bond.day_count],
            ql.Unadjusted,
        )
        expected = flows_by_day(reference)
    # QuantLib's bond has no floor.
    expected[-1] += bond.face * max(0, 1 - float(levels[-1] / base))
    assert paid == pytest.approx(expected, abs=0.5001, rel=0)
